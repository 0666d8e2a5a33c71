/** Widens a forecast by the times of runs and calls. An observed one is cached while those stay the same. */
import { cautiousCurve } from '../../../predictor/observed/cautious-curve.ts';
import { countOf, isTimedOn, timingsOf } from '../../../predictor/timings.ts';
import type { CacheGeometry, MeasuredCurve, Prediction } from '../../../predictor/types.ts';
import { widenedByTimes } from '../../../predictor/widening.ts';
import type { Expected } from './call-curve.ts';
import type { Observed } from './observed-forecasts.ts';

const cached = new WeakMap<
  Observed,
  { readonly curves: readonly MeasuredCurve[]; readonly expected: Expected }
>();

/** Times from before a change of behaviour do not count. */
const isCurrent = (curve: MeasuredCurve, cache: CacheGeometry): boolean =>
  isTimedOn(curve, cache) && curve.origin === 'run' && (curve.weight ?? 1) === 1;

/** An observation covers one doubling of the input size. */
const isNear = (size: number, other: number): boolean =>
  size === other || Math.max(size, other) < 2 * Math.min(size, other);

/** Widens a curve from measurements, which is specific to its input size. */
export function widenedAt(
  prediction: Prediction,
  all: readonly MeasuredCurve[],
  inputSize: number,
  cache: CacheGeometry,
): Prediction {
  const curves = all.filter((each) => isCurrent(each, cache) && each.inputSize === inputSize);
  return widenedByTimes(prediction, curves.map(timingsOf));
}

/** Times only raise the curve, because a warm-up can hide a loss (docs/decisions/0021). */
export function withTimes(observed: Observed, all: readonly MeasuredCurve[], cache: CacheGeometry): Expected {
  const { predictedCurve, observation, factor } = observed;
  const curves = all.filter(
    (each) => isCurrent(each, cache) && isNear(each.inputSize, observation.inputSize),
  );
  const last = cached.get(observed);
  if (
    last?.curves.length === curves.length &&
    curves.every(({ points }, at) => points === last.curves[at]?.points)
  )
    return last.expected;
  const sizes = { footprintBytes: factor * observation.footprint.peakBytes, wayBytes: cache.wayBytes };
  const timed = curves.map(timingsOf).filter(({ length }) => length > 1);
  const times = countOf(timed.flat());
  let cautious: Prediction | undefined;
  const expected = {
    ...observed,
    ...(times > 0 && { times }),
    predictedCurve: widenedByTimes(predictedCurve, timed),
    forTarget: () => (cautious ??= widenedByTimes(cautiousCurve(predictedCurve, sizes), timed)),
  };
  cached.set(observed, { curves, expected });
  return expected;
}
