/** What the machine has and how busy it is. */

import { readFileSync } from 'node:fs';
import { availableParallelism, freemem, loadavg, totalmem } from 'node:os';
import { dirname, join } from 'node:path';
import type { CapacityNotice } from '../../protocols/schema/capacity.ts';
import { orNull } from '../lib/or-null.ts';
import { findOwnCgroup } from './isolation/cgroup-tree.ts';

export type MachineReading = Pick<CapacityNotice, 'cpus' | 'memoryBytes' | 'freeMemoryBytes' | 'load1'>;

/** The daemon only ever moves to a child of this group. */
let startGroup: string | null | undefined;

/** The lowest limit of the daemon's control group and its ancestors. Node reads only the leaf, which has none. */
function inheritedLimitBytes(): number {
  if (startGroup === undefined) startGroup = findOwnCgroup();
  let lowest = Number.POSITIVE_INFINITY;
  for (let group = startGroup ?? '/'; group !== '/'; group = dirname(group)) {
    const limit = orNull(() => readFileSync(join(group, 'memory.max'), 'latin1'));
    if (limit === null) break;
    lowest = Math.min(lowest, Number(limit) || lowest);
  }
  return lowest;
}

/** Memory of the machine, or of the control group that the daemon is confined to. */
export function machineMemoryBytes(): number {
  const total = Math.min(totalmem(), inheritedLimitBytes());
  // Zero or beyond the machine's memory: not confined.
  const limit = process.constrainedMemory();
  return limit > 0 && limit < total ? limit : total;
}

/** The CPUs are those that this process may use; the free memory counts caches that the kernel would give up. */
export function readMachine(): MachineReading {
  const memoryBytes = machineMemoryBytes();
  return {
    cpus: availableParallelism(),
    memoryBytes,
    freeMemoryBytes: Math.min(memoryBytes, freemem(), process.availableMemory()),
    load1: loadavg()[0] ?? 0,
  };
}
