import { mean } from '../protocols/schema/statistics.ts';
/**
 * Chooses the number of cache ways that a benchmark measures next, so that the benchmark need not measure every way
 * count. Pure.
 *
 * More cache never slows a program down, because an LRU cache of k ways contains everything that a cache of k - 1 ways
 * contains (Mattson et al., 1970). The true time between two measured points therefore lies between their times, which
 * bounds the error of linear interpolation. Flat parts need no further points, and a cliff is found by bisection. By
 * that bound alone, a gradual slope would have to be measured at every point. An interval therefore also counts as
 * resolved if it is collinear with its neighbours and its error bound is small.
 */

export interface SampledPoint {
  readonly ways: number;
  /** Raw samples in seconds, one per execution. */
  readonly seconds: readonly number[];
}

export interface AdaptiveOptions {
  /** True if the profiler always gives the same result, in which case no execution needs repeating. */
  readonly deterministic: boolean;
  /** The acceptable relative error of the curve. @default 0.03 */
  readonly tolerance?: number;
  /** The most program executions to spend on the whole curve. @default 48 */
  readonly maxExecutions?: number;
  /** The most program executions to spend on one point of the curve. @default 5 */
  readonly maxSamples?: number;
}

/** Two samples are too few for a reliable estimate of a point's variance. */
const MIN_SAMPLES = 3;
/**
 * An interval between collinear points counts as resolved only if its error bound is at most this many times the
 * tolerance. That product is the curve's worst-case error.
 */
const MAX_BOUND_TOLERANCES = 6;
/**
 * If an interval's upper way count is more than this many times its lower way count, the interval is split at its
 * geometric mean, because curves bend most at low way counts.
 */
const WIDE = 4;
/** The default slowdown target of a run. */
const DECISIVE_LEVEL = 1.05;

interface Point {
  readonly ways: number;
  /** The mean time, relative to the time with all ways. */
  readonly level: number;
  /** The standard error of `level`. It is 0 for a deterministic profiler. */
  readonly error: number;
  readonly samples: number;
}

interface Interval {
  readonly from: Point;
  readonly to: Point;
  /** The largest possible relative error of linear interpolation in this interval. */
  readonly bound: number;
}

/**
 * Returns the way count to measure next, from 1 to `ways`. A point is repeated if its variance is too large. Returns
 * null when the curve is resolved or the execution limit is reached.
 */
export function nextWays(
  points: readonly SampledPoint[],
  ways: number,
  options: AdaptiveOptions,
): number | null {
  const tolerance = options.tolerance ?? 0.03;
  const executions = points.reduce((sum, point) => sum + point.seconds.length, 0);
  if (executions >= (options.maxExecutions ?? 48)) return null;
  for (const end of [ways, 1]) {
    if (!points.some((point) => point.ways === end && point.seconds.length > 0)) return end;
  }
  const curve = toCurve(points, options.deterministic);
  if (!options.deterministic) {
    const uncertain = leastCertain(curve, options.maxSamples ?? 5, tolerance);
    if (uncertain !== null) return uncertain.ways;
  }
  const unknown = intervals(curve).filter((interval) => !isKnown(interval, curve, tolerance));
  // First refine the interval that crosses the default slowdown target, in case the benchmark stops early.
  const decisive = unknown.find(({ from, to }) => from.level > DECISIVE_LEVEL && to.level <= DECISIVE_LEVEL);
  const next =
    decisive ??
    unknown.reduce<Interval | null>(
      (most, interval) => (most === null || interval.bound > most.bound ? interval : most),
      null,
    );
  return next === null ? null : between(next.from.ways, next.to.ways);
}

function toCurve(points: readonly SampledPoint[], deterministic: boolean): Point[] {
  const sampled = points
    .filter((point) => point.seconds.length > 0)
    .sort((left, right) => left.ways - right.ways);
  const full = mean(sampled.at(-1)?.seconds ?? []);
  const unit = full > 0 ? full : 1;
  return sampled.map(({ ways, seconds }) => ({
    ways,
    level: mean(seconds) / unit,
    error: deterministic ? 0 : standardError(seconds) / unit,
    samples: seconds.length,
  }));
}

/**
 * Returns the point with the fewest samples among those that need another sample and are below `maxSamples`, or null.
 */
function leastCertain(curve: readonly Point[], maxSamples: number, tolerance: number): Point | null {
  const candidates = curve.filter(
    ({ samples, error, level }) =>
      samples < maxSamples && (samples < Math.min(MIN_SAMPLES, maxSamples) || error > tolerance * level),
  );
  return candidates.reduce<Point | null>(
    (worst, point) => (worst === null || point.samples < worst.samples ? point : worst),
    null,
  );
}

function intervals(curve: readonly Point[]): Interval[] {
  return curve.slice(1).flatMap((to, index) => {
    const from = curve[index] as Point;
    const gap = to.ways - from.ways;
    if (gap < 2) return [];
    // Subtract the measurement noise from the difference between the two points, so that noise does not raise the
    // bound.
    const drop = Math.max(0, Math.abs(from.level - to.level) - 2 * Math.hypot(from.error, to.error));
    return [{ from, to, bound: (drop * (1 - 1 / gap)) / Math.min(from.level, to.level) }];
  });
}

function isKnown(interval: Interval, curve: readonly Point[], tolerance: number): boolean {
  if (interval.bound <= tolerance) return true;
  if (interval.bound > MAX_BOUND_TOLERANCES * tolerance) return false;
  const bends = [bendAt(interval.from, curve), bendAt(interval.to, curve)].filter((bend) => bend !== null);
  return bends.length > 0 && Math.max(...bends) <= tolerance;
}

/** Returns a point's relative distance from the line between its neighbours, or null for the first and last points. */
function bendAt(point: Point, curve: readonly Point[]): number | null {
  const index = curve.indexOf(point);
  const left = curve[index - 1];
  const right = curve[index + 1];
  if (left === undefined || right === undefined) return null;
  const share = (point.ways - left.ways) / (right.ways - left.ways);
  return Math.abs(left.level + share * (right.level - left.level) - point.level) / point.level;
}

function between(from: number, to: number): number {
  const middle = to / from > WIDE ? Math.sqrt(from * to) : (from + to) / 2;
  return Math.min(to - 1, Math.max(from + 1, Math.round(middle)));
}

/** Returns the standard error of the mean, or Infinity for a single sample, whose variance is unknown. */
function standardError(values: readonly number[]): number {
  if (values.length < 2) return Number.POSITIVE_INFINITY;
  const centre = mean(values);
  const variance = values.reduce((sum, value) => sum + (value - centre) ** 2, 0) / (values.length - 1);
  return Math.sqrt(variance / values.length);
}
