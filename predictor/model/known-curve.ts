/** One measured curve, converted to the ways of the target cache. Pure. */
import { mean } from '../../protocols/schema/statistics.ts';
import { type CacheGeometry, isSimulated, type MeasuredCurve, seesCache } from '../types.ts';

/** The log slowdown at one way count. `middle` interpolates linearly, and the neighbouring points give its bounds. */
export interface Level {
  readonly middle: number;
  /** The lower bound, from the nearest measured point with at least as many ways. */
  readonly low: number;
  /** The upper bound, from the nearest measured point with at most as many ways. */
  readonly high: number;
  /** Linear extrapolations from the two nearest points on each side, clamped to `low` and `high`. */
  readonly fromLeft: number;
  readonly fromRight: number;
}

/** Below the smallest measured way count, the log slowdown may exceed the first point's log slowdown by this much. */
const UNMEASURED = 1;

/**
 * If even the smallest measured way count meets a slowdown target, the program is assumed to need this fraction of
 * that count.
 */
const UNSEEN_SHARE = 0.7;

export class KnownCurve {
  /** The input size of the measurement, raised to at least 1. */
  readonly inputSize: number;
  /** The time with all ways, or with the most measured ways if the curve ends earlier. */
  readonly fullSeconds: number;
  /** The measured way counts in ascending order. They are converted to the target cache, so they may be fractional. */
  readonly ways: readonly number[];
  /** The size of one way of the measured cache, in ways of the target cache. */
  readonly wayShare: number;
  /** The log slowdown at each of `ways`. It is non-increasing. */
  readonly levels: readonly number[];
  /** The last of `levels`. It is negative if the curve keeps falling beyond the cache's way count. */
  readonly end: number;
  /** Whether the profiler's times depend on the way count at all. */
  readonly seesCache: boolean;
  readonly isSimulated: boolean;
  readonly weight: number;
  /** The program's memory pages. Null if they were not measured. */
  readonly pages: number | null;
  readonly stalls: Float64Array | null;
  readonly #times: readonly number[];

  private constructor(
    curve: MeasuredCurve,
    points: readonly { readonly ways: number; readonly seconds: number }[],
    geometry: CacheGeometry,
  ) {
    this.inputSize = Math.max(1, curve.inputSize);
    this.seesCache = seesCache(curve);
    this.isSimulated = isSimulated(curve);
    this.weight = curve.weight ?? 1;
    this.pages = curve.pages ?? null;
    this.stalls = curve.stalls ?? null;
    this.ways = points.map((point) => point.ways);
    this.wayShare = curve.wayBytes / geometry.wayBytes;
    const seconds = fallingFit(points.map((point) => point.seconds));
    this.fullSeconds = interpolate(this.ways, seconds, geometry.ways);
    this.#times = seconds.map((value) => value / this.fullSeconds);
    this.levels = this.#times.map(Math.log);
    this.end = this.levels.at(-1) ?? 0;
  }

  /**
   * Converts a curve to the target cache, or returns null if it has no usable point. Times that do not depend on the
   * cache become a single point at the full way count.
   */
  static of(curve: MeasuredCurve, geometry: CacheGeometry): KnownCurve | null {
    if (!isPositive(curve.wayBytes) || !(curve.inputSize >= 0 && curve.inputSize <= Number.MAX_SAFE_INTEGER))
      return null;
    const byWays = new Map<number, number[]>();
    for (const { ways, seconds } of curve.points) {
      const at = seesCache(curve) ? (ways * curve.wayBytes) / geometry.wayBytes : geometry.ways;
      const usable = seconds.filter(isPositive);
      if (isPositive(at) && usable.length > 0) byWays.set(at, [...(byWays.get(at) ?? []), ...usable]);
    }
    if (byWays.size === 0) return null;
    const points = [...byWays]
      .map(([ways, samples]) => ({ ways, seconds: mean(samples) }))
      .sort((left, right) => left.ways - right.ways);
    return new KnownCurve(curve, points, geometry);
  }

  /** Returns the log slowdown and its bounds at `ways`, which may be any positive number. */
  at(ways: number): Level {
    const { levels } = this;
    const last = levels.length - 1;
    const right = this.#firstWith(ways);
    if (right > last) return flat(this.end);
    if (this.ways[right] === ways) return flat(levels[right] ?? 0);
    const low = levels[right] ?? 0;
    if (right === 0) {
      const high = low + UNMEASURED;
      return { middle: low, low, high, fromLeft: high, fromRight: this.#along(0, 1, ways, low, high) };
    }
    const high = levels[right - 1] ?? 0;
    const from = this.ways[right - 1] ?? 0;
    const share = (ways - from) / ((this.ways[right] ?? 0) - from);
    return {
      middle: high + share * (low - high),
      low,
      high,
      fromLeft: right >= 2 ? this.#along(right - 1, right - 2, ways, low, high) : high,
      fromRight: right < last ? this.#along(right, right + 1, ways, low, high) : low,
    };
  }

  /** Equals `at(ways).middle` but is faster, which matters because one prediction makes hundreds of calls. */
  middleAt(ways: number): number {
    const right = this.#firstWith(ways);
    const to = this.levels[right];
    if (to === undefined) return this.end;
    const from = this.levels[right - 1];
    if (from === undefined) return to;
    const start = this.ways[right - 1] ?? 0;
    return from + ((ways - start) / ((this.ways[right] ?? 0) - start)) * (to - from);
  }

  /** Returns the fewest ways, possibly fractional, at which the log slowdown is within `level` of the last point's. */
  waysFor(level: number): number {
    const { levels, end } = this;
    let right = 0;
    while ((levels[right] ?? end) - end > level) right += 1;
    const to = this.ways[right] ?? 1;
    const above = levels[right - 1];
    // Even the smallest measured way count stays within `level`.
    if (above === undefined) return UNSEEN_SHARE * to;
    const from = this.ways[right - 1] ?? to;
    return from * (to / from) ** ((above - end - level) / (above - (levels[right] ?? end)));
  }

  /** The index of the first point with at least `ways` ways, or the number of points if there is none. */
  #firstWith(ways: number): number {
    let low = 0;
    let high = this.ways.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.ways[middle] ?? 0) < ways) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Extrapolates the time linearly through two measured points, and clamps its logarithm. */
  #along(near: number, far: number, ways: number, low: number, high: number): number {
    const time = this.#times[near];
    const farTime = this.#times[far];
    if (time === undefined || farTime === undefined) return low;
    const slope = (time - farTime) / ((this.ways[near] ?? 0) - (this.ways[far] ?? 0));
    const level = Math.log(Math.max(1e-9, time + slope * (ways - (this.ways[near] ?? 0))));
    return Math.min(high, Math.max(low, level));
  }

  /** The fewest measured ways whose slowdown stays within `slowdown`. */
  knee(slowdown: number): number {
    const index = this.levels.findIndex((level) => level <= Math.log(slowdown));
    return this.ways[index] ?? this.ways.at(-1) ?? 1;
  }
}

const flat = (level: number): Level => ({
  middle: level,
  low: level,
  high: level,
  fromLeft: level,
  fromRight: level,
});

/** Whether a value is positive, and neither so small nor so large that quotients would be meaningless. */
const isPositive = (value: number): boolean => value >= 1e-12 && value <= 1e18;

/** Returns the non-increasing sequence that is closest to `values` (pool adjacent violators: Ayer et al., 1955). */
function fallingFit(values: readonly number[]): number[] {
  const pools: { sum: number; count: number }[] = [];
  for (const value of values) {
    pools.push({ sum: value, count: 1 });
    for (;;) {
      const [before, last] = pools.slice(-2);
      if (before === undefined || last === undefined) break;
      if (last.sum / last.count <= before.sum / before.count) break;
      pools.splice(-2, 2, { sum: before.sum + last.sum, count: before.count + last.count });
    }
  }
  return pools.flatMap(({ sum, count }) => new Array<number>(count).fill(sum / count));
}

/** Returns y at `x` by linear interpolation. Beyond the outermost points, returns the y of the nearest point. */
function interpolate(xs: readonly number[], ys: readonly number[], x: number): number {
  const right = xs.findIndex((each) => each >= x);
  if (right < 0) return ys.at(-1) ?? 0;
  const to = ys[right] ?? 0;
  const from = ys[right - 1];
  if (from === undefined) return to;
  const start = xs[right - 1] ?? 0;
  const share = (x - start) / ((xs[right] ?? 0) - start);
  // The form `from + share * (to - from)` would lose a small `to` to rounding when `from` is large.
  return (1 - share) * from + share * to;
}
