/**
 * Decides whether a new run should start on a cache that has too few free ways for it, or wait. Pure.
 *
 * Best-effort runs give up their ways when cache is scarce, and share all ways that are not dedicated. Admitting the
 * new run slows the best-effort runs down, but adds the new run's own progress. The criterion is the predicted total
 * throughput from now on, because the remaining time of the other runs is unknown.
 */
import { type CacheBehaviour, progressTogether } from './sharing-cost.ts';

/**
 * A best-effort run. `ways` is the way count that the run has now, or would have if the cache had enough free ways.
 */
export interface BestEffortRun extends CacheBehaviour {
  readonly ways: number;
}

export interface Newcomer extends CacheBehaviour {
  /** The number of dedicated cache ways that the new run needs, or null for a best-effort run. */
  readonly promised: number | null;
}

/**
 * The gain in total throughput if the new run starts now, in units of one run with a whole cache to itself. The new
 * run should wait unless the gain is positive.
 * @param ways the ways that are not dedicated to any run
 */
export function gainOfJoining(running: readonly BestEffortRun[], newcomer: Newcomer, ways: number): number {
  const { promised, predictedCurve } = newcomer;
  const before = progressOf(running, ways);
  if (promised === null) return progressTogether([...running, newcomer], ways) - before;
  if (promised > ways || (running.length > 0 && promised === ways)) return Number.NEGATIVE_INFINITY;
  return 1 / slowdownWith(predictedCurve, promised) + progressTogether(running, ways - promised) - before;
}

/** Returns the throughput before the new run starts. Runs may have separate partitions if there are enough ways. */
function progressOf(running: readonly BestEffortRun[], ways: number): number {
  const together = progressTogether(running, ways);
  if (running.reduce((sum, each) => sum + each.ways, 0) > ways) return together;
  const apart = running.reduce((sum, each) => sum + 1 / slowdownWith(each.predictedCurve, each.ways), 0);
  return Math.max(together, apart);
}

const slowdownWith = ({ slowdown }: CacheBehaviour['predictedCurve'], ways: number): number =>
  slowdown[Math.min(ways, slowdown.length) - 1] ?? 1;
