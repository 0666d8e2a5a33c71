/** Summarizes the workers of a process type for users. Pure. */

import { type Answer, succeed } from '../../../../protocols/schema/outcome.ts';
import { plural } from '../../../base/lib/format.ts';
import { requireFeature } from '../../cluster/feature-level.ts';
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

/** Fails with CONFLICT while nodes do not report their workers, because every placed one then counts as running. */
export function checkedStatuses(
  statuses: readonly WorkerStatus[],
  cluster: Parameters<typeof requireFeature>[1],
): Answer<readonly WorkerStatus[]> {
  const reported = requireFeature('workHealth', cluster);
  return reported.ok || statuses.length === 0 ? succeed(statuses) : reported;
}

export function describeShortfalls(statuses: readonly WorkerStatus[], isReported: boolean): string | null {
  const short = statuses.filter(({ reason }) => reason !== null);
  const [first] = short;
  if (first === undefined) return null;
  const { task, type, running, wanted, failing, reason } = first;
  const counts = `${running} of ${wanted} ${isReported ? 'running' : 'placed'}${failing > 0 ? `, ${failing} in a crash loop` : ''}`;
  return `${plural(short.length, 'process type')} cannot reach the scale, such as ${type} of ${task.name}: ${counts}; ${reason}`;
}
