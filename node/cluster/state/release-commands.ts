/** Decides from the replicated state whether a release command may be executing. Pure. */

import { MAX_GRACE_MS } from '../../../protocols/schema/function.ts';
import type { Run } from '../../../protocols/schema/run.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { keyOfFunction } from './task-versions.ts';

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

/**
 * The ids of all versions of the functions for which a version with a release command is being prepared. A frozen
 * instance of one could hold a lock for which that command waits.
 */
export function versionsInRelease(tasks: readonly Task[]): ReadonlySet<string> {
  const keyOf = ({ staged: _, ...task }: Task): string => keyOfFunction(task);
  const releasing = new Set(tasks.filter((each) => each.staged && each.settings?.release).map(keyOf));
  return new Set(
    releasing.size === 0 ? [] : tasks.flatMap((each) => (releasing.has(keyOf(each)) ? each.id : [])),
  );
}
