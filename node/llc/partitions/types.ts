/**
 * The interface between the node and cache enforcement, implemented with resctrl (`PartitionManager`) or by
 * accounting alone (`UnenforcedPartitions`). Gossip, REST and the CLI use the same terms for a lease's `Hold`:
 * - `partition`: the ways are dedicated to the run, or shared among best-effort runs.
 * - `pool`: the run shares ways with runs that gain little from cache or that wait for a partition.
 * - `counted`: the ways are only accounted for.
 *
 * `Enforcement` is what the kernel actually provides: enforced, shared or unenforced.
 */

import type { DomainCapacity, Hold, RunShare } from '../../../protocols/schema/capacity.ts';
import type { CallCache } from '../../../protocols/schema/invocation.ts';
import type { Outcome } from '../../../protocols/schema/outcome.ts';
import type { CacheUse, Enforcement } from '../../../protocols/schema/run.ts';
import type { Slowdowns } from '../allocation/spare.ts';
import type { BestEffortRequest, ClassMember, ClassRequest } from '../classes/types.ts';

export interface PartitionRequest {
  readonly runId: string;
  readonly attempt: number;
  /** Id of the LLC domain. */
  readonly domain: number;
  readonly ways: number;
  /** Whether the run benefits from dedicated cache. If not, the run shares the pool. */
  readonly sensitive: boolean;
  /**
   * The memory bandwidth that the run may need.
   * @default unknown
   */
  readonly bandwidthBytesPerSecond?: number | undefined;
  /** See `Dispatch`. It stands in for an unknown bandwidth. */
  readonly pressure?: number | undefined;
  /**
   * The predicted slowdown with 1, 2, … ways, relative to the whole cache. If absent, the run may not borrow free
   * cache ways.
   */
  readonly slowdowns?: Slowdowns | undefined;
  /** Set for a best-effort run, which gives up cache ways when they are scarce. If absent, the ways are guaranteed. */
  readonly yields?: BestEffortRequest | undefined;
  /**
   * Whether to refuse the request, instead of putting the run in the shared pool, when no CLOSID or RMID is free.
   * @default false
   */
  readonly exclusive?: boolean | undefined;
}

/**
 * Why a run cannot be accepted. The master then requeues the run. A run is not refused merely because its cache ways
 * cannot be enforced.
 */
export interface PartitionRefusal {
  readonly code: 'UNKNOWN_DOMAIN' | 'BAD_WAYS' | 'FULL' | 'STOPPING';
  readonly message: string;
}

export const STOPPING: PartitionRefusal = {
  code: 'STOPPING',
  message: 'this node is not allocating cache now',
};

export interface EnforcementStatus {
  readonly enforcement: Enforcement;
  /** Why the cache ways are shared or not enforced. Null if they are enforced. */
  readonly reason: string | null;
}

export const ENFORCED: EnforcementStatus = { enforcement: 'enforced', reason: null };

export const unenforced = (reason: string): EnforcementStatus => ({ enforcement: 'unenforced', reason });

/**
 * The cache ways allocated to one attempt. The fields change over time, because a lease can move from the shared pool
 * to a partition, move to other ways, or lose its resctrl group.
 */
export interface PartitionLease extends EnforcementStatus {
  readonly runId: string;
  readonly attempt: number;
  readonly domain: number;
  /** The number of ways counted as allocated to the lease. Only a best-effort lease can have fewer than requested. */
  readonly ways: number;
  readonly hold: Hold;
  /** The path of the lease's resctrl group, or null if the lease has no group. */
  readonly group: string | null;
  /** The ways that the lease may fill now, or null if the lease has no group. */
  readonly mask: number | null;
  /** The memory bandwidth limit of the lease's partition, or null if there is no limit. */
  readonly bandwidthPercent: number | null;
  /**
   * The cache isolation to record with the run, which is the weakest isolation since the first process entered the
   * lease. Before any process has entered, this is the current isolation.
   */
  readonly recorded: EnforcementStatus;
  /**
   * For a lease that borrowed free cache ways, the number of ways that it had for nearly all of its lifetime, or 0 if
   * the number varied too much. Null if the lease always had exactly `ways`, or if it shared its ways.
   */
  readonly usualWays: number | null;
}

/** A domain's capacity and leases. */
export interface DomainAllocations extends Omit<DomainCapacity, 'cpus'> {
  readonly leases: readonly LeasedWays[];
}

export type LeasedWays = Omit<RunShare, 'domain'>;

export interface PartitionsView {
  readonly state: 'holding' | 'lost' | 'counting' | 'stopped';
  /** Why no cache allocation is enforced on this node. */
  readonly reason: string | null;
  readonly domains: readonly DomainAllocations[];
}

export interface Partitions extends AsyncDisposable {
  /** Whether each function with a target can have a partition. If not, the node must protect calls in another way. */
  readonly partitionsCalls: boolean;
  /** Why other programs' resctrl groups prevent partitions, and the remedy. Null if they do not. */
  readonly healthWarning: string | null;
  start(): Promise<void>;
  /** Releases everything. Idempotent. */
  stop(): Promise<void>;
  acquire(request: PartitionRequest): Promise<Outcome<PartitionLease, PartitionRefusal>>;
  /**
   * Moves a process into the lease's group and verifies the move. Ideally, call this before the process starts to run.
   */
  enter(lease: PartitionLease, pid: number): Promise<EnforcementStatus>;
  /** Releases a lease. Idempotent. The lease's enforcement status stays readable. */
  release(lease: PartitionLease): Promise<void>;
  /** Samples the counters and summarizes the lease's life so far. A released lease returns its earlier samples. */
  observe(lease: PartitionLease): Promise<CacheUse>;
  /**
   * Gives a function a cache class on one domain. This never fails. `CallCache` reports the cache allocation that the
   * calls actually get.
   */
  joinClass(request: ClassRequest): ClassMember;
  /** By domain, the memory traffic that its runs are expected to cause, in bytes per second. */
  runTraffic(): ReadonlyMap<number, number>;
  /** The ways that best-effort calls can fill on the domain now. Null if no partition is enforced. */
  sharedWays(domain: number): number | null;
  /** The cache of a process that is in no partition and no class. */
  sharedCache(domain: number): CallCache;
  view(): PartitionsView;
}
