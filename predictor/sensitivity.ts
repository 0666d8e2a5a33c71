/** Whether a function needs cache of its own. Pure. */
import {
  aimedSlowdown,
  DEFAULT_CONFIDENCE,
  DEFAULT_MAX_SLOWDOWN,
  exceedings,
  quantileCurve,
} from './choose-ways.ts';
import type { Prediction } from './types.ts';

/**
 * False only when it is as sure as asked for that one way slows it by no more than is allowed. A curve without
 * quantiles is sure of the input size that it was measured at, and of no other; what was never benchmarked may gain.
 * @param prediction from profiles that see the cache
 */
export function gainsFromCache(
  prediction: Pick<Prediction, 'mode' | 'slowdown' | 'quantiles' | 'tail' | 'calibration'>,
  options: { readonly maxSlowdown?: number; readonly confidence?: number } = {},
): boolean {
  const isSure = prediction.quantiles.length > 0 || prediction.mode === 'BENCHMARKED';
  if (prediction.mode === 'INOP' || !isSure) return true;
  const { confidence = DEFAULT_CONFIDENCE, maxSlowdown = DEFAULT_MAX_SLOWDOWN } = options;
  const aimed = aimedSlowdown(maxSlowdown, prediction);
  // Both the aim and the quantiles allow for the price of a miss: by the tail it counts once, as when ways are chosen.
  if (prediction.tail) return (exceedings(prediction, aimed)[0] ?? 1) > 1 - confidence;
  const [oneWay] = quantileCurve(prediction, confidence);
  return oneWay === undefined || oneWay > aimed;
}
