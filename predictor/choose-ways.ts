/** From a predicted curve to a number of ways. Pure. */
import { expectedAbove, probabilityAbove } from './slowdown-tail.ts';
import { allocatableTarget, reserveSlowdown } from './system-reserve.ts';
import type { Prediction } from './types.ts';

/** Below so many free ways in the cluster generosity no longer shrinks (the original's constant). */
const SCARCE_WAYS = 20;
/** A run may take so much longer than with the full cache, when its request doesn't say. */
export const DEFAULT_MAX_SLOWDOWN = 1.05;
/** How sure `atMost` is. */
export const DEFAULT_CONFIDENCE = 0.9;
/**
 * What is risked against what is spent, both in shares of the cache: a run that is slower than allowed is as bad as so
 * many caches. Above 1, so that what is certain to be too slow is never taken; `npm run predictor:trade-off` plots
 * other values.
 */
export const DEFAULT_RISK = 2;
/** For each time its own length that a run is slower beyond what is allowed, in caches. */
const EXCESS_RISK = 1.25;

/**
 * The slope at which more cache stops being worth it: slowdown per way, negative.
 * The original's formula, `-1 / (max(free, 20) / 2)`, read as *relative* time per way: with 20 free ways a
 * way must save 10 % of the function's own time, with 200 free ways 1 %.
 */
export function generosity(freeWays: number): number {
  return -1 / (Math.max(freeWays, SCARCE_WAYS) / 2);
}

export interface ChoiceOptions {
  /** At least 1. @default DEFAULT_MAX_SLOWDOWN */
  readonly maxSlowdown?: number;
  /** Slowdown per way, negative (see `generosity`). @default nothing beyond what is needed */
  readonly price?: number;
  /** Above 1; see `DEFAULT_RISK`. @default DEFAULT_RISK */
  readonly risk?: number;
  /** Of `atMost`, within (0, 1). @default DEFAULT_CONFIDENCE */
  readonly confidence?: number;
  /** No more are taken, whatever is needed: for functions of which only the time is known. @default any number */
  readonly most?: number;
  /** Makes `maxSlowdown`, `expected` and `atMost` relative to a cache with this many more ways. @default 0 */
  readonly reservedWays?: number | undefined;
}

export interface WayChoice {
  readonly ways: number;
  /** What it takes to stay within the allowed slowdown, as far as can be told. */
  readonly needed: number;
  /** Expected slowdown with `ways`. */
  readonly expected: number;
  /** With probability `confidence` the slowdown is at most this; `expected` where no uncertainty is known. */
  readonly atMost: number;
  /** Probability that the slowdown with `ways` is more than is aimed at; 0 or 1 where no uncertainty is known. */
  readonly risk: number;
  /** One sentence for people. */
  readonly why: string;
}

type Believed = Pick<Prediction, 'slowdown' | 'quantiles'> &
  Partial<Pick<Prediction, 'tail' | 'calibration'>>;

/** What to aim at so that the slowdown stays within `maxSlowdown`: less while nobody knows what a miss costs. */
export const aimedSlowdown = (
  maxSlowdown: number,
  { calibration }: Partial<Pick<Prediction, 'calibration'>>,
): number => 1 + (maxSlowdown - 1) * (calibration?.aim ?? 1);

/**
 * The ways that stay within the allowed slowdown: of a curve that is certain the fewest, of an uncertain one those
 * whose share of the cache and risk of being too slow are least together. Then as many more as bring, each of them, at
 * least what generosity asks for.
 * @param prediction of at least one way
 */
export function chooseWays(prediction: Believed, options: ChoiceOptions = {}): WayChoice {
  const maxSlowdown = options.maxSlowdown ?? DEFAULT_MAX_SLOWDOWN;
  const price = options.price ?? Number.NEGATIVE_INFINITY;
  const { slowdown } = prediction;
  const all = Math.max(1, slowdown.length);
  const reserve = reserveSlowdown(slowdown, options.reservedWays);
  const aimed = aimedSlowdown(allocatableTarget(maxSlowdown, reserve), prediction);
  const needed = leastCost(prediction, aimed, options.risk ?? DEFAULT_RISK);
  const ways = Math.min(stretch(slowdown, needed, price), options.most ?? all);
  const expected = slowdown[ways - 1] ?? 1;
  const sure = quantileCurve(prediction, options.confidence ?? DEFAULT_CONFIDENCE)[ways - 1] ?? expected;
  const risk = exceedings(prediction, aimed)[ways - 1] ?? 0;
  return {
    ways,
    needed,
    expected: expected * reserve,
    // Of few that are very slow the mean knows more than the quantile.
    atMost: Math.max(expected, sure) * reserve,
    risk,
    why:
      reserve > maxSlowdown
        ? `no partition stays within ${percent(maxSlowdown - 1)} of the full cache: without the ways of the system reserve, it is predicted to be ${percent(reserve - 1)} slower`
        : explain({ ways, needed, all, maxSlowdown, aimed: aimed * reserve, price, risk }),
  };
}

/** Probability that the slowdown exceeds `maxSlowdown`, for 1..n ways. */
export function exceedings({ slowdown, tail }: Believed, maxSlowdown: number): number[] {
  if (tail == null) return slowdown.map((value) => (value <= maxSlowdown ? 0 : 1));
  return tail.exceeds.map((exceeds) => probabilityAbove(tail.thresholds, exceeds, maxSlowdown));
}

/**
 * The slowdown that is not exceeded with probability `level`, for 1..n ways: between two known quantiles on a straight
 * line, beyond the outermost the outermost. The expected curve where no quantiles are known.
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

/** @returns from 1 to all; all when nothing else will do */
function leastCost(prediction: Believed, maxSlowdown: number, risk: number): number {
  const { slowdown, tail } = prediction;
  const all = Math.max(1, slowdown.length);
  let best = { ways: all, cost: 1 };
  for (const [i, probability] of exceedings(prediction, maxSlowdown).entries()) {
    const beyond =
      tail == null
        ? Math.max(0, (slowdown[i] ?? 1) - maxSlowdown)
        : expectedAbove(tail.thresholds, tail.exceeds[i] ?? [], maxSlowdown);
    const cost = (i + 1) / all + risk * probability + EXCESS_RISK * beyond;
    if (cost < best.cost - 1e-9) best = { ways: i + 1, cost };
  }
  return best.ways;
}

/** More ways as long as the steepest further stretch of the curve saves at least the price for each of them. */
function stretch(slowdown: readonly number[], needed: number, price: number): number {
  for (let ways = needed; ; ) {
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
  const sure = risk < 0.005 ? '' : ` (${percent(risk)} risk of exceeding it)`;
  const [allowed, within] = [percent(maxSlowdown - 1), percent(aimed - 1)];
  const careful =
    within === allowed ? '' : `, rather than ${allowed}, since misses may cost more than was simulated`;
  const least = `${needed} of ${all} ways stay within ${within} of the full cache${sure}${careful}`;
  if (ways === needed) return least;
  if (ways < needed) return `${least}, judging by run time alone: it gets an equal share, ${ways}`;
  const more = ways - needed;
  return `${least}; ${more} more ${more === 1 ? 'saves' : 'save'} at least ${percent(-price)} of its time each, and the cluster has free ways`;
}

const percent = (share: number): string => `${Number((share * 100).toPrecision(2))} %`;
