/** Describes the machine to emulate. */
import { fullMask } from '../masks.ts';
import type { Topology } from '../types.ts';

/** The details in which kernel versions differ. */
export interface KernelBehaviour {
  /** Whether `info/L3/sparse_masks` exists. */
  readonly reportsSparseMasks: boolean;
  /** Whether a write to `tasks` accepts a comma-separated list of ids, which may be empty. */
  readonly acceptsTaskLists: boolean;
  readonly renamesMonitors: boolean;
  /** Whether values in `schemata` are padded to equal width. */
  readonly padsValues: boolean;
  /** Whether a new group's mask is contiguous even if sparse masks are allowed. */
  readonly cutsNewMasks: boolean;
  /** Whether every group operation first clears `last_cmd_status`, and that file reports a missing newline. */
  readonly clearsStatus: boolean;
  readonly takesRmidFirst: boolean;
  /** Whether `info/L3_MON/mbm_assign_mode` exists. */
  readonly assignsCounters: boolean;
  /** The errno of mkdir(2) in `info`. */
  readonly mkdirInInfo: 'EPERM' | 'ENODEV';
}

export const LINUX_6_1: KernelBehaviour = {
  reportsSparseMasks: false,
  acceptsTaskLists: false,
  renamesMonitors: false,
  padsValues: true,
  cutsNewMasks: true,
  clearsStatus: false,
  takesRmidFirst: true,
  assignsCounters: false,
  mkdirInInfo: 'EPERM',
};

export interface EmulatedDomain {
  /** The kernel's domain id. Ids may have gaps and need not start at 0. */
  readonly id: number;
  /** Online CPUs, ascending. */
  readonly cpus: readonly number[];
}

export interface EmulatedMachine {
  /** @default LINUX_6_1 */
  readonly kernel?: KernelBehaviour;
  /** AMD allows sparse and empty masks, and has no minimum length. @default intel */
  readonly vendor?: 'intel' | 'amd';
  readonly domains: readonly EmulatedDomain[];
  /** The number of cache ways, from 1 to 32. */
  readonly ways: number;
  readonly wayBytes: number;
  /** The hardware's number of CLOSIDs. Mounting with CDP halves this number. @default 16 */
  readonly closids?: number;
  /** The number of monitoring ids (RMIDs), or null for a machine without monitoring. @default 64 */
  readonly rmids?: number | null;
  /** The mask of the cache ways that I/O devices use too. @default 0 */
  readonly shareableBits?: number;
  /** The minimum number of cache ways in a mask. @default 1 on Intel (Haswell: 2), 0 on AMD */
  readonly minCbmBits?: number;
  /**
   * Whether masks may have gaps.
   * @default true on AMD only
   */
  readonly sparseMasks?: boolean;
  /**
   * Whether resctrl can be mounted with CDP. CDP support also widens the names in schemata.
   * @default true
   */
  readonly cdpCapable?: boolean;
  /**
   * Memory bandwidth allocation in percent, or null for a machine without that feature.
   * @default null
   */
  readonly mba?: EmulatedMba | null;
  /** Number of possible CPUs, online or not. @default the highest online CPU plus one */
  readonly possibleCpus?: number;
  /** The initial value of `max_threshold_occupancy`, in bytes. @default 262144 */
  readonly maxThresholdOccupancy?: number;
}

/** Bandwidths in percent. */
export interface EmulatedMba {
  readonly closids: number;
  readonly minBandwidth: number;
  readonly granularity: number;
}

export type CompleteMachine = Required<EmulatedMachine>;

/**
 * Fills in the defaults of a machine description.
 * @throws RangeError for an impossible machine
 */
export function completeMachine(machine: EmulatedMachine): CompleteMachine {
  const amd = machine.vendor === 'amd';
  const highestCpu = Math.max(-1, ...machine.domains.flatMap((domain) => domain.cpus));
  const complete = {
    vendor: 'intel',
    closids: 16,
    rmids: 64,
    shareableBits: 0,
    minCbmBits: amd ? 0 : 1,
    sparseMasks: amd,
    kernel: LINUX_6_1,
    cdpCapable: true,
    mba: null,
    possibleCpus: highestCpu + 1,
    maxThresholdOccupancy: 262_144,
    ...machine,
  } satisfies CompleteMachine;
  if (complete.ways < 1 || complete.ways > 32) throw new RangeError('a cache has 1 to 32 ways');
  if (complete.shareableBits > fullMask(complete.ways)) throw new RangeError('shareable bits without ways');
  if (complete.possibleCpus <= highestCpu) throw new RangeError('an online CPU must be possible');
  const domains = machine.domains.toSorted((left, right) => left.id - right.id);
  if (new Set(domains.map((domain) => domain.id)).size < domains.length) {
    throw new RangeError('two domains have one id');
  }
  return { ...complete, domains };
}

/** A machine with this host's caches, for running whole nodes on hardware without cache allocation. */
export function machineLike(topology: Pick<Topology, 'domains'>): EmulatedMachine {
  const [first] = topology.domains;
  if (first === undefined) throw new RangeError('a machine has a cache');
  // The kernel assumes identical domains, with the same number of cache ways in each domain.
  return {
    domains: topology.domains.map(({ id, cpus }) => ({ id, cpus })),
    ways: Math.min(32, ...topology.domains.map((domain) => domain.ways)),
    wayBytes: first.wayBytes,
  };
}
