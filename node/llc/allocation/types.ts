/**
 * The allocation of a machine's LLC ways, as plain data. Terms:
 * - partition: a contiguous span of one domain's ways, dedicated to one run.
 * - pool: the span that a domain's pool *members* share. One class of service (CLOSID) serves all domains' pools.
 * - waiting: a member that requested a partition when no CLOSID or monitoring id was free. Its ways count toward the
 *   pool, and move with it when it is promoted.
 * - yielded: a best-effort partition or a pool that gave up all of its ways, and shares what is left (`yielding.ts`).
 * - reserve: the fixed ways left for everything else on the machine.
 * - foreign: ways that other programs hold.
 */
import type { Span } from './spans.ts';

export interface Partition {
  readonly id: string;
  readonly span: Span;
  /** The number of ways that a best-effort partition wants. Absent for a guaranteed partition. */
  readonly wanted?: number;
}

/** A best-effort partition that keeps its CLOSID but owns no ways. Its nominal mask is the reserve. */
export interface YieldedPartition {
  readonly id: string;
  readonly wanted: number;
}

export interface PoolMember {
  readonly id: string;
  readonly ways: number;
  readonly waiting: boolean;
  /** A sequence number that gives the order of arrival across all domains. */
  readonly arrival: number;
  /** The number of cache ways that a best-effort run wants. See `Partition.wanted`. */
  readonly wanted?: number;
}

export interface DomainState {
  readonly id: number;
  readonly ways: number;
  /** The shortest mask that the kernel accepts (`min_cbm_bits`, but at least 1). */
  readonly minBits: number;
  /** Ways that I/O devices also fill (`shareable_bits`). */
  readonly ioMask: number;
  readonly foreignMask: number;
  readonly reserve: Span;
  /** The domain's partitions, ordered by their first cache way. */
  readonly partitions: readonly Partition[];
  readonly yielded: readonly YieldedPartition[];
  /** Null if the pool needs no ways. If it has members all the same, its nominal mask is the reserve. */
  readonly pool: Span | null;
  /** Whether the pool's best-effort members count for no ways. */
  readonly hasPoolYielded: boolean;
  /** The runs in the domain's shared pool, in order of arrival. */
  readonly members: readonly PoolMember[];
}

export interface PoolLimits {
  /** The minimum size of a non-empty pool, in ways. @default 1 */
  readonly minWays: number;
  /**
   * The most ways that the pool can grow to for cache-insensitive members.
   * @default 4
   */
  readonly maxWays: number;
  /** The number of cache-insensitive pool members that share one cache way. @default 4 */
  readonly membersPerWay: number;
  /**
   * The memory bandwidth limit for the whole pool in percent, or null for no limit. The limit does not use up any
   * cache ways.
   * @default null
   */
  readonly bandwidthPercent: number | null;
}

export const DEFAULT_POOL_LIMITS: PoolLimits = {
  minWays: 1,
  maxWays: 4,
  membersPerWay: 4,
  bandwidthPercent: null,
};

/** The ways of each domain that are never allocated. */
export const DEFAULT_RESERVE_WAYS = 2;

export interface WayState {
  /**
   * The number of CLOSIDs available to this node, which excludes those of the root group and of other programs. See
   * `partitionClosids`.
   */
  readonly closids: number;
  readonly limits: PoolLimits;
  readonly nextArrival: number;
  readonly domains: readonly DomainState[];
}

export interface WayRequest {
  readonly id: string;
  readonly domain: number;
  readonly ways: number;
  /** Whether the run benefits from dedicated cache. If not, the run joins the pool. */
  readonly sensitive: boolean;
  /**
   * The number of cache ways that a best-effort run wants (see `Partition.wanted`). It is greater than `ways` if the
   * caller already knows that ways are scarce.
   */
  readonly wanted?: number;
  /**
   * Whether the run must wait in the shared pool even if a CLOSID appears to be free, because the kernel refused to
   * create a group.
   */
  readonly wait?: boolean;
}

/**
 * One mask write. Steps execute in order. After each step, no partition overlaps another partition or the pool outside
 * the reserve, except that a pool being removed may still overlap the new partition of its last member.
 */
export interface Step {
  readonly domain: number;
  /** Id of a partition, or null for the pool. */
  readonly holder: string | null;
  readonly from: Span | null;
  readonly to: Span | null;
}

export interface AllocationPlan {
  readonly state: WayState;
  readonly steps: readonly Step[];
}

export interface Allocation extends AllocationPlan {
  readonly id: string;
  /** The run's partition, or null if the run joined the pool. */
  readonly span: Span | null;
}

export interface Refusal {
  readonly code: 'NO_WAYS' | 'NO_CLOSID' | 'UNKNOWN_DOMAIN' | 'DUPLICATE' | 'BAD_WAYS';
  readonly message: string;
}
