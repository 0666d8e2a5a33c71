/** How long a run should take, for those who look for runs and nodes that are slow. Pure. */
import type { RunSpec } from '../../../protocols/schema/run.ts';
import { median } from '../../../protocols/schema/statistics.ts';
import type { Profile } from '../../../protocols/schema/task.ts';
import { TRAITS } from '../../llc/profiler-traits.ts';
import type { RunTimes } from '../../state/types.ts';

/** So many times as long as is usual is much too long. */
export const MUCH_LONGER = 3;
/** Of fewer runs it isn't known what is usual. */
const FEWEST_TIMES = 3;
/** A function that takes longer than it did is soon taken as it is. */
const LATEST_TIMES = 16;

/**
 * What a run should take: what others with its command took at the same input size, or else at the next larger one of which
 * that is known. Times in a simulated cache are none. Null: nobody knows.
 */
export function usualSeconds(
  { command, inputSize }: Pick<RunSpec, 'command' | 'inputSize'>,
  runTimes: readonly Pick<RunTimes, 'command' | 'inputSize' | 'times'>[],
  profiles: readonly Pick<Profile, 'command' | 'inputSize' | 'profiler' | 'points'>[],
): number | null {
  const watched = runTimes
    .filter((series) => series.command === command && series.times.length >= FEWEST_TIMES)
    .map(({ inputSize: size, times }) => {
      const seconds = median(times.slice(-LATEST_TIMES).map((time) => time.seconds));
      return { size, seconds };
    });
  const measured = profiles
    .filter((profile) => profile.command === command && !TRAITS[profile.profiler].simulates)
    .map(({ inputSize: size, points }) => {
      const seconds = Math.max(0, ...points.map((point) => median(point.seconds)).filter(Number.isFinite));
      return { size, seconds };
    });
  const known = [...watched, ...measured].filter(({ size, seconds }) => size >= inputSize && seconds > 0);
  const nearest = Math.min(...known.map(({ size }) => size));
  const there = known.filter(({ size }) => size === nearest);
  return there.length === 0 ? null : Math.max(...there.map(({ seconds }) => seconds));
}
