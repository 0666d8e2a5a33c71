/** Turns the network's output into a prediction that is monotonic and agrees with the measurements. Pure. */
import { expectedAbove, quantileOf, type SlowdownTail } from '../slowdown-tail.ts';
import type { Prediction, Quantile } from '../types.ts';
import type { KnownCurve } from './known-curve.ts';

const LEVELS = [0.05, 0.25, 0.5, 0.75, 0.9, 0.95];
/** A curve whose weight has decayed below this, after a change of behaviour, no longer constrains the prediction. */
const MIN_BINDING_WEIGHT = 0.5;

/**
 * Returns the expected slowdown, its quantiles and its tail probabilities for each way count.
 * @param probabilities the probability of exceeding each threshold, with one row for each of 1..ways - 1 ways
 * @param measured the curve at the requested input size, or null if that size was not measured
 * @param floor the least slowdown, which applies unless `measured` does
 */
export function postprocess(
  probabilities: Float32Array,
  thresholds: readonly number[],
  measured: KnownCurve | null,
  floor: KnownCurve | null = null,
): Pick<Prediction, 'slowdown' | 'quantiles' | 'tail'> {
  const facts = ifBinding(measured);
  const tail = toTail(probabilities, thresholds, facts, ifBinding(floor));
  const all = tail.exceeds.length;
  const within = (slowdown: number, ways: number): number => {
    if (facts === null || ways === all) return slowdown;
    const { low, high } = facts.at(ways);
    // Below the smallest measured way count, the measurements give no upper bound on the slowdown.
    const top = ways < (facts.ways[0] ?? 1) ? slowdown : Math.exp(high);
    return Math.max(1, Math.exp(low), Math.min(top, slowdown));
  };
  const curve = (read: (exceeds: readonly number[]) => number): number[] =>
    falling(tail.exceeds.map((exceeds, i) => within(read(exceeds), i + 1)));
  const quantiles = LEVELS.map((level): Quantile => {
    return { level, slowdown: curve((exceeds) => quantileOf(thresholds, exceeds, level)) };
  });
  return { slowdown: curve((exceeds) => 1 + expectedAbove(thresholds, exceeds, 1)), quantiles, tail };
}

const ifBinding = (curve: KnownCurve | null): KnownCurve | null =>
  curve?.seesCache && curve.weight >= MIN_BINDING_WEIGHT ? curve : null;

function toTail(
  probabilities: Float32Array,
  thresholds: readonly number[],
  facts: KnownCurve | null,
  floor: KnownCurve | null,
): SlowdownTail {
  const rows = probabilities.length / thresholds.length;
  const exceeds: number[][] = [];
  for (let row = 0; row < rows; row++) {
    const level = facts?.at(row + 1);
    const low = level?.low ?? floor?.middleAt(row + 1);
    const bounded = facts !== null && row + 1 >= (facts.ways[0] ?? 1);
    let least = 1;
    const line = thresholds.map((threshold, column) => {
      const log = Math.log(threshold);
      let value = probabilities[row * thresholds.length + column] ?? 0;
      if (!Number.isFinite(value)) value = 1;
      if (low !== undefined && low > log) value = 1;
      else if (level !== undefined && bounded && level.high <= log) value = 0;
      // Enforce monotonicity: the probability cannot rise with more ways or with a higher threshold.
      least = Math.min(least, value, exceeds[row - 1]?.[column] ?? 1);
      return least;
    });
    exceeds.push(line);
  }
  exceeds.push(thresholds.map(() => 0));
  return { thresholds, exceeds };
}

function falling(values: readonly number[]): number[] {
  let least = Number.POSITIVE_INFINITY;
  return values.map((value) => {
    least = Math.min(least, value);
    return least;
  });
}
