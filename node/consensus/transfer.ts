/**
 * A leader hands over (Ongaro's thesis, section 3.10): it takes no more proposals, brings the chosen voter up to date and
 * tells it to campaign at once. Nobody waits for a timeout, and what was proposed before is committed before.
 *
 * Voters uphold a leader against candidates (`upholdsLeader`), so this campaign bears a mark: it has that leader's word.
 * A node of an older version drops the mark, and what tells to campaign, as malformed. Then nothing comes of it, and the
 * leader goes on after an election timeout; at once when the connection to the chosen one breaks.
 */
import { isVoter } from './configuration.ts';
import type { CoreState } from './core-state.ts';
import { mayCampaign, startElection } from './elections.ts';
import type { Refusal } from './messages.ts';
import { isStalled } from './roles.ts';
import type { ConsensusStatus, NodeId } from './types.ts';

/** Under way, on the leader. */
export interface Transfer {
  readonly to: NodeId;
  /** Tick at which it began. */
  readonly since: number;
  /** Whether `to` was told to campaign. */
  readonly told: boolean;
}

export function beginTransfer(s: CoreState, to: NodeId): void {
  const refusal = whyNot(s, to);
  if (refusal === null) s.transfer = { to, since: s.now, told: false };
  s.answerProposal({ accepted: refusal === null ? 1 : 0, firstIndex: 0, term: s.term, refusal });
}

function whyNot(s: CoreState, to: NodeId): Refusal | null {
  if (s.role !== 'leader') return { code: 'NOT_LEADER', leader: s.leader };
  if (s.transfer !== null) return { code: 'BUSY' };
  if (to === s.id) return { code: 'INVALID_CHANGE', reason: `${to} is already the leader` };
  return isVoter(s.configuration, to) ? null : { code: 'INVALID_CHANGE', reason: `${to} is not a voter` };
}

/** To be called after each input: the next step, when it is time for it. */
export function pursueTransfer(s: CoreState): void {
  if (s.transfer === null) return;
  const { to, since, told } = s.transfer;
  if (s.now - since >= s.options.electionTicks) {
    s.transfer = null;
    return;
  }
  // Once all is committed, too, nobody who proposed is left in doubt.
  const { lastIndex } = s.log;
  if (told || s.commitIndex < lastIndex || (s.progress.get(to)?.match ?? 0) < lastIndex) return;
  s.transfer = { to, since, told: true };
  s.send(to, { type: 'timeout-now' });
}

/** The leader's word: neither a timeout nor a pre-vote is waited for. One that lost its vote meanwhile lets it be. */
export function onTimeoutNow(s: CoreState): void {
  if (s.role === 'leader' || !mayCampaign(s) || isStalled(s)) return;
  startElection(s, 'transfer-vote-request');
}

/** The voter that answers the leader whose `status` it is and holds the most of its log; null where there is none. */
export function chooseSuccessor(
  { id: self, configuration, progress }: ConsensusStatus,
  mayLead: (id: NodeId) => boolean = () => true,
): NodeId | null {
  let [best, most] = [null as NodeId | null, 0];
  for (const id of configuration.voters) {
    const { active = false, matchIndex = 0 } = progress.get(id) ?? {};
    if (id !== self && active && matchIndex > most && mayLead(id)) [best, most] = [id, matchIndex];
  }
  return best;
}
