/** Decides from its record whether a release command may still be executing. Pure. */
import { MAX_GRACE_MS } from '../../../protocols/schema/function.ts';
import type { Run } from '../../../protocols/schema/run.ts';

/**
 * Returns when the node's own time limit ends a release command that was lost or cancelled without a report from its
 * node. Returns 0 for any other finished run, because no process of that run remains.
 */
export function unconfirmedUntilMs({
  spec,
  state,
  assignment,
  result,
  startedAtMs,
  finishedAtMs,
}: Run): number {
  const isUnconfirmed = (state === 'lost' || state === 'cancelled') && assignment !== null && result === null;
  if (spec.purpose !== 'release' || !isUnconfirmed) return 0;
  return (startedAtMs ?? finishedAtMs ?? assignment.atMs) + spec.timeLimitMs + MAX_GRACE_MS;
}
