/** Chooses a number of cache ways from a predicted slowdown curve. Pure. */
import { expectedAbove, probabilityAbove } from './slowdown-tail.ts';
import { allocatableTarget, reserveSlowdown } from './system-reserve.ts';
import type { Prediction } from './types.ts';

/**
 * `generosity` treats a cluster with fewer free cache ways than this as if it had exactly this many. The value is from
 * the original Fsched.
 */
const SCARCE_WAYS = 20;
/** The slowdown target, relative to the time with the full cache, for a request that does not set a limit. */
export const DEFAULT_MAX_SLOWDOWN = 1.05;
/** The default confidence level of `WayChoice.atMost`. */
export const DEFAULT_CONFIDENCE = 0.9;
/**
 * The cost of exceeding the slowdown target, in units of the whole cache. It must be above 1, so that a way count that
 * is certainly too slow is never chosen. `npm run research -- trade-off` plots other values.
 */
export const DEFAULT_RISK = 2;
/** The risk that work with a target takes on a curve that is only observed. */
const TARGET_RISK = 0.07;
/** The additional cost per unit of slowdown beyond the limit, in units of the whole cache. */
const EXCESS_RISK = 1.25;

/**
 * The slope (slowdown per way, negative) at which another way stops being worthwhile. It is the original Fsched's
 * formula, `-1 / (max(free, 20) / 2)`, applied to relative time: a way must save 10 % of the function's time with 20
 * free ways, and 1 % with 200.
 */
export function generosity(freeWays: number): number {
  return -1 / (Math.max(freeWays, SCARCE_WAYS) / 2);
}

export interface ChoiceOptions {
  /** The slowdown target, which must be at least 1. @default DEFAULT_MAX_SLOWDOWN */
  readonly maxSlowdown?: number;
  /**
   * The curve's slope (slowdown per way) that justifies adding a cache way beyond those needed. See `generosity`.
   * @default no spare ways
   */
  readonly price?: number;
  /** The cost of exceeding the slowdown target, in units of the whole cache. Must be above 1. @default DEFAULT_RISK */
  readonly risk?: number;
  /** The confidence level of `atMost`, in (0, 1). @default DEFAULT_CONFIDENCE */
  readonly confidence?: number;
  /** The most cache ways to choose. Used for functions of which only the run time is known. @default no limit */
  readonly most?: number;
  /**
   * The cache ways that the node reserves for the rest of the system. `maxSlowdown`, `expected` and `atMost` are
   * relative to a cache that also includes these ways. @default 0
   */
  readonly reservedWays?: number | undefined;
  /** The curve that states the choice's risk, if the prediction is known to understate it. It changes no choice. */
  readonly doubted?: PredictedCurve | undefined;
}

export interface WayChoice {
  readonly ways: number;
  /** The number of cache ways that are predicted to be necessary to meet the slowdown target. */
  readonly needed: number;
  /** The smaller need that was predicted, if the program's own times contradict it. */
  readonly widenedFrom?: number;
  /** Expected slowdown with `ways`. */
  readonly expected: number;
  /** An upper bound on the slowdown that holds with probability `confidence`. Equals `expected` for an exact curve. */
  readonly atMost: number;
  /**
   * The probability that the slowdown with `ways` exceeds the target. It is 0 or 1 if the prediction has no estimate
   * of uncertainty.
   */
  readonly risk: number;
  /** A human-readable explanation. */
  readonly why: string;
}

type PredictedCurve = Pick<Prediction, 'slowdown' | 'quantiles'> &
  Partial<Pick<Prediction, 'tail' | 'calibration' | 'isCautious' | 'widening'>>;

/**
 * Returns the slowdown to aim for in order to stay within `maxSlowdown`. This target is stricter than the limit while
 * the cost of a cache miss is uncalibrated.
 */
export const aimedSlowdown = (
  maxSlowdown: number,
  { calibration }: Partial<Pick<Prediction, 'calibration'>>,
): number => 1 + (maxSlowdown - 1) * (calibration?.aim ?? 1);

/**
 * Chooses a way count that meets the slowdown target. For an exact curve, this is the smallest such count. For an
 * uncertain curve, it is the count that minimizes the share of the cache used plus the cost of the risk of being too
 * slow. Spare ways are then added as long as each saves at least `price`.
 * @param prediction must cover at least one way
 */
export function chooseWays(prediction: PredictedCurve, options: ChoiceOptions = {}): WayChoice {
  const maxSlowdown = options.maxSlowdown ?? DEFAULT_MAX_SLOWDOWN;
  const price = options.price ?? Number.NEGATIVE_INFINITY;
  const { slowdown } = prediction;
  const all = Math.max(1, slowdown.length);
  const reserve = reserveSlowdown(slowdown, options.reservedWays);
  const aimed = aimedSlowdown(allocatableTarget(maxSlowdown, reserve), prediction);
  const needed = prediction.isCautious
    ? safeWays(prediction, aimed)
    : leastCost(prediction, aimed, options.risk ?? DEFAULT_RISK);
  const ways = Math.min(addSpareWays(slowdown, needed, price), options.most ?? all);
  const expected = slowdown[ways - 1] ?? 1;
  const upperBound =
    quantileCurve(prediction, options.confidence ?? DEFAULT_CONFIDENCE)[ways - 1] ?? expected;
  const risk = exceedProbabilities(options.doubted ?? prediction, aimed)[ways - 1] ?? 0;
  const predicted = prediction.widening ? chooseWays(prediction.widening.original, options).needed : needed;
  const why =
    reserve > maxSlowdown
      ? `no partition stays within ${percent(maxSlowdown - 1)} of the full cache: without the ways of the system reserve, it is predicted to be ${percent(reserve - 1)} slower`
      : explain({ ways, needed, all, maxSlowdown, aimed: aimed * reserve, price, risk });
  return {
    ways,
    needed,
    ...(predicted < needed && { widenedFrom: predicted }),
    expected: expected * reserve,
    // With a rare but very large slowdown, the mean can exceed the quantile.
    atMost: Math.max(expected, upperBound) * reserve,
    risk,
    why: predicted < needed ? `${why}; ${describeWidening(predicted)}` : why,
  };
}

export const describeWidening = (fromWays: number): string =>
  `widened from ${fromWays}, because measured times contradict that prediction`;

/** Probability that the slowdown exceeds `maxSlowdown`, for 1..n ways. */
export function exceedProbabilities(prediction: PredictedCurve, maxSlowdown: number): number[] {
  const { slowdown, tail, widening } = prediction;
  if (tail == null) return slowdown.map((value) => (value <= maxSlowdown ? 0 : 1));
  return tail.exceeds.map((exceeds, at) =>
    (widening?.floor[at] ?? 1) > maxSlowdown ? 1 : probabilityAbove(tail.thresholds, exceeds, maxSlowdown),
  );
}

/**
 * Returns the `level` quantile of the slowdown for 1..n ways, interpolated linearly between the known quantiles and
 * clamped to their range. Returns the expected curve if the prediction has no quantiles.
 */
export function quantileCurve(
  { slowdown, quantiles }: Pick<Prediction, 'slowdown' | 'quantiles'>,
  level: number,
): readonly number[] {
  const above = quantiles.findIndex((each) => each.level >= level);
  const upper = quantiles[above] ?? quantiles.at(-1);
  const lower = quantiles[above - 1];
  if (upper === undefined) return slowdown;
  if (lower === undefined || above < 0) return upper.slowdown;
  const share = (level - lower.level) / (upper.level - lower.level);
  return upper.slowdown.map((high, way) => {
    const low = lower.slowdown[way] ?? high;
    return low + share * (high - low);
  });
}

/** Returns the way count with the least cost, or all ways if no smaller count is cheaper. */
function leastCost(prediction: PredictedCurve, maxSlowdown: number, risk: number): number {
  const { slowdown, tail } = prediction;
  const all = Math.max(1, slowdown.length);
  let best = { ways: all, cost: 1 };
  for (const [i, probability] of exceedProbabilities(prediction, maxSlowdown).entries()) {
    const beyond =
      tail == null
        ? Math.max(0, (slowdown[i] ?? 1) - maxSlowdown)
        : expectedAbove(tail.thresholds, tail.exceeds[i] ?? [], maxSlowdown);
    const cost = (i + 1) / all + risk * probability + EXCESS_RISK * beyond;
    if (cost < best.cost - 1e-9) best = { ways: i + 1, cost };
  }
  return best.ways;
}

function safeWays(prediction: PredictedCurve, maxSlowdown: number): number {
  // A small risk of a large slowdown is too much as well.
  const risks = exceedProbabilities(prediction, maxSlowdown).map((risk, at) =>
    (prediction.slowdown[at] ?? 1) > maxSlowdown ? 1 : risk,
  );
  return risks.findIndex((risk) => risk <= TARGET_RISK) + 1;
}

/**
 * Adds cache ways to `needed` as long as the steepest remaining segment of the curve saves at least `price` per way.
 */
function addSpareWays(slowdown: readonly number[], needed: number, price: number): number {
  for (let ways = needed; ;) {
    let steepest = { ways, slope: 0 };
    for (let more = ways + 1; more <= slowdown.length; more++) {
      const slope = ((slowdown[more - 1] ?? 1) - (slowdown[ways - 1] ?? 1)) / (more - ways);
      if (slope < steepest.slope) steepest = { ways: more, slope };
    }
    if (steepest.ways === ways || steepest.slope > price) return ways;
    ways = steepest.ways;
  }
}

function explain(choice: {
  readonly ways: number;
  readonly needed: number;
  readonly all: number;
  readonly maxSlowdown: number;
  readonly aimed: number;
  readonly price: number;
  readonly risk: number;
}): string {
  const { ways, needed, all, maxSlowdown, aimed, price, risk } = choice;
  const riskNote = risk < 0.005 ? '' : ` (${percent(risk)} risk of exceeding it)`;
  const allowed = percent(maxSlowdown - 1);
  const within = percent(aimed - 1);
  const targetNote =
    within === allowed ? '' : `, rather than ${allowed}, since misses may cost more than was simulated`;
  const least = `${needed} of ${all} ways stay within ${within} of the full cache${riskNote}${targetNote}`;
  if (ways === needed) return least;
  if (ways < needed) return `${least}, judging by run time alone: it gets an equal share, ${ways}`;
  const more = ways - needed;
  return `${least}; ${more} more ${more === 1 ? 'saves' : 'save'} at least ${percent(-price)} of its time each, and the cluster has free ways`;
}

const percent = (share: number): string => `${Number((share * 100).toPrecision(2))} %`;
