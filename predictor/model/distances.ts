/**
 * Estimates the reuse distances behind a curve. Under random page placement, a curve is the histogram of the
 * distances, blurred by a Poisson distribution, and the blur is stronger at fewer ways. Simply stretching a small
 * input's curve would therefore be too smooth for a large input. This module removes the blur (Richardson, 1972; Lucy,
 * 1974), stretches the distances, and applies the blur again. Pure.
 */
import type { KnownCurve } from './known-curve.ts';
import { clamp } from './scales.ts';

/** Distances are in log2 ways. The bins start at a quarter of a way, with four bins per doubling. */
const NEAREST = -2;
const BINS_PER_DOUBLING = 4;
const MAX_BINS = 12 * BINS_PER_DOUBLING;
/** The number of Richardson-Lucy deconvolution iterations. Each iteration sharpens the reuse distance histogram. */
const ROUNDS = 40;
/**
 * The step from one way count to the next ignores a histogram bin if the added ways turn less than this share of the
 * bin's accesses into hits.
 */
const MIN_SHARE = 1e-3;
/** Distances are estimated only from curves with at least this many points. With fewer, the estimate adds nothing. */
const MIN_POINTS = 8;
/** Miss probabilities are tabulated for distances from 2^-6 to 2^10 ways, with 16 steps per doubling. */
const TABLE = { from: -6, steps: 16, length: 16 * 16 + 1, mostWays: 512 } as const;
/** At least this fraction of the time is assumed to be work other than misses. */
const MIN_WORK = 0.05;

export class Distances {
  /** For each bin, the time lost if all its accesses miss, relative to the time with the whole cache. */
  readonly #costs: Float64Array;
  /** The suffix sums of `#costs`. */
  readonly #beyond: Float64Array;
  /** The distance of the first bin, in log2 ways of the target cache. */
  readonly #nearest: number;
  readonly #all: number;
  readonly #work: number;

  /** Estimates the reuse distances of a curve. Returns null if the curve has too few points. */
  static of(curve: KnownCurve, all: number): Distances | null {
    return curve.ways.length < MIN_POINTS ? null : new Distances(curve, all);
  }

  private constructor(curve: KnownCurve, all: number) {
    this.#costs = sharpened(curve);
    this.#beyond = new Float64Array(this.#costs.length + 1);
    for (let bin = this.#costs.length - 1; bin >= 0; bin--)
      this.#beyond[bin] = (this.#beyond[bin + 1] ?? 0) + (this.#costs[bin] ?? 0);
    this.#nearest = NEAREST + Math.log2(curve.wayShare);
    this.#all = all;
    this.#work = Math.max(MIN_WORK, 1 - this.#lost(all, 0));
  }

  /** Returns a function from a way count to the log slowdown, with all distances scaled by 2^`doublings`. */
  stretched(doublings: number): (ways: number) => number {
    const full = this.#work + this.#lost(this.#all, doublings);
    return (ways) => Math.log((this.#work + this.#lost(ways, doublings)) / full);
  }

  /** Returns the relative time lost if all accesses with at least this reuse distance miss. */
  beyond(distance: number): number {
    const at = clamp((distance - this.#nearest) * BINS_PER_DOUBLING, 0, this.#costs.length);
    const bin = Math.floor(at);
    return (this.#beyond[bin] ?? 0) - (at - bin) * (this.#costs[bin] ?? 0);
  }

  /** Returns the reuse distance beyond which misses cost at most `cost` in total. */
  edge(cost: number): number {
    const bin = this.#beyond.findLastIndex((each) => each > cost);
    if (bin < 0) return this.#nearest;
    return (
      this.#nearest + (bin + ((this.#beyond[bin] ?? 0) - cost) / (this.#costs[bin] ?? 1)) / BINS_PER_DOUBLING
    );
  }

  #lost(ways: number, doublings: number): number {
    const odds = oddsOfMiss(ways);
    const costs = this.#costs;
    const from = placeOf(this.#nearest + doublings);
    let sum = 0;
    for (let bin = 0; bin < costs.length; bin++) {
      const at = from + bin * (TABLE.steps / BINS_PER_DOUBLING);
      if (at >= 0) sum += (costs[bin] ?? 0) * (at < TABLE.length ? (odds[at] ?? 1) : 1);
    }
    return sum;
  }
}

/** The step from one measured way count to the next. */
interface Step {
  /** The time that the step saves, relative to the time with the whole cache. */
  readonly saved: number;
  /** The first bin that the step affects. */
  readonly from: number;
  /** For each bin starting at `from`, the share of its accesses that the step turns into hits. */
  readonly shares: readonly number[];
}

function stepsOf({ ways, wayShare, levels }: KnownCurve, bins: number): Step[] {
  return ways.slice(1).map((more, step) => {
    const before = oddsOfMiss((ways[step] ?? more) / wayShare);
    const after = oddsOfMiss(more / wayShare);
    const shares: number[] = [];
    let from = 0;
    for (let bin = 0; bin < bins; bin++) {
      const at = placeOf(NEAREST + bin / BINS_PER_DOUBLING);
      const share = (before[at] ?? 0) - (after[at] ?? 0);
      if (share >= MIN_SHARE && shares.push(share) === 1) from = bin;
    }
    return {
      saved: Math.max(0, Math.exp(levels[step] ?? 0) - Math.exp(levels[step + 1] ?? 0)),
      from,
      shares,
    };
  });
}

/**
 * Returns the bin costs that explain the time saved by each step between way counts. If a step saved more time than
 * the current costs predict, the next round scales up the bins that the step affects.
 */
function sharpened(curve: KnownCurve): Float64Array {
  const furthest = Math.log2((curve.ways.at(-1) ?? 1) / curve.wayShare);
  const bins = clamp(Math.floor((furthest - NEAREST) * BINS_PER_DOUBLING) + 1, 1, MAX_BINS);
  const steps = stepsOf(curve, bins);
  const seen = new Float64Array(bins).fill(MIN_SHARE);
  for (const step of steps) addShares(seen, step, 1);
  const costs = new Float64Array(bins).fill(1);
  const correction = new Float64Array(bins);
  for (let round = 0; round < ROUNDS; round++) {
    correction.fill(0);
    for (const step of steps) addShares(correction, step, step.saved / explainedBy(costs, step));
    for (let bin = 0; bin < bins; bin++)
      costs[bin] = TINY + ((costs[bin] ?? 0) * (correction[bin] ?? 0)) / (seen[bin] ?? 1);
  }
  return costs;
}

/** Prevents division by zero, and subnormal numbers, which processors handle many times more slowly. */
const TINY = 1e-30;

function explainedBy(costs: Float64Array, { from, shares }: Step): number {
  let sum = TINY;
  for (let i = 0; i < shares.length; i++) sum += (shares[i] as number) * (costs[from + i] as number);
  return sum;
}

function addShares(sums: Float64Array, { from, shares }: Step, times: number): void {
  for (let i = 0; i < shares.length; i++)
    sums[from + i] = (sums[from + i] as number) + (shares[i] as number) * times;
}

const placeOf = (distance: number): number => Math.round((distance - TABLE.from) * TABLE.steps);

const MEANS = Float64Array.from(TABLE, (_, at) => 2 ** (TABLE.from + at / TABLE.steps));
/**
 * `tails[k]` is the probability that at least k lines fall into a set, computed on demand. `exactly` is the
 * probability of exactly k lines, for the last k in `tails`.
 */
const tails = [MEANS.map(() => 1)];
const exactly = MEANS.map((mean) => Math.exp(-mean));

/**
 * Returns the miss probabilities (`poissonTail`) for a way count, indexed by `placeOf`. Each table is derived from the
 * table for one way fewer, to keep the first prediction fast.
 */
function oddsOfMiss(ways: number): Float64Array {
  const whole = Math.max(1, clamp(Math.round(ways), 1, TABLE.mostWays));
  while (tails.length <= whole) {
    const odds = new Float64Array(tails.at(-1) ?? []);
    for (let at = 0; at < odds.length; at++) {
      odds[at] = Math.max(0, (odds[at] ?? 0) - (exactly[at] ?? 0));
      exactly[at] = ((exactly[at] ?? 0) * (MEANS[at] ?? 0)) / tails.length;
    }
    tails.push(odds);
  }
  return tails[whole] as Float64Array;
}
