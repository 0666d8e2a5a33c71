/**
 * Weighs candidate slowdown curves by how well they explain measured times. The noise of the times is inferred with
 * them, because work may vary by far more than the cache changes it. Pure.
 */
import { mean, sum, sumOf } from '../protocols/schema/statistics.ts';
import { type CacheGeometry, type MeasuredCurve, seesCache } from './types.ts';

/** The possible standard deviations of a log time, from 0.5 to 256 %. All are equally likely at first. */
const NOISES = Array.from({ length: 19 }, (_, step) => 0.005 * 2 ** (step / 2));
/** The relative error of a width's mean that does not average out over many times. */
export const BIAS = 0.003;
/** Noisier times could not show a change of a few per cent. */
const MAX_STEADY_NOISE = 0.05;

interface Width {
  readonly ways: number;
  readonly count: number;
  readonly meanLog: number;
  /** The sum of the squared distances from `meanLog`. */
  readonly scatter: number;
}

/** The times of one machine and input size. Their time with the whole cache is a free parameter. */
export type Timings = readonly Width[];

/** Whether a curve was timed with enforced ways, on a cache with this way size. */
export const isTimedOn = ({ profiler, wayBytes }: MeasuredCurve, geometry: CacheGeometry): boolean =>
  (profiler === 'run' || profiler === 'resctrl') && wayBytes === geometry.wayBytes;

export const timingsOf = ({ points }: Pick<MeasuredCurve, 'points'>): Timings =>
  points.flatMap(({ ways, seconds }) => {
    const logs = seconds.filter((value) => value > 0).map(Math.log);
    const meanLog = mean(logs);
    const scatter = sumOf(logs, (each) => (each - meanLog) ** 2);
    return logs.length === 0 ? [] : [{ ways, count: logs.length, meanLog, scatter }];
  });

export const countOf = (timings: Timings): number => sumOf(timings, ({ count }) => count);

/** The standard deviation of the log times within a width. NaN unless some width has two. */
const noiseOf = (timings: Timings): number =>
  Math.sqrt(sumOf(timings, ({ scatter }) => scatter) / (countOf(timings) - timings.length));

export const isSteady = (timings: Timings): boolean => noiseOf(timings) <= MAX_STEADY_NOISE;

/**
 * Returns the largest difference between the `meanLog` of two widths that noise can explain. Many pairs are compared,
 * so it is about Student's t for three standard deviations. NaN unless some width has two times.
 */
export function marginOf(timings: Timings, one: Width, other: Width): number {
  const deviations = 3 + 12 / (countOf(timings) - timings.length);
  return deviations * noiseOf(timings) * Math.sqrt(1 / one.count + 1 / other.count) + BIAS;
}

/**
 * Whether some width was clearly faster than a wider one. Less cache cannot cause that, so the work itself has changed
 * between the two, as in a warm-up. Such a change can also hide a real loss at other widths.
 */
export const isConfounded = (timings: Timings): boolean =>
  timings.some((narrow) =>
    timings.some(
      (wide) => wide.ways > narrow.ways && wide.meanLog - narrow.meanLog > marginOf(timings, narrow, wide),
    ),
  );

/**
 * Whether a curve consists of runs that cannot show a slowdown. A slowdown is relative to the time with the whole
 * cache, so it needs that time and one with fewer ways. Runs also differ in their work, so their times must be steady
 * and comparable.
 */
export function isFragment(curve: MeasuredCurve, geometry: CacheGeometry): boolean {
  if (curve.origin !== 'run' || !seesCache(curve)) return false;
  if (curve.isWarm) return true;
  const timings = timingsOf(curve);
  const hasWholeCache = timings.some(
    ({ ways }) => ways * curve.wayBytes >= geometry.ways * geometry.wayBytes,
  );
  return !(hasWholeCache && timings.length > 1 && isSteady(timings) && !isConfounded(timings));
}

/** Reduces each fragment to a duration. Its widest point would otherwise count as the whole cache. */
export const withoutFragments = (known: readonly MeasuredCurve[], geometry: CacheGeometry): MeasuredCurve[] =>
  known.map((curve) => (isFragment(curve, geometry) ? { ...curve, profiler: 'wallclock' } : curve));

/** Returns the function that gives a curve's log likelihood, up to a constant. */
export function likelihoodOf(timings: Timings): (slowdownAt: (ways: number) => number) => number {
  const scatter = sumOf(timings, (each) => each.scatter);
  const freedom = countOf(timings) - timings.length;
  const cases = NOISES.map((noise) => {
    const precisions = timings.map(({ count }) => 1 / (noise ** 2 / count + BIAS ** 2));
    const total = sum(precisions);
    const within = freedom * Math.log(noise) + scatter / (2 * noise ** 2);
    return { precisions, total, base: (sumOf(precisions, Math.log) - Math.log(total)) / 2 - within };
  });
  return (slowdownAt) => {
    const residuals = timings.map(({ ways, meanLog }) => meanLog - Math.log(slowdownAt(ways)));
    const logs = cases.map(({ precisions, total, base }) => {
      const centre = residuals.reduce((all, each, at) => all + each * (precisions[at] ?? 0), 0) / total;
      return (
        base - residuals.reduce((all, each, at) => all + (each - centre) ** 2 * (precisions[at] ?? 0), 0) / 2
      );
    });
    const most = Math.max(...logs);
    return most + Math.log(sumOf(logs, (each) => Math.exp(each - most)));
  };
}

/** Turns log odds into probabilities that add up to 1. */
export function normalized(logOdds: readonly number[]): number[] {
  const most = Math.max(...logOdds);
  const odds = logOdds.map((each) => Math.exp(each - most));
  const total = sum(odds);
  return odds.map((each) => each / total);
}
