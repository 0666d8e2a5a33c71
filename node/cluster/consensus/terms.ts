/**
 * Bounds the terms that a node accepts. Terms never decrease, so a peer that pushed the term close to the largest safe
 * integer would end elections permanently.
 *
 * The bound must be the same on all nodes and must never be exhausted. A bound relative to the node's own term fails
 * both tests: a peer can reach any term in small steps, and a node that was offline meanwhile would then reject the
 * others. So the bound is the wall clock: at most one term per millisecond since 1970. Even after a peer claims the
 * maximum, a thousand new terms per second remain available for 280,000 years. Clock skew matters only after such a
 * claim, and only while the skew lasts. Normally terms are small and the clock is irrelevant.
 */
import { MOVE_AWAY } from '../../../protocols/schema/volume-advice.ts';
import { ConsensusError } from './errors.ts';
import type { StoredLog } from './log-store.ts';

/** Terms up to this one (about a trillion) are always allowed, because the clock may never have been set. */
const ALWAYS_PLAUSIBLE_TERM = 2 ** 40;
/** No realistic clock allows a term above this one, so a higher stored term was never checked against the bound. */
const IMPLAUSIBLE_TERM = 2 ** 50;

export const isPlausibleTerm = (term: number, nowMs: number): boolean =>
  term <= Math.max(nowMs, ALWAYS_PLAUSIBLE_TERM);

/**
 * Repairs a stored term that is implausibly high, which older builds accepted. Every peer would reject a node with
 * such a term, so the node reverts to a term that all nodes accept and discards its vote. The node cannot vote twice
 * in a real term, because all terms reached through elections are lower.
 * @throws ConsensusError CORRUPT if the log contains entries with such a term
 */
export function withPlausibleTerm(stored: StoredLog): StoredLog {
  const { hardState, entries } = stored;
  if (hardState.term <= IMPLAUSIBLE_TERM) return stored;
  if ((entries.at(-1)?.term ?? 0) > ALWAYS_PLAUSIBLE_TERM) {
    throw new ConsensusError(
      'CORRUPT',
      `the log has entries with an implausibly high term; ${MOVE_AWAY}, and rejoin the cluster`,
    );
  }
  return { ...stored, hardState: { ...hardState, term: ALWAYS_PLAUSIBLE_TERM, votedFor: null } };
}
