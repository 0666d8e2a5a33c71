/**
 * The core's state and its primitive mutations. The Raft rules that use them are in `roles.ts`, `elections.ts`,
 * `replication.ts`, `following.ts` and `proposals.ts`.
 */
import { ConfigurationHistory, ORIGIN } from './configuration.ts';
import { Durability } from './durability.ts';
import { ConsensusError } from './errors.ts';
import { entryBytes, RaftLog } from './log.ts';
import type { Behind, Effects, Message, MessageBody, Outgoing, Persist, Proposed } from './messages.ts';
import type { Progress } from './progress.ts';
import type { DroppedMessage, ViolationKind } from './protocol-violations.ts';
import type { Checkpoint, Entry, HardState, NodeId } from './types.ts';

export interface CoreOptions {
  readonly id: NodeId;
  /** Interval between a leader's heartbeats. */
  readonly heartbeatTicks: number;
  /** Election timeouts lie in [electionTicks, 2 * electionTicks). This is also the length of the leader's lease. */
  readonly electionTicks: number;
  /** A follower whose connection to the leader was lost campaigns within this many ticks. */
  readonly fastElectionTicks: number;
  /** Limit on the total size of one append's entries. A single larger entry is still sent. */
  readonly maxAppendBytes: number;
  /** Limit on in-flight appends per follower. */
  readonly windowAppends: number;
  /** Limit on the leader's uncommitted entries. Beyond it, proposals are refused as BUSY. */
  readonly maxUncommittedBytes: number;
}

/** What was on disk when the node started. */
export interface CoreSeed {
  readonly hardState: HardState;
  /** The checkpoint that precedes `entries`. @default ORIGIN */
  readonly base?: Checkpoint;
  readonly entries: readonly Entry[];
  /** The last index that the state machine has already applied. @default the index of `base` */
  readonly appliedIndex?: number;
  /** The record of entries lost to log damage, or null if the log is intact. @default null */
  readonly lost?: LostLog | null;
}

/** The subset of `Random` that the core uses. */
export interface RandomSource {
  /** Uniform in [0, 1). */
  next(): number;
}

export type CoreRole = 'follower' | 'pre-candidate' | 'candidate' | 'leader';

export class CoreState {
  readonly options: CoreOptions;
  readonly random: RandomSource;
  readonly log: RaftLog;
  readonly configurations: ConfigurationHistory;
  readonly durability: Durability;

  term: number;
  votedFor: NodeId | null;
  commitIndex: number;
  /** The last index returned in `Effects.committed`. */
  appliedIndex: number;

  /** The record of entries lost to log damage. While it is set, the node neither votes nor campaigns. */
  lost: LostLog | null;

  role: CoreRole = 'follower';
  leader: NodeId | null = null;
  /** Ticks since the core started. */
  now = 0;
  /** Ticks since the election timer was last set. */
  elapsed = 0;
  /** The election timeout in ticks. A voter campaigns when `elapsed` reaches this value. */
  timeout = 0;
  /**
   * The number of campaigns since the connection to the leader broke. Election timeouts are shortened while this value
   * is not null.
   */
  fastElections: number | null = null;

  /** Election timeouts since the last message from a leader. */
  timeouts = 0;
  /**
   * The configurations that trusted nodes have reported, by sender. Only those later than this node's newest
   * configuration are kept (`reviewReportedVoters`).
   */
  readonly reportedBy = new Map<NodeId, ReportedVoters>();
  /** All voters named in `reportedBy`. Replaced on each change, never mutated. */
  reportedVoters: readonly NodeId[] = [];
  introducers: readonly NodeId[] = [];

  /** Candidate only: the votes received so far. */
  votes = new Map<NodeId, boolean>();
  /**
   * Candidate only: the sequence number of the write that must be durable before the candidate counts its own vote.
   */
  ownVoteAfter: number | null = null;

  /** Leader only: the progress of every other member. */
  progress = new Map<NodeId, Progress>();
  heartbeatElapsed = 0;
  /** The last index of the log, if the latest tick found nothing due before the next heartbeat (`quiet.ts`). */
  quietAtIndex: number | null = null;
  /** The commit index at the last heartbeat and at the one before it. */
  heartbeatCommits = { last: 0, before: 0 };
  uncommittedBytes = 0;
  transfer: Transfer | null = null;
  /** The latest ReadIndex round (`reads.ts`) that this node started, and the latest that a quorum confirmed. */
  round = 0;
  confirmedRound = 0;

  #messages: { readonly to: NodeId; readonly message: Message }[] = [];
  #unsavedFrom: number | null = null;
  #hardStateChanged = false;
  #proposed: Proposed | null = null;
  #refused: DroppedMessage | null = null;
  #behind: Behind | null = null;

  constructor(options: CoreOptions, seed: CoreSeed, random: RandomSource) {
    this.options = options;
    this.random = random;
    const base = seed.base ?? ORIGIN;
    this.log = new RaftLog(seed.entries, base);
    this.configurations = new ConfigurationHistory(seed.entries, base.configuration);
    this.durability = new Durability(this.log.lastIndex);
    this.term = seed.hardState.term;
    this.votedFor = seed.hardState.votedFor;
    this.lost = seed.lost ?? null;
    this.appliedIndex = seed.appliedIndex ?? base.index;
    this.commitIndex = Math.max(seed.hardState.commitIndex, this.appliedIndex);
    if (this.commitIndex > this.log.lastIndex || this.log.lastTerm > this.term) {
      throw new ConsensusError('CORRUPT', 'the hard state and the log on disk contradict each other');
    }
  }

  get id(): NodeId {
    return this.options.id;
  }

  get configuration() {
    return this.configurations.current;
  }

  send(to: NodeId, body: MessageBody, term = this.term): void {
    this.#messages.push({ to, message: { ...body, term } });
  }

  /** Advances to a later term and clears the vote. */
  enterTerm(term: number): void {
    this.term = term;
    this.votedFor = null;
    this.#hardStateChanged = true;
  }

  voteFor(id: NodeId): void {
    this.votedFor = id;
    this.#hardStateChanged = true;
  }

  append(entries: readonly Entry[]): void {
    const first = entries[0];
    if (first === undefined) return;
    this.log.append(entries);
    this.configurations.append(entries);
    this.#unsavedFrom = Math.min(this.#unsavedFrom ?? first.index, first.index);
  }

  truncate(index: number): void {
    if (index <= this.commitIndex) {
      throw new ConsensusError('CORRUPT', `entry ${index} is committed and was to be deleted`);
    }
    this.log.truncate(index);
    this.configurations.truncate(index);
    this.durability.truncated(index);
  }

  commitTo(index: number): void {
    if (index <= this.commitIndex) return;
    if (index > this.log.lastIndex) {
      throw new ConsensusError(
        'CORRUPT',
        `entry ${index} is committed but the log ends at ${this.log.lastIndex}`,
      );
    }
    this.commitIndex = index;
  }

  recordProposal(proposed: Proposed): void {
    this.#proposed = proposed;
  }

  lacksEntries(behind: Behind): void {
    this.#behind = behind;
  }

  /** Records that the current message is dropped as a protocol violation. */
  recordViolation(peer: NodeId, violation: ViolationKind): void {
    this.#refused = { peer, violation };
  }

  /** Returns and clears the accumulated effects. Called once after each input. */
  takeEffects(): Effects {
    const persist = this.#takePersist();
    const barrier = this.durability.barrier;
    const messages: Outgoing[] = [];
    for (const { to, message } of this.#messages) {
      messages.push({ to, message, after: needsDurability(message) ? barrier : 0 });
    }
    const committed = this.log.range(this.appliedIndex + 1, this.commitIndex);
    this.appliedIndex = this.commitIndex;
    for (const entry of committed) {
      this.uncommittedBytes = Math.max(0, this.uncommittedBytes - entryBytes(entry));
    }
    const proposed = this.#proposed;
    this.#messages = [];
    this.#proposed = null;
    const refused = this.#refused;
    this.#refused = null;
    const behind = this.#behind;
    this.#behind = null;
    return { persist, messages, committed, proposed, refused, behind };
  }

  #takePersist(): Persist | null {
    if (!this.#hardStateChanged && this.#unsavedFrom === null) return null;
    const { term, votedFor, commitIndex, log } = this;
    const entries = this.#unsavedFrom === null ? [] : log.range(this.#unsavedFrom, log.lastIndex);
    const sequence = this.durability.issue(entries.at(-1)?.index ?? 0, this.now);
    this.#hardStateChanged = false;
    this.#unsavedFrom = null;
    return { sequence, hardState: { term, votedFor, commitIndex }, entries };
  }
}

/** Whether the message may be sent only after the state that it reports is on disk, and so survives a crash. */
function needsDurability(message: Message): boolean {
  switch (message.type) {
    case 'vote-request':
      return !message.pre;
    case 'vote-response':
      return !message.pre && message.granted;
    case 'transfer-vote-request':
    case 'append-accepted':
      return true;
    default:
      return false;
  }
}

/** A configuration's voters and log position. Positions are ordered by term, then by index. */
export interface ReportedVoters {
  readonly index: number;
  readonly term: number;
  readonly voters: readonly NodeId[];
}

export interface LostLog {
  /** The last term in which the node voted or acknowledged entries. */
  readonly term: number;
  /** An upper bound on the indexes that the node acknowledged in `term`. */
  readonly index: number;
  /** The nodes to trust if the remaining log names no voters. */
  readonly voters: readonly NodeId[];
}

/** The leader's state for a transfer in progress. */
export interface Transfer {
  readonly to: NodeId;
  /** The tick at which the transfer began. */
  readonly since: number;
  /** Whether `to` was told to campaign. */
  readonly sentTimeoutNow: boolean;
}
