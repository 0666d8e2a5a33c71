/**
 * Confirms leadership for linearizable reads (Raft, section 8; Ongaro's thesis, section 6.4, "ReadIndex"). A leader
 * may have been replaced without knowing it, in which case its state is stale.
 *
 * The probe is an append that matches no log. Every build rejects it and echoes its `previousIndex`, which encodes the
 * round number, so a response to an earlier round cannot be mistaken for a current one.
 */
import { isVoter, quorum } from './configuration.ts';
import type { CoreState } from './core-state.ts';
import type { NodeId } from './types.ts';

/** The offset that turns a round number into a probe's `previousIndex`. No real log reaches this index. */
const ROUNDS = 2 ** 52;

/**
 * Starts a new round of leadership confirmation. Any response to that round is known to have been sent after this
 * call.
 */
export function beginRound(s: CoreState): void {
  s.round++;
  probeRound(s);
}

/**
 * Probes the voters that have not responded to the current round. This is repeated with each heartbeat until the round
 * is confirmed, because a probe may be lost.
 */
export function probeRound(s: CoreState): void {
  countRound(s);
  if (s.confirmedRound === s.round) return;
  for (const [id, { answeredRound }] of s.progress) {
    if (answeredRound === s.round || !isVoter(s.configuration, id)) continue;
    // No log can match this probe: only this leader creates entries of this term, and it has no entry at this index.
    s.send(id, {
      type: 'append',
      previousIndex: ROUNDS + s.round,
      previousTerm: s.term,
      commitIndex: 0,
      entries: [],
    });
  }
}

/** Handles an append rejection that may be a response to a ReadIndex probe. Returns whether it was. */
export function onRoundResponse(s: CoreState, from: NodeId, previousIndex: number): boolean {
  const progress = s.progress.get(from);
  if (previousIndex <= ROUNDS || progress === undefined) return false;
  progress.heard(s.now);
  progress.answeredRound = Math.max(progress.answeredRound, Math.min(previousIndex - ROUNDS, s.round));
  countRound(s);
  return true;
}

/**
 * Confirms the round if a quorum has responded. An entry of this term must be committed first, because until then the
 * state may lack writes that an earlier leader acknowledged.
 */
function countRound(s: CoreState): void {
  if (s.log.termAt(s.commitIndex) !== s.term) return;
  const answered = s.configuration.voters.filter(
    (id) => id === s.id || s.progress.get(id)?.answeredRound === s.round,
  );
  if (answered.length >= quorum(s.configuration)) s.confirmedRound = s.round;
}
