/** Bands of a slowdown whose misses cost an uncertain price. Pure. */
import { quantileCurve } from '../choose-ways.ts';
import type { Prediction, Quantile } from '../types.ts';

/**
 * What is lost is the product of what would be simulated and of the price. In log their doubts are independent terms,
 * so that the distances of a quantile from the median add up as squares. Curves still never rise.
 * @param spread standard deviation of the logarithm of the price
 * @param error standard deviation of the slowdown that misses do not explain
 */
export function widened(
  believed: Pick<Prediction, 'slowdown' | 'quantiles'>,
  spread: number,
  error: number,
): Quantile[] {
  const medians = quantileCurve(believed, 0.5);
  return believed.quantiles.map(({ level, slowdown }) => {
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

/** By Tukey's lambda distribution; within 0.01 for levels from 1 to 99 %. */
const normalQuantile = (level: number): number => 4.91 * (level ** 0.14 - (1 - level) ** 0.14);
