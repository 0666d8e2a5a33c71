/**
 * The reuse distances behind a curve. Pages lie by chance, so a curve is their histogram blurred as by Poisson, and the
 * more so the fewer ways there are: a small input's curve, merely stretched, is too soft for a large one. Here the blur is
 * taken out (Richardson, 1972; Lucy, 1974), the distances are stretched, and it is put in anew. Pure.
 */
import type { KnownCurve } from './known-curve.ts';
import { clamp } from './scales.ts';

/** Distances are log2 of ways. Bins begin at a quarter of a way, and each doubling has so many. */
const NEAREST = -2;
const A_DOUBLING = 4;
const MOST_BINS = 12 * A_DOUBLING;
/** Each makes the histogram sharper. */
const ROUNDS = 40;
/** A step to more ways that turns fewer of a bin's accesses into hits has nothing to do with it. */
const LEAST_SHARE = 1e-3;
/** Fewer points tell nothing that the curve doesn't. */
const FEWEST_POINTS = 8;
/** Odds are looked up for distances from 2^-6 to 2^10 ways, in so many steps for each doubling. */
const TABLE = { from: -6, steps: 16, length: 16 * 16 + 1, mostWays: 512 } as const;
/** So much of a time is not that of misses, at least. */
const LEAST_WORK = 0.05;

export class Distances {
  /** By bin: the time that is lost if all its accesses miss, relative to that with the whole cache. */
  readonly #costs: Float64Array;
  /** The same of each bin together with all further ones. */
  readonly #beyond: Float64Array;
  /** Of the first bin, in the cache that is asked about. */
  readonly #nearest: number;
  readonly #all: number;
  readonly #work: number;

  /** Null: too few of its points were measured. */
  static of(curve: KnownCurve, all: number): Distances | null {
    return curve.ways.length < FEWEST_POINTS ? null : new Distances(curve, all);
  }

  private constructor(curve: KnownCurve, all: number) {
    this.#costs = sharpened(curve);
    this.#beyond = new Float64Array(this.#costs.length + 1);
    for (let bin = this.#costs.length - 1; bin >= 0; bin--)
      this.#beyond[bin] = (this.#beyond[bin + 1] ?? 0) + (this.#costs[bin] ?? 0);
    this.#nearest = NEAREST + Math.log2(curve.wayShare);
    this.#all = all;
    this.#work = Math.max(LEAST_WORK, 1 - this.#lost(all, 0));
  }

  /** Log slowdown by ways if all distances double so many times. */
  stretched(doublings: number): (ways: number) => number {
    const full = this.#work + this.#lost(this.#all, doublings);
    return (ways) => Math.log((this.#work + this.#lost(ways, doublings)) / full);
  }

  /** What it costs if all accesses from so far on miss. */
  beyond(distance: number): number {
    const at = clamp((distance - this.#nearest) * A_DOUBLING, 0, this.#costs.length);
    const bin = Math.floor(at);
    return (this.#beyond[bin] ?? 0) - (at - bin) * (this.#costs[bin] ?? 0);
  }

  /** The distance beyond which accesses cost no more than that. */
  edge(cost: number): number {
    const bin = this.#beyond.findLastIndex((each) => each > cost);
    if (bin < 0) return this.#nearest;
    return this.#nearest + (bin + ((this.#beyond[bin] ?? 0) - cost) / (this.#costs[bin] ?? 1)) / A_DOUBLING;
  }

  #lost(ways: number, doublings: number): number {
    const odds = oddsOfMiss(ways);
    const costs = this.#costs;
    const from = placeOf(this.#nearest + doublings);
    let sum = 0;
    for (let bin = 0; bin < costs.length; bin++) {
      const at = from + bin * (TABLE.steps / A_DOUBLING);
      if (at >= 0) sum += (costs[bin] ?? 0) * (at < TABLE.length ? (odds[at] ?? 1) : 1);
    }
    return sum;
  }
}

/** From one measured number of ways to the next. */
interface Step {
  /** Relative to the time with the whole cache. */
  readonly saved: number;
  /** The first bin that it has to do with. */
  readonly from: number;
  /** From that bin on: the share of its accesses that the step turns into hits. */
  readonly shares: readonly number[];
}

function stepsOf({ ways, wayShare, levels }: KnownCurve, bins: number): Step[] {
  return ways.slice(1).map((more, step) => {
    const before = oddsOfMiss((ways[step] ?? more) / wayShare);
    const after = oddsOfMiss(more / wayShare);
    const shares: number[] = [];
    let from = 0;
    for (let bin = 0; bin < bins; bin++) {
      const at = placeOf(NEAREST + bin / A_DOUBLING);
      const share = (before[at] ?? 0) - (after[at] ?? 0);
      if (share >= LEAST_SHARE && shares.push(share) === 1) from = bin;
    }
    return {
      saved: Math.max(0, Math.exp(levels[step] ?? 0) - Math.exp(levels[step + 1] ?? 0)),
      from,
      shares,
    };
  });
}

/** Costs by bin that explain what each step saves: those of a step that saved more than they explain grow. */
function sharpened(curve: KnownCurve): Float64Array {
  const furthest = Math.log2((curve.ways.at(-1) ?? 1) / curve.wayShare);
  const bins = clamp(Math.floor((furthest - NEAREST) * A_DOUBLING) + 1, 1, MOST_BINS);
  const steps = stepsOf(curve, bins);
  const seen = new Float64Array(bins).fill(LEAST_SHARE);
  for (const step of steps) addShares(seen, step, 1);
  const costs = new Float64Array(bins).fill(1);
  const blame = new Float64Array(bins);
  for (let round = 0; round < ROUNDS; round++) {
    blame.fill(0);
    for (const step of steps) addShares(blame, step, step.saved / explainedBy(costs, step));
    for (let bin = 0; bin < bins; bin++)
      costs[bin] = TINY + ((costs[bin] ?? 0) * (blame[bin] ?? 0)) / (seen[bin] ?? 1);
  }
  return costs;
}

/** Nothing is divided by 0, and no number comes so near to it that processors take many times as long for it. */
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
/** By ways, as far as was asked; and the odds that exactly as many lines fell into a set as the last has ways. */
const tails = [MEANS.map(() => 1)];
const exactly = MEANS.map((mean) => Math.exp(-mean));

/** `poissonTail` by `placeOf` a distance. Each table follows from the one before, which the first prediction feels. */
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
