/**
 * Models what a function gains from a shared cache, from its predicted curve alone. It favours speed over accuracy,
 * because the master evaluates it for every candidate division. Pure.
 */
import { exceedProbabilities } from '../choose-ways.ts';
import { poissonTail } from '../onepass/counts.ts';
import type { Prediction } from '../types.ts';

export type PredictedCurve = Pick<Prediction, 'slowdown' | 'quantiles' | 'tail' | 'widening'>;

export interface UtilityCurve {
  /**
   * The function's cost when its data occupies 0, 1/4, 2/4 … cache ways. The cost is the expected slowdown plus a
   * penalty for the risk of exceeding the slowdown target.
   */
  readonly costs: Float64Array;
  /** The rate at which the function inserts cache lines when its data occupies 0, 1/4, 2/4 … cache ways. */
  readonly flows: Float64Array;
  /** The function's cost with 1..all dedicated ways. */
  readonly alone: readonly number[];
}

/** The number of entries per cache way in `costs` and `flows`. */
export const STEPS = 4;
/** The minimum insertion rate, because every function inserts at least some cache lines. */
const MIN_FLOW = 1e-6;
/** Below one cache way, a slowdown curve is assumed to be this many times as steep as between one and two ways. */
const STEEPER = 2;

/**
 * Builds a function's utility curve from its predicted slowdown curve.
 * @param waiting the fraction of its time that the function stalls on memory even with the whole cache
 * @param promise the cost of exceeding `maxSlowdown`; see `DEFAULT_VIOLATION_COST`
 */
export function utilityCurveOf(
  predictedCurve: PredictedCurve,
  waiting: number,
  maxSlowdown: number,
  promise: number,
): UtilityCurve {
  const { slowdown } = predictedCurve;
  const broken = promise === 0 ? [] : exceedProbabilities(predictedCurve, maxSlowdown);
  const alone = slowdown.map((expected, i) => expected + promise * (broken[i] ?? 0));
  const costs = byCapacity(alone);
  const flows = byCapacity(slowdown);
  for (const [step, time] of flows.entries()) flows[step] = (waiting + time - 1) / time + MIN_FLOW;
  return { costs, flows, alone };
}

/**
 * Resamples a curve that is indexed by way count (1..all) so that it is indexed by the cache space that the function
 * can really use (see `effectiveCapacity`), starting at zero.
 */
function byCapacity(curve: readonly number[]): Float64Array {
  const [one = 1, two = one] = curve;
  const none =
    one + (STEEPER * (one - two) * effectiveCapacity(1)) / (effectiveCapacity(2) - effectiveCapacity(1));
  const scale = scaleOf(curve.length);
  const found = new Float64Array(scale.length);
  for (let step = 0; step < found.length; step += 1) {
    const place = scale[step] as number;
    const ways = Math.floor(place);
    const before = ways === 0 ? none : (curve[ways - 1] as number);
    const after = curve[ways] ?? before;
    found[step] = before + (after - before) * (place - ways);
  }
  return found;
}

/**
 * Returns, for each quarter way of usable cache space, the fractional way count of a partition that provides that much
 * space (see `effectiveCapacity`).
 */
function scaleOf(all: number): Float64Array {
  const known = scales[all];
  if (known !== undefined) return known;
  const found = new Float64Array(Math.ceil(effectiveCapacity(all) * STEPS) + 2);
  for (let step = 0, ways = 1; step < found.length; step += 1) {
    while (ways < all && effectiveCapacity(ways) < step / STEPS) ways += 1;
    const from = effectiveCapacity(ways - 1);
    const to = effectiveCapacity(ways);
    found[step] = Math.min(all, ways - 1 + (step / STEPS - from) / (to - from));
  }
  scales[all] = found;
  return found;
}
const scales: Float64Array[] = [];

/**
 * Returns the effective capacity of a partition, in ways. Pages map to sets at random, so some sets overflow while
 * others have space, and a function cannot use the full size of its partition. The effective capacity is the occupancy
 * at which a line finds its set full one time in four. Of the probabilities tried, 1/4 gave the best divisions. One
 * large partition wastes less capacity than many small partitions.
 */
export function effectiveCapacity(ways: number): number {
  const known = capacities[ways];
  if (known !== undefined) return known;
  let low = 0;
  let high = ways + 1;
  while (high - low > 1e-6) {
    const middle = (low + high) / 2;
    if (poissonTail(ways, middle) < FULL) low = middle;
    else high = middle;
  }
  capacities[ways] = low;
  return low;
}
const FULL = 1 / 4;
const capacities: number[] = [0];
