/**
 * Chooses how this node enforces its allocations of cache ways: with resctrl, with an emulation of it, or not at all.
 */

import { access, constants } from 'node:fs/promises';
import { join } from 'node:path';
import { fail, type Outcome, succeed } from '../../protocols/schema/outcome.ts';
import { succeeds } from '../base/lib/or-null.ts';
import type { Clock, Logger } from '../base/lib/ports.ts';
import type { PoolLimits } from './allocation/types.ts';
import { fileMaskStore } from './classes/root-group.ts';
import { EmulatedResctrl } from './emulator/emulator.ts';
import { machineLike } from './emulator/machine.ts';
import { fileMemory } from './emulator/memory.ts';
import { listFamilies, ProcProcesses, residentMemory, threadsOf } from './emulator/processes.ts';
import { GroupNames } from './groups/group-names.ts';
import { readTree } from './groups/tree-threads.ts';
import { PartitionManager } from './partitions/manager.ts';
import type { Partitions } from './partitions/types.ts';
import { UnenforcedPartitions } from './partitions/unenforced.ts';
import { detectResctrl } from './resctrl/detect.ts';
import type { ResctrlFs } from './resctrl/port.ts';
import { RealResctrl } from './resctrl/real.ts';
import { allocatableTopology, readResctrlTopology } from './resctrl/resctrl-topology.ts';
import { SampleCounters } from './sample-counters.ts';
import type { Topology } from './types.ts';

export interface ChosenPartitions {
  readonly partitions: Partitions;
  readonly kind: 'resctrl' | 'emulated' | 'unenforced';
  /** The cache topology as resctrl reports it or, if resctrl is not used, the topology that the caller gave. */
  readonly topology: Topology;
  /** Present only with the real resctrl, because the emulator's counters are invented. */
  readonly counters?: SampleCounters;
}

/** Creates an emulated resctrl filesystem. */
export type Emulate = (topology: Topology) => ResctrlFs;

export interface ChoiceOptions {
  readonly mode: 'auto' | 'resctrl' | 'emulated' | 'unenforced';
  /** File that preserves the root group's mask across a crash. */
  readonly noteFile: string;
  /** File that preserves the emulator's groups across a crash. */
  readonly emulatorFile: string;
  /** Search path for external tools. */
  readonly searchPath: string;
  readonly pool: PoolLimits;
  /** Whether to limit each run's memory bandwidth. See `PartitionManagerOptions`. */
  readonly runBandwidth: boolean;
}

export const partitionFiles = (dataDir: string): Pick<ChoiceOptions, 'noteFile' | 'emulatorFile'> => ({
  noteFile: join(dataDir, 'resctrl-root'),
  emulatorFile: join(dataDir, 'resctrl-emulated'),
});

export interface ChoiceDependencies {
  readonly topology: Topology;
  readonly nodeId: string;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly onChange: () => void;
  /** Detects resctrl. @default detection of this machine's resctrl */
  readonly detect?: typeof detectResctrl;
  /**
   * Creates the emulated resctrl.
   * @default an emulator of a machine with these caches. Its groups outlive the daemon, as real groups do.
   */
  readonly emulate?: Emulate;
}

/** Fails, with a message for the user, if resctrl is required but unavailable. */
export async function choosePartitions(
  options: ChoiceOptions,
  dependencies: ChoiceDependencies,
): Promise<Outcome<ChosenPartitions, string>> {
  const { mode } = options;
  const { topology } = dependencies;
  const count = (why: string) => succeed(counting(why, options, dependencies));
  if (mode === 'unenforced') return count('the node was started with --llc unenforced');
  if (mode === 'emulated') {
    const fs = (dependencies.emulate ?? emulator(options, dependencies))(topology);
    return succeed({ partitions: manage(fs, topology, options, dependencies), kind: mode, topology });
  }
  const found = await (dependencies.detect ?? detectResctrl)();
  // This user has write access and could use resctrl once resctrl is mounted, so let the partition manager poll for
  // the mount.
  const mayBeMounted = found.kind === 'not-mounted' && mode === 'auto' && (await isWritable(found.root));
  if (mayBeMounted && topology.source !== 'override') {
    dependencies.logger.warn({}, found.message);
    const fs = new RealResctrl({ root: found.root, searchPath: options.searchPath });
    return succeed(enforcing(fs, topology, options, dependencies));
  }
  if (found.kind === 'usable' && topology.source !== 'override') {
    const fs = new RealResctrl({ root: found.root, searchPath: options.searchPath });
    const read = await readResctrlTopology(fs, topology);
    const divided = read.ok ? allocatableTopology(topology, read.value) : read;
    if (divided.ok) return succeed(enforcing(fs, divided.value, options, dependencies));
    await fs[Symbol.asyncDispose]();
    if (mode === 'resctrl') return fail(divided.error.message);
    return count(divided.error.message);
  }
  const why = found.kind === 'usable' ? '--llc-geometry overrides the geometry of resctrl' : found.message;
  return mode === 'resctrl' ? fail(why) : count(why);
}

const isWritable = (path: string): Promise<boolean> => succeeds(access(path, constants.W_OK));

/**
 * Memory bandwidth allocation (MBA) as on typical Intel servers. MBA is emulated only on request, because it reduces
 * the number of CLOSIDs.
 */
const EMULATED_MBA = { closids: 8, minBandwidth: 10, granularity: 10 };

export const emulator =
  ({ emulatorFile: file, pool }: ChoiceOptions, { clock }: ChoiceDependencies): Emulate =>
  (topology) =>
    new EmulatedResctrl(
      { machine: { ...machineLike(topology), ...(pool.bandwidthPercent !== null && { mba: EMULATED_MBA }) } },
      { processes: new ProcProcesses(), clock, counters: residentMemory(), memory: fileMemory(file) },
    );

function counting(
  why: string,
  { pool, runBandwidth }: ChoiceOptions,
  { topology, onChange, logger }: ChoiceDependencies,
): ChosenPartitions {
  if (pool.bandwidthPercent !== null)
    logger.warn({ wanted: pool.bandwidthPercent }, `the shared pool has no bandwidth limit: ${why}`);
  if (runBandwidth) logger.warn({}, `runs have no bandwidth limit: ${why}`);
  const reason = `ways are reserved but not enforced: ${why}`;
  return {
    partitions: new UnenforcedPartitions({ reason }, { topology, onChange }),
    kind: 'unenforced',
    topology,
  };
}

function enforcing(
  fs: ResctrlFs,
  topology: Topology,
  options: ChoiceOptions,
  dependencies: ChoiceDependencies,
): ChosenPartitions {
  const { nodeId, clock, logger } = dependencies;
  const counters = new SampleCounters({ fs, names: new GroupNames(nodeId), readTree, clock, logger });
  return { partitions: manage(fs, topology, options, dependencies), kind: 'resctrl', topology, counters };
}

function manage(
  fs: ResctrlFs,
  topology: Topology,
  { mode, noteFile, pool, runBandwidth }: ChoiceOptions,
  { nodeId, clock, logger, onChange }: ChoiceDependencies,
): PartitionManager {
  const note = fileMaskStore(noteFile);
  return new PartitionManager(
    { pool, runBandwidth, emulated: mode === 'emulated' },
    { fs, clock, logger, nodeId, topology, threadsOf, listFamilies, note, onChange },
  );
}
