/** Estimates a run's usual duration, to detect slow runs and slow nodes. Pure. */
import type { RunSpec } from '../../../../protocols/schema/run.ts';
import { median } from '../../../../protocols/schema/statistics.ts';
import type { Profile } from '../../../../protocols/schema/task.ts';
import type { RunTimes } from '../../../cluster/state/types.ts';
import { TRAITS } from '../../../llc/profiler-traits.ts';

/** A run is slow if it takes this multiple of its usual time. */
export const MUCH_LONGER = 3;
/** The fewest samples that establish a usual time. */
const MIN_SAMPLES = 3;
/** Only this many recent samples count, so that the estimate soon follows a function that becomes slower. */
const RECENT_SAMPLES = 16;

/**
 * The usual duration of the command at this input size, or else at the next larger size with data. Times measured in a
 * simulated cache are ignored. Null if there is no data.
 */
export function usualSeconds(
  { command, inputSize }: Pick<RunSpec, 'command' | 'inputSize'>,
  runTimes: readonly Pick<RunTimes, 'command' | 'inputSize' | 'times'>[],
  profiles: readonly Pick<Profile, 'command' | 'inputSize' | 'profiler' | 'points'>[],
): number | null {
  const watched = runTimes
    .filter((series) => series.command === command && series.times.length >= MIN_SAMPLES)
    .map(({ inputSize: size, times }) => {
      const seconds = median(times.slice(-RECENT_SAMPLES).map((time) => time.seconds));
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
