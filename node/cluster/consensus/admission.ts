/**
 * Decides which senders Raft trusts. The mesh authenticates each frame; this module authorizes it.
 *
 *   append, heartbeat, install    a voter; once the term's leader is known, only that node
 *   vote request                  a voter
 *   timeout-now                   the term's leader
 *   responses                     any node in the configuration
 *   a higher term                 a voter (but see `mayRaiseTerm`)
 *   voters-request                anyone, because the configuration is not secret
 *   voters-response               a voter, or a node that admitted this one
 *
 * A voter is a node that the newest configuration in this node's log names, committed or not. While that entry is
 * uncommitted, the previous configuration's voters count too: a leader that removes itself leads until the removal
 * commits, and a node being removed may be the only electable one (`mayCampaign`).
 *
 * SAFETY. Raft's proofs assume that voters follow the protocol. A node that was never made a voter cannot affect a
 * log, a term, a vote or an election timer. For malicious voters, see docs/internals/consensus.md.
 *
 * LIVENESS. A lagging node may not know a newer voter that is the leader or the only electable node. So a node without
 * a leader asks the voters that it knows (`requestVoters`), and accepts a later configuration from any node that it
 * trusts. Trust is transitive: it covers the node's own voters, the voters that they vouch for, and so on. A claim is
 * dropped once the log supersedes it (`reviewReportedVoters`). Each configuration is committed by a majority that
 * overlaps the previous one (thesis, section 4.1), so the chain from any old configuration reaches the current one,
 * provided that the nodes on it are reachable. If all the voters that a node knew are gone, it must be removed and
 * rejoin.
 *
 * A node with an empty log knows no voters. It trusts only the nodes that admitted it (`introducers`) and, if it lost
 * its log, the voters that it knew before. It keeps trusting them until its log reaches a configuration that includes
 * the node itself, because the configurations that it replays before that may name no surviving voter.
 */

import { isMember, isVoter } from './configuration.ts';
import type { CoreState, ReportedVoters } from './core-state.ts';
import type { Message, MessageOf } from './messages.ts';
import type { ViolationKind } from './protocol-violations.ts';
import type { Configuration, NodeId } from './types.ts';

/**
 * How many terms past its demotion a former voter's response may raise this node's term. The former voter may have
 * campaigned a few times before it learned of the demotion, and could never follow a leader again if its higher term
 * were ignored. A leader's lease leaves no time for more campaigns than this. The limit also bounds the number of
 * elections that a former voter can force.
 */
const STRAGGLER_TERMS = 8;

/**
 * The maximum number of nodes, besides the voters in this node's log, whose reports about the current voters are
 * stored. A real sequence of configuration changes involves fewer nodes.
 */
const MAX_REPORTERS = 64;
/**
 * Limit on the voters that one report can name, so that a malicious node cannot name thousands. It is far above the
 * size of any real cluster (`--voters`).
 */
const MAX_REPORTED_VOTERS = 16;

type LeaderMessage =
  MessageOf<'append'> | MessageOf<'heartbeat'> | MessageOf<'install'> | MessageOf<'timeout-now'>;

/**
 * Returns why `message` must be dropped, or null if it is admissible. The message's term must be at least this node's.
 */
export function violationOf(s: CoreState, from: NodeId, message: Message): ViolationKind | null {
  switch (message.type) {
    case 'vote-request':
    case 'transfer-vote-request':
      return isTrusted(s, from) ? null : 'not-a-voter';
    case 'append':
    case 'heartbeat':
    case 'install':
    case 'timeout-now':
      return leaderViolationOf(s, from, message);
    case 'voters-request':
    case 'voters-response':
      return null;
    default:
      return message.term <= s.term || mayRaiseTerm(s, from, message.term) ? null : 'term-of-a-learner';
  }
}

function leaderViolationOf(s: CoreState, from: NodeId, message: LeaderMessage): ViolationKind | null {
  if (!isTrusted(s, from)) return 'not-a-voter';
  const isSecondLeader = message.term === s.term && s.leader !== null && s.leader !== from;
  if (isSecondLeader) return 'second-leader';
  return message.type === 'append' && !isWellFormed(message) ? 'unsound-append' : null;
}

/**
 * Checks that the entries are consecutive from `previousIndex`, that their terms neither decrease nor exceed the
 * leader's, and that every configuration has voters.
 */
function isWellFormed({ previousIndex, previousTerm, entries, term }: MessageOf<'append'>): boolean {
  let before = previousTerm;
  if (before > term) return false;
  return entries.every((entry, position) => {
    const isNext = entry.index === previousIndex + 1 + position && entry.term >= before && entry.term <= term;
    before = entry.term;
    return isNext && (entry.kind !== 'configuration' || entry.configuration.voters.length > 0);
  });
}

/** Whether `id` is a voter, as far as this node can know. */
function isTrusted(s: CoreState, id: NodeId): boolean {
  if (isVoter(s.configuration, id)) return true;
  return s.reportedBy.size > 0 || !isSettled(s) ? trusted(s).has(id) : false;
}

/** Whether the newest configuration is committed, and not empty. */
const isSettled = (s: CoreState): boolean =>
  s.configuration.voters.length > 0 && s.configurations.index <= s.commitIndex;

/** The transitive closure of this node's own voters and the voters that they vouch for. */
function trusted(s: CoreState): Set<NodeId> {
  const ids = new Set(ownIds(s));
  // Iterating over a set also visits the elements that are added during the loop.
  for (const id of ids) for (const other of s.reportedBy.get(id)?.voters ?? []) ids.add(other);
  return ids;
}

/** The nodes that this node trusts directly, without a report from another node. */
const ownIds = (s: CoreState): readonly NodeId[] =>
  isMember(s.configuration, s.id)
    ? ownVoters(s).voters
    : [...ownVoters(s).voters, ...s.introducers, ...(s.lost?.voters ?? [])];

/** The voters of the newest configuration in the log and, while that is uncommitted, of the previous one. */
function ownVoters(s: CoreState): ReportedVoters {
  const { current, previous } = s.configurations;
  const before: Configuration['voters'] = isSettled(s) ? [] : previous.voters;
  return { ...newest(s), voters: [...new Set([...current.voters, ...before])] };
}

const newest = (s: CoreState): Pick<ReportedVoters, 'index' | 'term'> => {
  const { index, term } = s.configurations.newest;
  return { index, term };
};

const isLater = (
  a: Pick<ReportedVoters, 'index' | 'term'>,
  b: Pick<ReportedVoters, 'index' | 'term'>,
): boolean => a.term > b.term || (a.term === b.term && a.index > b.index);

/**
 * Whether a response from `from` may raise this node's term. The sender must be a voter or a recently demoted voter.
 */
function mayRaiseTerm(s: CoreState, from: NodeId, term: number): boolean {
  if (isTrusted(s, from)) return true;
  const lostVoteIn = s.configurations.lostVoteIn(from);
  return lostVoteIn !== null && term <= lostVoteIn + STRAGGLER_TERMS;
}

/**
 * Whether this node may have sent `from` a request. Ignoring all other responses keeps removed nodes from disrupting
 * the cluster.
 */
export const wasAsked = (s: CoreState, from: NodeId): boolean =>
  isMember(s.configuration, from) || isTrusted(s, from);

/**
 * Asks trusted nodes for a later configuration. This is called when no leader is known, because the leader may be a
 * voter that this node does not know yet.
 */
export function requestVoters(s: CoreState): void {
  const { index, term } = newest(s);
  for (const id of trusted(s)) {
    if (id !== s.id)
      s.send(id, { type: 'voters-request', configurationIndex: index, configurationTerm: term });
  }
}

export function onVotersRequest(s: CoreState, from: NodeId, message: MessageOf<'voters-request'>): void {
  const { index, term, voters } = ownVoters(s);
  const asked = { index: message.configurationIndex, term: message.configurationTerm };
  if (!isLater({ index, term }, asked)) return;
  s.send(from, { type: 'voters-response', configurationIndex: index, configurationTerm: term, voters });
}

/**
 * Records a peer's claim about the current voters. Claims are stored in memory only, by sender. A false claim lasts
 * only while its sender is trusted, and cannot replace another node's claim. `reviewReportedVoters` drops the claims
 * of untrusted senders within the same step.
 */
export function onVotersResponse(s: CoreState, from: NodeId, message: MessageOf<'voters-response'>): void {
  const { configurationIndex: index, configurationTerm, voters, term } = message;
  // A node's log cannot contain an entry from a term above its current one.
  if (configurationTerm > term) {
    s.recordViolation(from, 'absurd-term');
    return;
  }
  const hasCapacity = s.reportedBy.size < MAX_REPORTERS || s.reportedBy.has(from) || ownIds(s).includes(from);
  const reported = { index, term: configurationTerm, voters: voters.slice(0, MAX_REPORTED_VOTERS) };
  if (hasCapacity && isUnknownConfiguration(s, reported)) s.reportedBy.set(from, reported);
}

/**
 * Drops claims that the log has superseded or whose sender is no longer trusted. Otherwise a removed voter, and every
 * node that it named, would stay trusted. Call after each change to the log or to `reportedBy`.
 */
export function reviewReportedVoters(s: CoreState): void {
  if (s.reportedBy.size === 0 && s.reportedVoters.length === 0) return;
  for (const [reporter, reported] of s.reportedBy)
    if (!isUnknownConfiguration(s, reported)) s.reportedBy.delete(reporter);
  const trustedIds = trusted(s);
  for (const reporter of s.reportedBy.keys()) if (!trustedIds.has(reporter)) s.reportedBy.delete(reporter);
  const all = new Set([...s.reportedBy.values()].flatMap((reported) => reported.voters));
  const isSame = all.size === s.reportedVoters.length && s.reportedVoters.every((id) => all.has(id));
  if (!isSame) s.reportedVoters = [...all];
}

/**
 * Whether a reported configuration may still be ahead of this node's log. A configuration at or below the commit index
 * is either in the log already or was never committed.
 */
const isUnknownConfiguration = (s: CoreState, reported: ReportedVoters): boolean =>
  isLater(reported, newest(s)) && reported.index > s.commitIndex;
