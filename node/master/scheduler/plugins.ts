/**
 * The placement rules, in order. The first filter that rejects a node is the reason recorded for it. An earlier soft
 * filter or score outweighs all later ones. Best fit by free ways breaks the remaining ties.
 */

import { backgroundRuns } from './filters/background-runs.ts';
import { dispatchCredit, drain, freeWays, labels, pinned, starvation } from './filters/basic.ts';
import { contention } from './filters/contention.ts';
import {
  cpuCount,
  freeCpus,
  freeMemory,
  measuredMemory,
  memorySize,
  waivedMemory,
} from './filters/cpu-memory.ts';
import { earlierFailures, ejected } from './filters/failing-runs.ts';
import { enforcement, freeClosids, tenantWayLimit } from './filters/guarantees.ts';
import { platform } from './filters/platform.ts';
import { poisonRuns } from './filters/poison-runs.ts';
import { alreadyTried, interpreter, startFailures } from './filters/runtime.ts';
import { copyLoad, lastReservation, lastSlot } from './filters/schedule-copies.ts';
import { trustedCode } from './filters/trusted-code.ts';
import { volumeSlots, volumes } from './filters/volumes.ts';
import { bandwidth } from './scores/bandwidth.ts';
import { affinity, callLoad, idleCores, spread } from './scores/basic.ts';
import { interference } from './scores/interference.ts';
import { slowNodes } from './scores/slow-nodes.ts';
import type { Filter, Score } from './types.ts';

export const PLUGINS: readonly (Filter | Score)[] = [
  drain,
  pinned,
  trustedCode,
  volumes,
  labels,
  cpuCount,
  memorySize,

  platform,
  interpreter,
  alreadyTried,
  startFailures,
  poisonRuns,
  ejected,
  enforcement,

  freeCpus,
  freeMemory,
  measuredMemory,
  freeWays,
  freeClosids,
  tenantWayLimit,
  contention,
  volumeSlots,
  waivedMemory,
  backgroundRuns,
  copyLoad,
  lastSlot,
  lastReservation,
  starvation,
  dispatchCredit,

  slowNodes,
  affinity,
  earlierFailures,
  idleCores,
  spread,
  callLoad,
  interference,
  bandwidth,
];
