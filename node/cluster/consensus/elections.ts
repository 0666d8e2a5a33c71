/** Pre-vote and election (Raft, section 5.2 and 5.4.1; Ongaro's thesis, sections 4.2.3 and 9.6). */
import { requestVoters } from './admission.ts';
import { isVoter, quorum } from './configuration.ts';
import type { CoreState } from './core-state.ts';
import type { MessageOf } from './messages.ts';
import { broadcastAppends } from './replication.ts';
import { becomeFollower, becomeLeader, isStalled, resetElectionTimer } from './roles.ts';
import type { NodeId } from './types.ts';

/** Advances the election timer of a non-leader by one tick. */
export function tickElection(s: CoreState): void {
  s.elapsed++;
  if (s.leader !== null && s.elapsed >= s.options.electionTicks) s.leader = null;
  if (!mayCampaign(s)) {
    if (s.elapsed < s.timeout) return;
    s.timeouts++;
    resetElectionTimer(s);
    requestVoters(s);
    return;
  }
  const { voters } = s.configuration;
  const alone = voters.length === 1 && voters[0] === s.id && s.role === 'follower';
  if (s.elapsed < s.timeout && !alone) return;
  // A node with a stalled disk could not lead.
  if (isStalled(s)) return;
  // Ask other nodes who the current voters are only from the second timeout on, because most elections do not need
  // that information.
  if (s.timeouts++ > 0) requestVoters(s);
  startPreVote(s);
}

/**
 * Whether this node may start an election. A node that its newest configuration demotes or removes still campaigns
 * until that entry is committed. It may be the only node with the entry, and so the only electable node (thesis,
 * section 4.2.2, figure 4.6). Its own vote does not count in that case.
 */
export function mayCampaign(s: CoreState): boolean {
  if (s.lost !== null) return false;
  if (isVoter(s.configuration, s.id)) return true;
  return s.configurations.index > s.commitIndex && isVoter(s.configurations.previous, s.id);
}

/** Asks whether a majority would vote for this node, without disturbing anyone's term. */
function startPreVote(s: CoreState): void {
  s.role = 'pre-candidate';
  s.leader = null;
  s.ownVoteAfter = null;
  if (s.fastElections !== null) s.fastElections++;
  resetElectionTimer(s);
  s.votes = new Map([[s.id, true]]);
  requestVotes(s, { type: 'vote-request', pre: true }, s.term + 1);
  countVotes(s);
}

export function startElection(s: CoreState, request: VoteRequest = 'vote-request'): void {
  s.role = 'candidate';
  // In a leadership transfer, `leader` still names the previous term's leader.
  s.leader = null;
  s.enterTerm(s.term + 1);
  s.voteFor(s.id);
  resetElectionTimer(s);
  s.votes = new Map();
  requestVotes(s, request === 'vote-request' ? { type: request, pre: false } : { type: request }, s.term);
  // Like any vote, the candidate's own vote counts only once it is durable; see `countOwnVote`.
  s.ownVoteAfter = s.durability.next;
}

type VoteRequest = 'vote-request' | 'transfer-vote-request';
type VoteRequestKind =
  { readonly type: 'vote-request'; readonly pre: boolean } | { readonly type: 'transfer-vote-request' };

function requestVotes(s: CoreState, asked: VoteRequestKind, term: number): void {
  const { lastIndex, lastTerm } = s.log;
  for (const id of s.configuration.voters) {
    if (id !== s.id) s.send(id, { ...asked, lastIndex, lastTerm }, term);
  }
}

/** Counts the candidate's own vote if the write `sequence` has made it durable. */
export function countOwnVote(s: CoreState, sequence: number): void {
  if (s.role !== 'candidate' || s.ownVoteAfter === null || sequence < s.ownVoteAfter) return;
  s.ownVoteAfter = null;
  s.votes.set(s.id, true);
  countVotes(s);
}

function countVotes(s: CoreState): void {
  let granted = 0;
  let refused = 0;
  for (const id of s.configuration.voters) {
    const vote = s.votes.get(id);
    if (vote === true) granted++;
    if (vote === false) refused++;
  }
  const majority = quorum(s.configuration);
  if (granted >= majority) {
    if (s.role === 'pre-candidate') {
      startElection(s);
    } else {
      becomeLeader(s);
      broadcastAppends(s, true);
    }
  } else if (refused > s.configuration.voters.length - majority) {
    becomeFollower(s, s.term, null);
  }
}

/**
 * Whether this node ignores vote requests because it recently heard from a leader other than `candidate` (thesis,
 * section 4.2.3). A leader that requests votes itself has evidently stepped down.
 */
export function hasRecentLeader(s: CoreState, candidate: NodeId): boolean {
  if (s.role === 'leader') return true;
  return s.leader !== null && s.leader !== candidate && s.elapsed < s.options.electionTicks;
}

/** Handles a vote request. Its term equals this node's term, or may be higher in a pre-vote. */
export function onVoteRequest(s: CoreState, from: NodeId, message: MessageOf<'vote-request'>): void {
  const { pre, term, lastIndex, lastTerm } = message;
  const free = s.votedFor === from || (s.votedFor === null && s.leader === null);
  const mayGrant = s.lost === null && ((pre && term > s.term) || free);
  const granted = mayGrant && s.log.isUpToDate(lastIndex, lastTerm);
  s.send(from, { type: 'vote-response', pre, granted }, granted ? term : s.term);
  // A pre-vote neither records a vote nor resets the election timer.
  if (pre || !granted) return;
  s.voteFor(from);
  s.fastElections = null;
  resetElectionTimer(s);
}

export function onVoteResponse(s: CoreState, from: NodeId, message: MessageOf<'vote-response'>): void {
  if (s.role !== (message.pre ? 'pre-candidate' : 'candidate')) return;
  // A granted vote carries the term that the candidate requested. Ignore votes granted to earlier campaigns.
  if (message.granted && message.term !== (message.pre ? s.term + 1 : s.term)) return;
  if (!s.votes.has(from)) s.votes.set(from, message.granted);
  countVotes(s);
}

/**
 * Ends the leader's lease and schedules an early campaign, after the connection to the leader broke. The other voters
 * have probably lost their connections too, so campaigns are staggered to avoid split votes. The order rotates with
 * the term.
 */
export function onLeaderUnreachable(s: CoreState): void {
  const others = s.configuration.voters.filter((id) => id !== s.leader).toSorted();
  const count = Math.max(1, others.length);
  const turn = (others.indexOf(s.id) + s.term) % count;
  const left = Math.max(1, s.timeout - s.elapsed);
  s.leader = null;
  s.fastElections = 0;
  s.elapsed = 0;
  s.timeout = Math.min(left, 1 + Math.floor((turn / count) * s.options.fastElectionTicks));
}
