/** Corrects an observed forecast by the times of runs and calls. The result is cached while those stay the same. */
import { corrected } from '../../../predictor/observed/correction.ts';
import { countOf, isSteady, isTimedOn, timingsOf } from '../../../predictor/timings.ts';
import type { CacheGeometry, MeasuredCurve, Prediction } from '../../../predictor/types.ts';
import type { Expected } from './call-curve.ts';
import type { Observed } from './observed-forecasts.ts';

const cached = new WeakMap<
  Observed,
  { readonly curves: readonly MeasuredCurve[]; readonly expected: Expected }
>();

/**
 * An observation covers one doubling of the input size. Times from before a change of behaviour do not count, so the
 * function then gets its ways back.
 */
function describes(
  { observation, factor }: Observed,
  { inputSize, origin, weight = 1 }: MeasuredCurve,
): boolean {
  const isSameSize =
    Math.max(inputSize, observation.inputSize) < 2 * Math.min(inputSize, observation.inputSize);
  return (
    factor === 1 && origin === 'run' && weight === 1 && (isSameSize || inputSize === observation.inputSize)
  );
}

export function withTimes(observed: Observed, all: readonly MeasuredCurve[], cache: CacheGeometry): Expected {
  const curves = all.filter((each) => isTimedOn(each, cache) && describes(observed, each));
  const last = cached.get(observed);
  if (
    last?.curves.length === curves.length &&
    curves.every(({ points }, at) => points === last.curves[at]?.points)
  )
    return last.expected;
  const { predictedCurve, observation, factor } = observed;
  const sizes = { footprintBytes: factor * observation.footprint.peakBytes, wayBytes: cache.wayBytes };
  const timed = curves.map(timingsOf);
  const correct = ({ hasTarget = false } = {}): Prediction =>
    corrected(predictedCurve, { ...sizes, hasTarget, timed });
  const times = countOf(timed.filter(({ length }) => length > 1).flat());
  let cautious: Prediction | undefined;
  const expected = {
    ...observed,
    ...(times > 0 && { times, predictedCurve: correct() }),
    ...(timed.some(isSteady) && { isSteady: true }),
    forTarget: () => (cautious ??= correct({ hasTarget: true })),
  };
  cached.set(observed, { curves, expected });
  return expected;
}
