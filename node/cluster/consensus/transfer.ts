/**
 * Leadership transfer (Ongaro's thesis, section 3.10). The leader refuses new proposals, brings the target up to date
 * and tells it to campaign immediately. No election timeout elapses, and earlier proposals commit first.
 *
 * Voters ignore candidates during a leader's lease (`hasRecentLeader`), so this campaign uses `transfer-vote-request`.
 * Older builds drop that message and `timeout-now` as malformed. The transfer then fails, and the leader resumes after
 * an election timeout. It resumes immediately if the connection to the target breaks.
 */
import { isVoter } from './configuration.ts';
import type { CoreState } from './core-state.ts';
import { mayCampaign, startElection } from './elections.ts';
import type { Refusal } from './messages.ts';
import { isStalled } from './roles.ts';
import type { ConsensusStatus, NodeId } from './types.ts';

export function beginTransfer(s: CoreState, to: NodeId): void {
  const refusal = transferRefusal(s, to);
  if (refusal === null) s.transfer = { to, since: s.now, sentTimeoutNow: false };
  s.recordProposal({ accepted: refusal === null ? 1 : 0, firstIndex: 0, term: s.term, refusal });
}

function transferRefusal(s: CoreState, to: NodeId): Refusal | null {
  if (s.role !== 'leader') return { code: 'NOT_LEADER', leader: s.leader };
  if (s.transfer !== null) return { code: 'BUSY' };
  if (to === s.id) return { code: 'INVALID_CHANGE', reason: `${to} is already the leader` };
  return isVoter(s.configuration, to) ? null : { code: 'INVALID_CHANGE', reason: `${to} is not a voter` };
}

/** Advances the transfer, or abandons it after an election timeout. Call after each input. */
export function advanceTransfer(s: CoreState): void {
  if (s.transfer === null) return;
  const { to, since, sentTimeoutNow } = s.transfer;
  if (s.now - since >= s.options.electionTicks) {
    s.transfer = null;
    return;
  }
  // Also wait until everything is committed, so that no proposal is left with an unknown outcome.
  const { lastIndex } = s.log;
  if (sentTimeoutNow || s.commitIndex < lastIndex || (s.progress.get(to)?.match ?? 0) < lastIndex) return;
  s.transfer = { to, since, sentTimeoutNow: true };
  s.send(to, { type: 'timeout-now' });
}

/** Campaigns immediately, without a timeout or a pre-vote. A node that has since been demoted ignores the message. */
export function onTimeoutNow(s: CoreState): void {
  if (s.role === 'leader' || !mayCampaign(s) || isStalled(s)) return;
  startElection(s, 'transfer-vote-request');
}

/** The responsive voter with the highest match index in a leader's status; null if there is none. */
export function chooseSuccessor(
  { id: self, configuration, progress }: ConsensusStatus,
  mayLead: (id: NodeId) => boolean = () => true,
): NodeId | null {
  let best = null as NodeId | null;
  let most = 0;
  for (const id of configuration.voters) {
    const { active = false, matchIndex = 0 } = progress.get(id) ?? {};
    if (id !== self && active && matchIndex > most && mayLead(id)) [best, most] = [id, matchIndex];
  }
  return best;
}
