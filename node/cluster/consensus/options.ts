/** The driver's options, their defaults and their conversion to ticks. */
import type { CoreOptions } from './core-state.ts';
import type { SnapshotOptions } from './snapshotter.ts';
import type { NodeId } from './types.ts';

export interface ConsensusOptions {
  /** This node's id. */
  readonly id: NodeId;
  /** Interval between a leader's heartbeats. @default 100 */
  readonly heartbeatMs?: number;
  /** Shortest election timeout; the longest is twice that. @default 600 */
  readonly electionTimeoutMs?: number;
  /** Tick interval, which is the resolution of the core's timeouts. @default a fifth of heartbeatMs */
  readonly tickMs?: number;
  /** Limit on the total size of one append's entries. @default 262144 */
  readonly maxAppendBytes?: number;
  /** Limit on in-flight appends per follower. @default 16 */
  readonly windowAppends?: number;
  /** Limit on the size of the leader's uncommitted entries. @default 16777216 */
  readonly maxUncommittedBytes?: number;
  /** Limit on the size of one command. @default 1048576 */
  readonly maxEntryBytes?: number;
  /** The number of entries between snapshots; see `SnapshotOptions`. @default 10000 */
  readonly snapshotEntries?: number;
  /** The total size of entries that triggers a snapshot; see `SnapshotOptions`. @default 33554432 */
  readonly snapshotBytes?: number;
  /** The number of entries before a snapshot that stay in the log. @default 2000 */
  readonly trailingEntries?: number;
  /**
   * Called when the disk or a peer violates an invariant (`LogStoreError`, `ConsensusError`). Consensus has stopped
   * permanently, and the daemon must exit.
   */
  readonly onFatal?: (error: Error) => void;
}

export const CONSENSUS_DEFAULTS = {
  heartbeatMs: 100,
  electionTimeoutMs: 600,
  maxAppendBytes: 256 * 1024,
  windowAppends: 16,
  maxUncommittedBytes: 16 * 1024 * 1024,
  maxEntryBytes: 1024 * 1024,
  snapshotEntries: 10_000,
  snapshotBytes: 32 * 1024 * 1024,
  trailingEntries: 2_000,
} as const;

/** A follower that lost its connection to the leader campaigns within this share of the election timeout. */
const FAST_ELECTION_SHARE = 0.25;

export interface TickPlan {
  readonly tickMs: number;
  readonly maxEntryBytes: number;
  readonly core: CoreOptions;
  readonly snapshots: SnapshotOptions;
}

export function planTicks(options: ConsensusOptions): TickPlan {
  const given = { ...CONSENSUS_DEFAULTS, ...options };
  const tickMs = options.tickMs ?? Math.max(1, given.heartbeatMs / 5);
  const electionTicks = Math.max(2, Math.round(given.electionTimeoutMs / tickMs));
  return {
    tickMs,
    maxEntryBytes: given.maxEntryBytes,
    snapshots: given,
    core: {
      id: options.id,
      heartbeatTicks: Math.max(1, Math.round(given.heartbeatMs / tickMs)),
      electionTicks,
      fastElectionTicks: Math.max(1, Math.round(electionTicks * FAST_ELECTION_SHARE)),
      maxAppendBytes: given.maxAppendBytes,
      windowAppends: given.windowAppends,
      maxUncommittedBytes: given.maxUncommittedBytes,
    },
  };
}
