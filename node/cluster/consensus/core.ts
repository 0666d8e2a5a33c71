/**
 * The Raft core as a pure state machine: inputs in, effects out. It has no clock, disk, network or randomness of its
 * own. `Effects` defines the order in which the caller must execute them.
 *
 * It implements the extended Raft paper, plus pre-vote, check-quorum and single-server membership changes from
 * Ongaro's thesis. Writes are asynchronous: inputs may be stepped while the disk is busy.
 */
import {
  onVotersRequest,
  onVotersResponse,
  requestVoters,
  reviewReportedVoters,
  violationOf,
  wasAsked,
} from './admission.ts';
import { isMember } from './configuration.ts';
import { type CoreOptions, type CoreSeed, CoreState, type RandomSource } from './core-state.ts';
import {
  countOwnVote,
  hasRecentLeader,
  onLeaderUnreachable,
  onVoteRequest,
  onVoteResponse,
  tickElection,
} from './elections.ts';
import { ConsensusError } from './errors.ts';
import { onAppend, onHeartbeat, onInstall } from './following.ts';
import type { RaftLog } from './log.ts';
import { reviewLostLog } from './lost-log.ts';
import type { Effects, Input, Message } from './messages.ts';
import { propose, proposeChange } from './proposals.ts';
import { quietTicks, reviewQuiet } from './quiet.ts';
import { beginRound, onRoundResponse, probeRound } from './reads.ts';
import {
  advanceCommit,
  broadcastAppends,
  broadcastHeartbeats,
  onAppendAccepted,
  onAppendRejected,
  onHeartbeatResponse,
} from './replication.ts';
import { becomeFollower, hasActiveQuorum, isActive, isStalled, resetElectionTimer } from './roles.ts';
import type { StatusHead } from './status-view.ts';
import { advanceTransfer, beginTransfer, onTimeoutNow } from './transfer.ts';
import type { Checkpoint, ConsensusStatus, HardState, NodeId, PeerProgress } from './types.ts';

export class RaftCore {
  readonly #state: CoreState;

  /** Throws `ConsensusError` CORRUPT if `seed` is inconsistent. */
  constructor(options: CoreOptions, seed: CoreSeed, dice: RandomSource) {
    this.#state = new CoreState(options, seed, dice);
    reviewLostLog(this.#state);
    resetElectionTimer(this.#state);
  }

  /** Returns the entries that are already known to be committed. Call once, before any input. */
  begin(): Effects {
    return this.#state.takeEffects();
  }

  /** Never throws because of a message's content. An invalid message is reported in `Effects.refused`. */
  step(input: Input): Effects {
    const s = this.#state;
    switch (input.type) {
      case 'tick':
        tick(s);
        break;
      case 'message':
        onMessage(s, input.from, input.message);
        break;
      case 'propose':
        propose(s, input.commands);
        break;
      case 'propose-change':
        proposeChange(s, input.change);
        break;
      case 'compacted':
        s.log.compact(input.index);
        break;
      case 'transfer':
        beginTransfer(s, input.to);
        break;
      case 'confirm':
        if (s.role === 'leader') beginRound(s);
        break;
      case 'persisted':
        s.durability.confirm(input.sequence);
        reviewLostLog(s);
        countOwnVote(s, input.sequence);
        if (s.role === 'leader') advanceCommit(s);
        break;
      case 'peer-unreachable':
        onUnreachable(s, input.peer);
        break;
      case 'introduce':
        s.introducers = input.by;
        if (!isMember(s.configuration, s.id)) requestVoters(s);
        break;
    }
    reviewReportedVoters(s);
    advanceTransfer(s);
    return s.takeEffects();
  }

  /** A read-only view of the log. */
  get log(): Pick<RaftLog, 'baseIndex' | 'lastIndex' | 'lastTerm' | 'termAt' | 'entryAt' | 'range'> {
    return this.#state.log;
  }

  /** The checkpoint for a snapshot taken at `index`. Applied entries can be compacted once a snapshot covers them. */
  checkpointAt(index: number): Checkpoint {
    const { log, configurations } = this.#state;
    const term = log.termAt(index);
    if (term === null) throw new ConsensusError('CORRUPT', `entry ${index} is not in the log`);
    return { index, term, configuration: configurations.at(index) };
  }

  /** The last index that is durable on this node's disk. */
  get durableIndex(): number {
    return this.#state.durability.index;
  }

  /** Whether a write has been pending for so long that this node neither leads nor campaigns. */
  get isDiskStalled(): boolean {
    return isStalled(this.#state);
  }

  /** Whether this node neither votes nor campaigns, because its log was damaged (`lost-log.ts`). */
  get abstains(): boolean {
    return this.#state.lost !== null;
  }

  hardState(): HardState {
    const { term, votedFor, commitIndex } = this.#state;
    return { term, votedFor, commitIndex };
  }

  /** Whether a quorum has confirmed this node's leadership since the latest `confirm` input. */
  get isConfirmed(): boolean {
    const { role, round, confirmedRound } = this.#state;
    return role === 'leader' && confirmedRound === round;
  }

  /** The number of coming ticks that have no effect, unless another input comes first. */
  get quietTicks(): number {
    return quietTicks(this.#state);
  }

  /** The target of the leadership transfer in progress, if any. */
  get successor(): NodeId | null {
    return this.#state.transfer?.to ?? null;
  }

  /** The part of `status` that is cheap enough to compute after every step. */
  head(): StatusHead {
    const s = this.#state;
    return {
      role: s.role === 'pre-candidate' ? 'candidate' : s.role,
      term: s.term,
      leader: s.leader,
      ready: s.role === 'leader' && s.log.termAt(s.appliedIndex) === s.term,
      configuration: s.configuration,
      vouched: s.reportedVoters,
    };
  }

  status(): ConsensusStatus {
    const s = this.#state;
    const progress = new Map<NodeId, PeerProgress>();
    for (const [id, peer] of s.progress) {
      const active = peer.hasResponded && isActive(s, peer);
      const caughtUp = peer.match > 0 && peer.match >= s.heartbeatCommits.before;
      progress.set(id, { matchIndex: peer.match, nextIndex: peer.next, active, caughtUp });
    }
    const { commitIndex, appliedIndex } = s;
    return { id: s.id, ...this.head(), commitIndex, appliedIndex, lastIndex: s.log.lastIndex, progress };
  }
}

function tick(s: CoreState): void {
  s.now++;
  if (s.role !== 'leader') {
    tickElection(s);
    return;
  }
  // A leader without a responsive quorum, or with a stalled disk, steps down so that its heartbeats stop.
  if (isStalled(s) || !hasActiveQuorum(s)) {
    becomeFollower(s, s.term, null);
    return;
  }
  // Flush entries that were held back for followers whose responses are now overdue.
  broadcastAppends(s, false);
  reviewQuiet(s);
  s.heartbeatElapsed++;
  if (s.heartbeatElapsed < s.options.heartbeatTicks) return;
  broadcastHeartbeats(s);
  probeRound(s);
}

function onUnreachable(s: CoreState, peer: NodeId): void {
  s.progress.get(peer)?.probe();
  if (s.transfer?.to === peer) s.transfer = null;
  if (s.role === 'follower' && s.leader === peer) onLeaderUnreachable(s);
}

const isFromLeader = ({ type }: Message): boolean =>
  type === 'append' || type === 'heartbeat' || type === 'install';

const isResponse = (message: Message): boolean =>
  message.type === 'vote-response' ||
  message.type === 'append-accepted' ||
  message.type === 'append-rejected' ||
  message.type === 'heartbeat-response';

function onMessage(s: CoreState, from: NodeId, message: Message): void {
  if (message.type === 'voters-request') {
    onVotersRequest(s, from, message);
  } else if (message.type === 'voters-response') {
    onVotersResponse(s, from, message);
  } else if (isResponse(message) && !wasAsked(s, from)) {
    return;
  } else if (message.term < s.term) {
    onEarlierTerm(s, from, message);
  } else {
    const violation = violationOf(s, from, message);
    if (violation !== null) s.recordViolation(from, violation);
    else if (message.term === s.term || onLaterTerm(s, from, message)) dispatch(s, from, message);
  }
}

/** Reacts to a message from a later term. Returns whether the message should then be dispatched. */
function onLaterTerm(s: CoreState, from: NodeId, message: Message): boolean {
  switch (message.type) {
    case 'vote-request':
      if (hasRecentLeader(s, from)) return false;
      if (!message.pre) becomeFollower(s, message.term, null);
      return true;
    case 'vote-response':
      // A granted pre-vote carries the proposed term, which no node has entered yet.
      if (!(message.pre && message.granted)) becomeFollower(s, message.term, null);
      return true;
    case 'append':
    case 'heartbeat':
    case 'install':
    case 'timeout-now':
      becomeFollower(s, message.term, from);
      return true;
    default:
      becomeFollower(s, message.term, null);
      return true;
  }
}

/**
 * Responds to a request from an earlier term with the current term. With pre-vote and check-quorum, ignoring it could
 * leave the sender unaware of the later term and this node cut off indefinitely (etcd-io/etcd#8501).
 */
function onEarlierTerm(s: CoreState, from: NodeId, message: Message): void {
  if (message.type === 'vote-request' || message.type === 'transfer-vote-request') {
    const pre = message.type === 'vote-request' && message.pre;
    s.send(from, { type: 'vote-response', pre, granted: false });
  } else if (isFromLeader(message)) {
    s.send(from, { type: 'append-rejected', previousIndex: 0, hintIndex: 0, hintTerm: 0 });
  }
}

function dispatch(s: CoreState, from: NodeId, message: Message): void {
  switch (message.type) {
    case 'vote-request':
      onVoteRequest(s, from, message);
      break;
    case 'transfer-vote-request':
      onVoteRequest(s, from, { ...message, type: 'vote-request', pre: false });
      break;
    case 'timeout-now':
      onTimeoutNow(s);
      break;
    case 'vote-response':
      onVoteResponse(s, from, message);
      break;
    case 'append':
      onAppend(s, from, message);
      break;
    case 'heartbeat':
      onHeartbeat(s, from, message);
      break;
    case 'install':
      onInstall(s, from, message);
      break;
    case 'append-accepted':
      onAppendAccepted(s, from, message);
      break;
    case 'append-rejected':
      if (!onRoundResponse(s, from, message.previousIndex)) onAppendRejected(s, from, message);
      break;
    case 'heartbeat-response':
      onHeartbeatResponse(s, from);
      break;
  }
}
