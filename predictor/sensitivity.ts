/** Decides whether a function needs dedicated cache. Pure. */
import {
  aimedSlowdown,
  DEFAULT_CONFIDENCE,
  DEFAULT_MAX_SLOWDOWN,
  exceedProbabilities,
  quantileCurve,
} from './choose-ways.ts';
import type { Prediction } from './types.ts';

/**
 * Whether a function benefits from dedicated cache. The result is false only if a single cache way meets the slowdown
 * limit with the requested confidence. A curve without quantiles is trusted only at its measured input size. A
 * function that was never benchmarked is assumed to benefit.
 * @param prediction must come from profiles that depend on the cache
 */
export function gainsFromCache(
  prediction: Pick<Prediction, 'mode' | 'slowdown' | 'quantiles' | 'tail' | 'calibration' | 'widening'>,
  options: { readonly maxSlowdown?: number; readonly confidence?: number } = {},
): boolean {
  const isSure = prediction.quantiles.length > 0 || prediction.mode === 'BENCHMARKED';
  if (prediction.mode === 'INOP' || !isSure) return true;
  const { confidence = DEFAULT_CONFIDENCE, maxSlowdown = DEFAULT_MAX_SLOWDOWN } = options;
  const aimed = aimedSlowdown(maxSlowdown, prediction);
  // The target and the quantiles both include a margin for the uncertain cost of a miss. `tail` has no such margin, so
  // comparing `tail` with the target applies the margin only once, as `chooseWays` does.
  if (prediction.tail) return (exceedProbabilities(prediction, aimed)[0] ?? 1) > 1 - confidence;
  const [oneWay] = quantileCurve(prediction, confidence);
  return oneWay === undefined || oneWay > aimed;
}
