/** Summarizes the workers of a process type for users. Pure. */

import { ofFunction, type Problem } from '../../../../protocols/schema/problem.ts';
import { plural } from '../../../base/lib/format.ts';
import { type Group, type Kind, scaleOf } from './groups.ts';
import type { Verdict } from './health.ts';
import type { PlannedWorker } from './plan.ts';

/** A shorter wait for a place is normal, and causes no health warning. */
export const WARN_AFTER_MS = 10_000;

export const WORKER_STATES = ['ready', 'starting', 'blocked', 'failing'] as const;

export interface WorkerStatus extends Kind {
  readonly state: (typeof WORKER_STATES)[number];
  readonly wanted: number;
  readonly running: number;
  /** The workers that a deploy has yet to replace. */
  readonly outdated: number;
  /** The workers that keep exiting or cannot start. */
  readonly failing: number;
  readonly reason: string | null;
}

export interface Findings {
  /** Why a worker failed last, unless one has become steady since. */
  readonly failure: string | null;
  /** Whether a worker keeps failing, and no other node is left to try. */
  readonly isHopeless: boolean;
  /** Why a worker has lacked a place for `WARN_AFTER_MS`. */
  readonly obstacle: string | null;
}

export function statusOf(
  { key, task, type, count, limit, veto }: Group,
  workers: readonly (PlannedWorker & Pick<Verdict, 'isUp'>)[],
  { failure, isHopeless, obstacle }: Findings,
): WorkerStatus {
  const live = workers.filter(({ isDraining }) => !isDraining);
  const steady = live.filter(({ isCurrent, condition }) => isCurrent && condition === 'steady').length;
  const isDone = veto === null && steady >= count && steady === live.length;
  const progress = isDone && limit === null ? 'ready' : 'starting';
  // A limit does not keep the workers that it allows from being replaced.
  const isBlocked = obstacle !== null && (isDone || veto !== null || obstacle !== limit);
  return {
    key,
    task,
    type,
    state: isHopeless ? 'failing' : isBlocked ? 'blocked' : progress,
    wanted: scaleOf({ task, type }),
    running: live.filter(({ isUp }) => isUp).length,
    outdated: live.filter(({ isCurrent }) => !isCurrent).length,
    failing: live.filter(({ condition }) => condition === 'failing').length,
    reason: isDone || (isBlocked && !isHopeless) ? obstacle : (failure ?? obstacle),
  };
}

/** Returns a problem for each process type that something keeps from its scale, and a remark while it starts. */
export function workerProblems(statuses: readonly WorkerStatus[]): Problem[] {
  return statuses.flatMap(({ task, type, running, wanted, failing, reason }) => {
    const counts = `${running} of ${plural(wanted, 'worker')} of type ${type} running`;
    if (reason === null && failing === 0)
      return running < wanted ? ofFunction('workers-starting', task, counts) : [];
    const details = `${counts}${failing > 0 ? `, ${failing} in a crash loop` : ''}${reason === null ? '' : `; ${reason}`}`;
    return { ...ofFunction('workers-short', task, details), isOutage: running === 0 && failing > 0 };
  });
}
