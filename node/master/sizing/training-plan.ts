/** Whether it is time to train the model again. Pure. */

import { seesCache } from '../../../predictor/types.ts';
import type { LearnedFrom } from '../../../protocols/schema/model.ts';
import type { Profile } from '../../../protocols/schema/task.ts';
import type { RunTimes } from '../../cluster/state/types.ts';

export interface TrainingRule {
  /** Train when this many more tasks have cache curves than at the last training. @default 4 */
  readonly newTasks: number;
  /** Also train when the number of points has grown by this fraction. @default 0.2 */
  readonly newPoints: number;
  /** The minimum time between two trainings. @default 300000 */
  readonly intervalMs: number;
}

export const TRAINING_RULE: TrainingRule = { newTasks: 4, newPoints: 0.2, intervalMs: 300_000 };

/**
 * Counts a task's distinct points from cache-aware measurements. Returns 0 unless some curve was measured with at
 * least two different numbers of cache ways. Repeated timings of a point count once.
 */
export function cachePoints(profiles: readonly Profile[], runTimes: readonly RunTimes[]): number {
  const curves = new Map<string, Set<number>>();
  const add = (curve: string, ways: number): void => {
    curves.set(curve, (curves.get(curve) ?? new Set()).add(ways));
  };
  for (const { profiler, inputSize, wayBytes, points } of profiles) {
    if (!seesCache({ profiler })) continue;
    for (const { ways, seconds } of points) {
      if (seconds.length > 0) add(`${profiler} ${inputSize} ${wayBytes}`, ways);
    }
  }
  for (const { inputSize, command, times } of runTimes) {
    for (const { ways, enforcement, llc } of times) {
      if (enforcement === 'enforced')
        add(`run ${inputSize} ${llc.wayBytes} ${llc.cpuModel} ${command}`, ways);
    }
  }
  const sizes = [...curves.values()].map((ways) => ways.size);
  return sizes.some((size) => size > 1) ? sizes.reduce((sum, size) => sum + size, 0) : 0;
}

/**
 * Whether the model is due for training.
 * @param last the amount of data at the last training; null if there was none
 */
export function isTimeToTrain(
  now: LearnedFrom,
  last: LearnedFrom | null,
  sinceLastMs: number,
  rule: TrainingRule,
): boolean {
  if (sinceLastMs < rule.intervalMs) return false;
  if (now.tasks - (last?.tasks ?? 0) >= rule.newTasks) return true;
  return last !== null && last.points > 0 && now.points >= last.points * (1 + rule.newPoints);
}
