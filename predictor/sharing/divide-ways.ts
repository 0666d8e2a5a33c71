/**
 * Divides the ways of one cache among the functions that run in it, by what is believed of them. Pure.
 *
 * Who gains from cache shares most of it; who brings in much and keeps little of it is shut into a few ways, as LFOC
 * does with streams. Small classes waste room (see `roomOf`), so a class for each only pays where functions are few,
 * or where one was promised its ways. Who is shut in is found by trying: always the one without whom all together gain
 * most.
 */
import { type Appetite, appetiteOf, type Believed } from './appetite.ts';
import { bestShares, type Shares } from './best-shares.ts';
import { costsTogether } from './together.ts';

export interface Demand {
  /** Of at least one way; all of one cache. */
  readonly believed: Believed;
  /** How much slower it may be than with the whole cache. */
  readonly maxSlowdown: number;
  /** See `waitingShare`. @default 0 */
  readonly waiting?: number;
  /** Ways that it was promised: it has a class of its own, of at least so many. @default none */
  readonly promised?: number;
}

export interface DivideOptions {
  readonly ways: number;
  /** Classes of service that there are, at least 1. @default as many as are of use */
  readonly classes?: number;
  /** @default DEFAULT_PROMISE */
  readonly promise?: number;
}

/** Functions that share ways, by their place among the demands. */
export interface Share {
  readonly members: readonly number[];
  readonly ways: number;
}

export interface Divided {
  /** Each function is in one of them; together they have no more ways than there are. */
  readonly shares: readonly Share[];
  /** The sum of the slowdowns to expect, and of broken promises: less is better. */
  readonly cost: number;
}

/**
 * What it costs that a function is slower than allowed, in times its own length. More keeps more of them within it,
 * and makes others slower: this value costs almost no total throughput in `npm run bench:policy`.
 */
export const DEFAULT_PROMISE = 0.1;

/** Of rounding: less is no gain. */
const TIE = 1e-9;
/** All are tried first alone and then beside the first; after that only those that were best. */
const THOROUGH_ROUNDS = 2;
const FAVOURITES = 3;

/** @returns null: what was promised is more than there is, or needs more classes */
export function divideWays(demands: readonly Demand[], options: DivideOptions): Divided | null {
  const { ways, classes = Number.POSITIVE_INFINITY, promise = DEFAULT_PROMISE } = options;
  const appetites = demands.map(({ believed, maxSlowdown, waiting = 0 }) =>
    appetiteOf(believed, waiting, maxSlowdown, promise),
  );
  const appetite = (member: number): Appetite => appetites[member] as Appetite;
  const promised = [...demands.keys()].filter((i) => (demands[i]?.promised ?? 0) > 0);
  const alone = promised.map((i) => appetites[i]?.alone.map(from(demands[i]?.promised ?? 0)) ?? []);
  const groupsOf = (...groups: readonly (readonly number[])[]): readonly (readonly number[])[] =>
    groups.filter((members) => members.length > 0);
  const plan = (...sharing: readonly (readonly number[])[]): Shares | null => {
    const groups = groupsOf(...sharing);
    if (groups.length + promised.length > classes) return null;
    return bestShares(
      [...groups.map((members) => costsTogether(members.map(appetite), ways)), ...alone],
      ways,
    );
  };

  let open = [...demands.keys()].filter((i) => !promised.includes(i));
  let shut: readonly number[] = [];
  let best = plan(open);
  let candidates: readonly number[] = open;
  for (let round = 1; best !== null && open.length > 1; round += 1) {
    const tried = candidates.flatMap((each) => {
      const found = plan(without(open, each), [...shut, each]);
      return found === null ? [] : [{ each, found }];
    });
    tried.sort((a, b) => a.found.cost - b.found.cost);
    const [first] = tried;
    if (first === undefined || first.found.cost >= best.cost - TIE) break;
    best = first.found;
    open = without(open, first.each);
    shut = [...shut, first.each];
    const next = tried.slice(1).map(({ each }) => each);
    candidates = round < THOROUGH_ROUNDS ? next : next.slice(0, FAVOURITES);
  }
  if (best === null) return null;
  const { shares, cost } = best;
  const groups = [...groupsOf(open, shut), ...promised.map((i) => [i])];
  return { shares: groups.map((members, i) => ({ members, ways: shares[i] ?? 0 })), cost };
}

const without = (members: readonly number[], one: number): number[] => members.filter((each) => each !== one);

/** Fewer ways than promised are no choice. */
const from =
  (promised: number) =>
  (cost: number, index: number): number =>
    index + 1 < promised ? Number.POSITIVE_INFINITY : cost;
