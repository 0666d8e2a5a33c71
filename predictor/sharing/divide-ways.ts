/**
 * Divides the ways of one cache among the functions that run in it, from their predicted curves. Pure.
 *
 * Functions that benefit from cache share most of it. Streaming functions, which insert many lines and reuse few, are
 * confined to a few ways, as in LFOC. Small partitions waste capacity, so one partition per function pays off only if
 * there are few functions or a function has guaranteed ways. A greedy search repeatedly confines the function whose
 * removal from the shared partition helps most.
 */

import { bestShares, type Shares } from './best-shares.ts';
import { costsTogether } from './sharing-cost.ts';
import { type PredictedCurve, type UtilityCurve, utilityCurveOf } from './utility-curve.ts';

export interface Demand {
  /** The predicted curve, with at least one way. All demands must be for the same cache. */
  readonly predictedCurve: PredictedCurve;
  /** The slowdown target, relative to the whole cache. */
  readonly maxSlowdown: number;
  /** See `waitingShare`. @default 0 */
  readonly waiting?: number;
  /**
   * The cache ways guaranteed to the function, which gets its own partition with at least this many ways.
   * @default no guarantee
   */
  readonly promised?: number;
}

export interface DivideOptions {
  readonly ways: number;
  /** The number of available classes of service, at least 1. @default unlimited */
  readonly classes?: number;
}

/** A group of functions that share ways. `members` are indexes into the demands. */
export interface Share {
  readonly members: readonly number[];
  readonly ways: number;
}

export interface Divided {
  /**
   * The groups of functions that share cache ways. Each function is in exactly one group, and the groups fit in the
   * cache.
   */
  readonly shares: readonly Share[];
  /** The sum of the expected slowdowns and of the costs of exceeded limits. Lower is better. */
  readonly cost: number;
}

/**
 * The cost of a function exceeding its slowdown target, in units of slowdown. A higher value keeps more functions
 * within their limits and slows down the remaining functions. This value costs almost no throughput in `npm run
 * bench -- policy`.
 */
export const DEFAULT_VIOLATION_COST = 0.1;

/** The rounding tolerance. A smaller improvement does not count. */
const TIE = 1e-9;
/**
 * The first two rounds of the greedy search try every function. Later rounds try only the best `FAVOURITES` functions
 * of the previous round.
 */
const THOROUGH_ROUNDS = 2;
const FAVOURITES = 3;

/**
 * Divides the cache among `demands`. Returns null if the functions with guaranteed ways need more ways or classes of
 * service than exist.
 */
export function divideWays(demands: readonly Demand[], options: DivideOptions): Divided | null {
  const { ways, classes = Number.POSITIVE_INFINITY } = options;
  const utilities = demands.map(({ predictedCurve, maxSlowdown, waiting = 0 }) =>
    utilityCurveOf(predictedCurve, waiting, maxSlowdown, DEFAULT_VIOLATION_COST),
  );
  const utilityOf = (member: number): UtilityCurve => utilities[member] as UtilityCurve;
  const promised = [...demands.keys()].filter((i) => (demands[i]?.promised ?? 0) > 0);
  const alone = promised.map((i) => utilities[i]?.alone.map(from(demands[i]?.promised ?? 0)) ?? []);
  const groupsOf = (...groups: readonly (readonly number[])[]): readonly (readonly number[])[] =>
    groups.filter((members) => members.length > 0);
  const plan = (...sharing: readonly (readonly number[])[]): Shares | null => {
    const groups = groupsOf(...sharing);
    if (groups.length + promised.length > classes) return null;
    return bestShares(
      [...groups.map((members) => costsTogether(members.map(utilityOf), ways)), ...alone],
      ways,
    );
  };

  let open = [...demands.keys()].filter((i) => !promised.includes(i));
  let confined: readonly number[] = [];
  let best = plan(open);
  let candidates: readonly number[] = open;
  for (let round = 1; best !== null && open.length > 1; round += 1) {
    const tried = candidates.flatMap((each) => {
      const found = plan(without(open, each), [...confined, each]);
      return found === null ? [] : [{ each, found }];
    });
    tried.sort((a, b) => a.found.cost - b.found.cost);
    const [first] = tried;
    if (first === undefined || first.found.cost >= best.cost - TIE) break;
    best = first.found;
    open = without(open, first.each);
    confined = [...confined, first.each];
    const next = tried.slice(1).map(({ each }) => each);
    candidates = round < THOROUGH_ROUNDS ? next : next.slice(0, FAVOURITES);
  }
  if (best === null) return null;
  const { shares, cost } = best;
  const groups = [...groupsOf(open, confined), ...promised.map((i) => [i])];
  return { shares: groups.map((members, i) => ({ members, ways: shares[i] ?? 0 })), cost };
}

const without = (members: readonly number[], one: number): number[] => members.filter((each) => each !== one);

/** Forbids the way counts below a function's guaranteed number of ways, by giving them an infinite cost. */
const from =
  (promised: number) =>
  (cost: number, index: number): number =>
    index + 1 < promised ? Number.POSITIVE_INFINITY : cost;
