/** Widens a prediction interval to allow for the uncertain cost of a cache miss. Pure. */
import { quantileCurve } from '../choose-ways.ts';
import type { Prediction, Quantile } from '../types.ts';

/**
 * Returns the widened quantiles, whose curves stay non-increasing. The lost time is the simulated loss times the price
 * of a miss. The log errors of these two factors are independent, so their contributions to a quantile's distance from
 * the median add in quadrature.
 * @param spread the standard deviation of the log price
 * @param error the standard deviation of the slowdown that misses do not explain
 */
export function widened(
  prediction: Pick<Prediction, 'slowdown' | 'quantiles'>,
  spread: number,
  error: number,
): Quantile[] {
  const medians = quantileCurve(prediction, 0.5);
  return prediction.quantiles.map(({ level, slowdown }) => {
    const byPrice = spread * normalQuantile(level);
    const widen = (value: number, at: number): number => {
      const median = (medians[at] ?? value) - 1;
      if (value <= 1 || median <= 0) return value;
      const distance = Math.hypot(Math.log((value - 1) / median), byPrice);
      return 1 + median * Math.exp(Math.sign(byPrice) * distance);
    };
    const withError = (value: number, at: number): number =>
      at === slowdown.length - 1 ? value : Math.max(1, value + error * normalQuantile(level));
    return { level, slowdown: slowdown.map(widen).map(withError) };
  });
}

/** Approximates the normal quantile with Tukey's lambda distribution, within 0.01 for levels from 1 to 99 %. */
const normalQuantile = (level: number): number => 4.91 * (level ** 0.14 - (1 - level) ** 0.14);
