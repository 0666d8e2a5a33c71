/** The core's inputs and effects. */
import type { DroppedMessage } from './protocol-violations.ts';
import type { ConfigurationChange, Entry, HardState, NodeId } from './types.ts';

/**
 * A Raft message. `term` is the sender's current term, except in a pre-vote request and its grant, where it is the
 * term that the candidate would enter.
 */
export type Message = { readonly term: number } & MessageBody;

export type MessageBody =
  | {
      readonly type: 'vote-request';
      /** True for a pre-vote, which only asks whether a vote would be granted (Ongaro's thesis, section 9.6). */
      readonly pre: boolean;
      readonly lastIndex: number;
      readonly lastTerm: number;
    }
  | { readonly type: 'vote-response'; readonly pre: boolean; readonly granted: boolean }
  | {
      readonly type: 'append';
      readonly previousIndex: number;
      readonly previousTerm: number;
      readonly commitIndex: number;
      readonly entries: readonly Entry[];
    }
  /** The logs agree up to `matchIndex`, and the sender has those entries on disk. */
  | { readonly type: 'append-accepted'; readonly matchIndex: number }
  | {
      readonly type: 'append-rejected';
      /** The `previousIndex` of the rejected append. */
      readonly previousIndex: number;
      /**
       * The index and term of the follower's last entry whose term is at most the rejected append's `previousTerm`.
       */
      readonly hintIndex: number;
      readonly hintTerm: number;
    }
  /** `commitIndex` is capped at the receiver's match index. */
  | { readonly type: 'heartbeat'; readonly commitIndex: number }
  | { readonly type: 'heartbeat-response' }
  /** The receiver needs a snapshot, because it lacks entries up to `index` that the leader has compacted. */
  | { readonly type: 'install'; readonly index: number }
  /**
   * Asks for the voters of a configuration later than the sender's newest, whose position is given (`admission.ts`).
   */
  | {
      readonly type: 'voters-request';
      readonly configurationIndex: number;
      readonly configurationTerm: number;
    }
  | {
      readonly type: 'voters-response';
      readonly configurationIndex: number;
      readonly configurationTerm: number;
      readonly voters: readonly NodeId[];
    }
  /** The leader tells the receiver to campaign immediately (`transfer.ts`). */
  | { readonly type: 'timeout-now' }
  /** A vote request that follows `timeout-now`. Voters consider it even during the leader's lease. */
  | { readonly type: 'transfer-vote-request'; readonly lastIndex: number; readonly lastTerm: number };

export type MessageOf<Type extends Message['type']> = Extract<Message, { readonly type: Type }>;

export type Input =
  | { readonly type: 'tick' }
  | { readonly type: 'message'; readonly from: NodeId; readonly message: Message }
  /** Appends the longest prefix of the commands that fits. */
  | { readonly type: 'propose'; readonly commands: readonly Uint8Array[] }
  | { readonly type: 'propose-change'; readonly change: ConfigurationChange }
  /** The log on disk now begins after this applied entry, so the core can discard the same prefix. */
  | { readonly type: 'compacted'; readonly index: number }
  /** Transfers leadership to this voter. */
  | { readonly type: 'transfer'; readonly to: NodeId }
  /** Starts a ReadIndex round. `RaftCore.isConfirmed` reports when it has succeeded (`reads.ts`). */
  | { readonly type: 'confirm' }
  /** Reports that the writes of all persist effects up to and including this sequence number are on disk. */
  | { readonly type: 'persisted'; readonly sequence: number }
  /** The transport lost its connection to this peer. A hint: it may be wrong. */
  | { readonly type: 'peer-unreachable'; readonly peer: NodeId }
  /**
   * Names the nodes that admitted this node. They are trusted to report the voters until the log shows this node as a
   * member.
   */
  | { readonly type: 'introduce'; readonly by: readonly NodeId[] };

/** One atomic, synced write. */
export interface Persist {
  /** The write's sequence number, which grows by one with each persist effect. */
  readonly sequence: number;
  readonly hardState: HardState;
  /**
   * Consecutive entries. If there are any, the same atomic write first deletes everything on disk from the first one's
   * index on, which truncates a conflicting suffix.
   */
  readonly entries: readonly Entry[];
}

/** This node needs a snapshot, because `leader` has compacted the entries up to `index`. */
export interface Behind {
  readonly leader: NodeId;
  readonly index: number;
}

export interface Outgoing {
  readonly to: NodeId;
  readonly message: Message;
  /** Send the message only after the persist effects up to this sequence number are on disk; 0 means immediately. */
  readonly after: number;
}

/** Why a proposal was refused outright: nothing was appended for it. */
export type Refusal =
  | { readonly code: 'NOT_LEADER'; readonly leader: NodeId | null }
  | { readonly code: 'BUSY' }
  | { readonly code: 'INVALID_CHANGE'; readonly reason: string };

/**
 * The result of a proposal. The first `accepted` commands, or the configuration change, were appended in `term`,
 * starting at `firstIndex`.
 */
export interface Proposed {
  readonly accepted: number;
  readonly firstIndex: number;
  readonly term: number;
  /** Why the remaining commands were refused; null if all were accepted. */
  readonly refusal: Refusal | null;
}

/**
 * The effects that the caller must execute for one input.
 *
 * ORDER CONTRACT
 * 1. Persist effects are written in sequence order, each atomically. Several may be merged into one atomic write
 *    (`mergePersists`). Inputs may be stepped while a write is in flight.
 * 2. Only after a write is synced, `persisted` is stepped with the highest sequence in it.
 * 3. A message is sent only after the persist effects up to its `after` are synced. Votes, append acknowledgements and
 *    vote requests (which imply the candidate's own vote) carry such a sequence. A leader's appends and heartbeats do
 *    not, so followers write in parallel with the leader (thesis, 10.2.1). The leader's own log counts toward a commit
 *    only after `persisted`.
 * 4. `committed` is applied in order. It may be applied immediately, regardless of pending writes, because these
 *    entries are on disk at a majority.
 *
 * Messages may be dropped, delayed, duplicated and reordered; writes may not.
 */
export interface Effects {
  readonly persist: Persist | null;
  readonly messages: readonly Outgoing[];
  readonly committed: readonly Entry[];
  /** The answer to a propose, propose-change or transfer input; null for all others. */
  readonly proposed: Proposed | null;
  /**
   * The request for a snapshot. It is set for every `install` message while this node needs a snapshot, and is
   * otherwise null.
   */
  readonly behind: Behind | null;
  /** Set if the message was dropped as a protocol violation; otherwise null. */
  readonly refused: DroppedMessage | null;
}

/** Merges two writes into one that has the same effect as writing `first` and then `second`. */
export function mergePersists(first: Persist | null, second: Persist): Persist {
  if (first === null) return second;
  const start = second.entries[0]?.index ?? Number.POSITIVE_INFINITY;
  const kept = first.entries.filter((entry) => entry.index < start);
  return { sequence: second.sequence, hardState: second.hardState, entries: kept.concat(second.entries) };
}
