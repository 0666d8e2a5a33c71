/** Replays benchmarks on known curves, so that a method sees only the points that it would have measured. Pure. */
import { nextWays } from '../../../../predictor/adaptive-ways.ts';
import type { FunctionCurve } from '../../../../predictor/curves/types.ts';
import type { CacheGeometry, MeasuredCurve } from '../../../../predictor/types.ts';
import type { Sampling } from './method.ts';
import { isWithin } from './truth.ts';

/** The number of executions that one benchmark may use. */
export type Budget = number | 'all' | 'one pass';

/**
 * Acceptable relative errors of a curve. The daemon uses the first value. Any remaining executions refine the curve to
 * the smaller tolerances.
 */
const TOLERANCES = [0.03, 0.01, 0.001];

/** The product's adaptive benchmark. */
export const ADAPTIVE: Sampling = {
  exhaustive: true,
  next: (curve, { ways }) => {
    for (const tolerance of TOLERANCES) {
      const next = nextWays(curve.points, ways, { deterministic: true, tolerance });
      if (next !== null) return next;
    }
    return null;
  },
};

/** The sampling strategy of methods that need no benchmark. */
export const NONE: Sampling = { exhaustive: false, next: () => null };

/** Measures the time with the full cache, and then bisects for the fewest ways that stay within 5 % of that time. */
export const BISECTION: Sampling = {
  exhaustive: false,
  next: ({ points }, { ways }) => {
    const full = points.find((point) => point.ways === ways)?.seconds[0];
    if (full === undefined) return points.length === 0 ? ways : null;
    const good = points.filter(({ seconds }) => isWithin((seconds[0] ?? full) / full));
    const bad = points.filter((point) => !good.includes(point));
    const low = Math.max(0, ...bad.map((point) => point.ways));
    const high = Math.min(...good.map((point) => point.ways).filter((way) => way > low));
    return high - low > 1 ? Math.floor((low + high) / 2) : null;
  },
};

/**
 * Returns the points that a benchmark of `truth` would measure. A missing point is replaced by its nearest neighbour.
 */
export async function benchmark(
  truth: FunctionCurve,
  geometry: CacheGeometry,
  sampling: Sampling,
  budget: Budget,
): Promise<MeasuredCurve> {
  if (budget === 'one pass' && sampling.looksBeyond === true)
    return {
      ...measured(truth, geometry, [...truth.points, ...(truth.beyond ?? [])]),
      ...(truth.stalls && { stalls: truth.stalls }),
    };
  const isWhole = typeof budget === 'string';
  if (isWhole && sampling.exhaustive) return measured(truth, geometry, truth.points);
  const limit = Math.min(isWhole ? geometry.ways : budget, truth.points.length);
  const hidden = [...truth.points];
  const found: FunctionCurve['points'][number][] = [];
  while (found.length < limit) {
    const wanted = await sampling.next(measured(truth, geometry, found), geometry, limit);
    if (wanted === null) break;
    const nearest = hidden.reduce((best, point) =>
      Math.abs(point.ways - wanted) < Math.abs(best.ways - wanted) ? point : best,
    );
    hidden.splice(hidden.indexOf(nearest), 1);
    found.push(nearest);
  }
  return measured(truth, geometry, found);
}

function measured(
  { inputSize, pages }: FunctionCurve,
  { wayBytes }: CacheGeometry,
  points: FunctionCurve['points'],
): MeasuredCurve {
  return {
    inputSize,
    wayBytes,
    profiler: 'cachegrind',
    points: [...points]
      .sort((left, right) => left.ways - right.ways)
      .map(({ ways, seconds }) => ({ ways, seconds: [seconds] })),
    ...(pages !== undefined && { pages }),
  };
}
