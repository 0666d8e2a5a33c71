/**
 * Terms and types of the consensus module.
 *
 *   node       one daemon, identified by its libp2p peer id
 *   voter      a member that counts toward elections and commits
 *   learner    a member that receives the log but counts toward no quorum
 *   term       a period with at most one leader (Raft, section 5.1)
 *   committed  on disk at a majority of voters, and so never lost
 *
 * The core (`core.ts`) is pure: inputs in, effects out. `driver.ts` gives it disk, network and ticks.
 */

import type { Outcome } from '../../../protocols/schema/outcome.ts';
import type { Cancel } from '../../base/lib/ports.ts';
import type { PeerViolation } from './protocol-violations.ts';

/** A libp2p peer id in its text form. */
export type NodeId = string;

/** The Raft members. The lists are sorted and disjoint. */
export interface Configuration {
  readonly voters: readonly NodeId[];
  readonly learners: readonly NodeId[];
}

/** One step of membership: a single server at a time (Ongaro's thesis, section 4.1). */
export type ConfigurationChange =
  | { readonly type: 'add-learner'; readonly node: NodeId }
  | { readonly type: 'promote'; readonly node: NodeId }
  | { readonly type: 'demote'; readonly node: NodeId }
  | { readonly type: 'remove'; readonly node: NodeId };

interface EntryHead {
  readonly term: number;
  /** The entry's position in the log. Indexes start at 1 and have no gaps. */
  readonly index: number;
}
export type Entry =
  | (EntryHead & { readonly kind: 'noop' })
  | (EntryHead & { readonly kind: 'command'; readonly data: Uint8Array })
  | (EntryHead & { readonly kind: 'configuration'; readonly configuration: Configuration });

export type ConfigurationEntry = Extract<Entry, { readonly kind: 'configuration' }>;

/** The position after which a compacted log begins: the last entry that it no longer contains. */
export interface Checkpoint {
  readonly index: number;
  readonly term: number;
  /** The configuration in force at that index, with its own original index and term. */
  readonly configuration: ConfigurationEntry;
}

/** What must survive a crash beside the log (Raft, figure 2). `commitIndex` is a hint and may lag. */
export interface HardState {
  readonly term: number;
  readonly votedFor: NodeId | null;
  readonly commitIndex: number;
}

export type Role = 'follower' | 'candidate' | 'leader';

/** What a leader knows of one other node. */
export interface PeerProgress {
  /** The highest index that the peer acknowledged in this term; 0 if none. */
  readonly matchIndex: number;
  readonly nextIndex: number;
  /** Whether the peer has responded to this leader within the last election timeout. */
  readonly active: boolean;
  /** Whether the peer has every entry that was committed two heartbeats ago. */
  readonly caughtUp: boolean;
}

export interface ConsensusStatus {
  readonly id: NodeId;
  readonly role: Role;
  readonly term: number;
  /** The leader of this term. Null if it is unknown, or if this node believes it to be down. */
  readonly leader: NodeId | null;
  /**
   * True on a leader once an entry of its own term is committed and applied. Only then may the leader serve requests.
   */
  readonly ready: boolean;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly lastIndex: number;
  readonly configuration: Configuration;
  /** Voters that other nodes report from a configuration that is not yet in this node's log (`admission.ts`). */
  readonly vouched: readonly NodeId[];
  /** On the leader, the replication progress of each other member. Empty on other nodes. */
  readonly progress: ReadonlyMap<NodeId, PeerProgress>;
}

/**
 * The state machine that the log is applied to. `apply` must be deterministic: the same entries give the same state
 * and results on every node.
 */
export interface StateMachine<Result> {
  apply(data: Uint8Array, index: number): Result;
  /** Serializes the state as of this call. Chunks are produced lazily, while entries continue to be applied. */
  snapshot(): Iterable<Uint8Array>;
  /**
   * Starts restoring a snapshot from its chunks, in order. The state is unchanged until `finish` is called.
   * @param index the last entry that the snapshot covers
   */
  restore(index: number): Restoration;
  /** Returns to the empty initial state, for example after this node has left its cluster. */
  reset(): void;
}

export interface Restoration {
  /** Throws if the chunk is invalid. */
  take(chunk: Uint8Array): void;
  finish(): void;
}

/** Why a proposal failed. After `UNKNOWN` it may still commit, so check the replicated state. */
export type ProposalFailure =
  | { readonly code: 'NOT_LEADER'; readonly leader: NodeId | null }
  | { readonly code: 'UNKNOWN' }
  | { readonly code: 'BUSY' }
  | { readonly code: 'INVALID_CHANGE'; readonly reason: string }
  | { readonly code: 'STOPPED' };

/** A proposal's result, once it is committed and applied on this node. */
export interface Committed<Result> {
  readonly index: number;
  readonly term: number;
  readonly result: Result;
}

/** The outcome of a transfer: the new leader and its later term. */
export interface Handover {
  readonly leader: NodeId;
  readonly term: number;
}

/** Why a transfer failed. After `TIMED_OUT` this node still leads; after `UNKNOWN` there may be no leader. */
export type TransferFailure = ProposalFailure | { readonly code: 'TIMED_OUT' };

/** One node's running consensus: this module's interface to the rest of the daemon. */
export interface Consensus<Result> extends AsyncDisposable {
  start(): Promise<void>;
  stop(): Promise<void>;
  /** Resolves when `data` is committed at a majority and applied here. */
  propose(data: Uint8Array): Promise<Outcome<Committed<Result>, ProposalFailure>>;
  /**
   * Succeeds once a quorum confirms that this node was the leader after the call. Its state machine then reflects
   * every write that was acknowledged before the call.
   */
  confirmLeadership(): Promise<Outcome<void, ProposalFailure>>;
  /**
   * Proposes one membership change. It is refused while another is in progress, or before the first commit of this
   * term.
   */
  changeConfiguration(change: ConfigurationChange): Promise<Outcome<Committed<undefined>, ProposalFailure>>;
  /**
   * Transfers leadership without waiting for an election timeout. Proposals are refused meanwhile.
   * @param to a voter; by default, the one with the highest match index
   */
  transfer(to?: NodeId): Promise<Outcome<Handover, TransferFailure>>;
  status(): ConsensusStatus;
  /** Protocol violations by other members since startup. */
  violations(): readonly PeerViolation[];
  /** Called after role, term, leader, readiness or configuration changed. */
  onChange(listener: (status: ConsensusStatus) => void): Cancel;
  /** Serves a snapshot chunk to a member that needs compacted entries; null if the chunk does not exist. */
  snapshotChunk(index: number | null, number: number): Promise<SnapshotChunk | null>;
  /** Creates a single-node cluster by writing the first configuration. The log must be empty. */
  bootstrap(): Promise<void>;
  /**
   * Names the nodes that admitted this node. They are trusted to report the voters until the log shows this node as a
   * member.
   */
  introduce(by: readonly NodeId[]): void;
  /**
   * Durably erases the log, term and vote after this node has left its cluster. The node then waits for a leader to
   * add it as a learner.
   */
  reset(): Promise<void>;
}

/** One snapshot chunk, as sent over the wire. */
export interface SnapshotChunk extends Snapshot {
  readonly chunk: Uint8Array;
}

/** A stored snapshot of the state after entry `at`. */
export interface Snapshot {
  readonly at: Checkpoint;
  readonly chunks: number;
  readonly bytes: number;
}
