/**
 * Decides which workers of one process type start and stop. A worker starts only once the one that it replaces has
 * ended or is lost, so a type never has more workers than its scale on the nodes that the master reaches. Pure.
 */

/** From worst to best. A `running` worker has not been up for long enough to count as `steady`. */
const CONDITIONS = ['failing', 'starting', 'running', 'steady'] as const;
export type Condition = (typeof CONDITIONS)[number];

export interface PlannedWorker {
  /** Whether it executes what a worker of the newest version would. */
  readonly isCurrent: boolean;
  readonly isDraining: boolean;
  /** Whether it must stop, regardless of the other workers. */
  readonly mustLeave: boolean;
  readonly condition: Condition;
}

export interface Rollout {
  /** How many workers may keep running. */
  readonly retained: number;
  /** Whether the newest version keeps failing, or has no place to start. */
  readonly isHalted: boolean;
}

export interface Vacancies {
  readonly count: number;
  /** Whether an earlier version has stayed up, and the newest has not yet. */
  readonly hasFallback: boolean;
  readonly hasFailed: boolean;
  /** Whether the newest version cannot start at all. */
  readonly isVetoed: boolean;
}

/** One worker tries a new version. If that fails, the earlier version fills the other places. */
export function workersToStart(
  { count, hasFallback, hasFailed, isVetoed }: Vacancies,
  workers: readonly Pick<PlannedWorker, 'isCurrent'>[],
): ('newest' | 'fallback')[] {
  const missing = Math.max(0, count - workers.length);
  if (!hasFallback) return Array(missing).fill('newest');
  const trials = isVetoed || workers.some(({ isCurrent }) => isCurrent) ? 0 : Math.min(1, missing);
  return [
    ...Array(hasFailed || isVetoed ? missing - trials : 0).fill('fallback'),
    ...Array(trials).fill('newest'),
  ];
}

/** @param workers oldest first */
export function workersToStop<Worker extends PlannedWorker>(
  { retained, isHalted }: Rollout,
  workers: readonly Worker[],
): Worker[] {
  const live = workers.filter(({ isDraining }) => !isDraining);
  const kept = live
    .filter(
      ({ mustLeave, isCurrent, condition }) =>
        !mustLeave && (isCurrent || isHalted || condition !== 'failing'),
    )
    .sort(
      (a, b) =>
        CONDITIONS.indexOf(b.condition) - CONDITIONS.indexOf(a.condition) ||
        Number(b.isCurrent) - Number(a.isCurrent),
    )
    .slice(0, retained);
  if (isHalted || kept.length < workers.length) return live.filter((each) => !kept.includes(each));
  // The first new worker shows whether the version stays up. Each later one only has to start.
  const current = kept.filter(({ isCurrent }) => isCurrent).map(({ condition }) => condition);
  const isProven =
    current.includes('steady') && current.every((each) => each === 'steady' || each === 'running');
  return current.length === 0 || isProven ? kept.filter(({ isCurrent }) => !isCurrent).slice(-1) : [];
}
