/** The evaluation scenarios, and the questions (prediction requests) that each scenario generates. Pure. */
import type { CurveSet, FunctionCurve } from '../../../../predictor/curves/types.ts';
import { hash, randomFrom } from '../../../../predictor/random.ts';
import type { Budget } from './sampling.ts';

const MODES = ['benchmarked', 'assisted-1', 'assisted-middle', 'assisted-2'] as const;
const HALF_MODES = ['assisted-1-half', 'assisted-middle-half', 'assisted-x4-half'] as const;
const RAN_MODES = ['assisted-1-ran', 'assisted-middle-ran'] as const;
const HELD_MODES = ['benchmarked-held', 'assisted-1-held'] as const;
/** The largest ratio between the benchmarked and the requested size. `assisted-far` is any ratio above 8. */
const DISTANCES = { 'assisted-x2': 2, 'assisted-x4': 4, 'assisted-x8': 8, 'assisted-far': null } as const;
type DistanceMode = keyof typeof DISTANCES;

export interface Scenario {
  /**
   * Which evidence a method gets:
   * - `benchmarked`: a benchmark at the requested size
   * - `assisted-1`, `assisted-2`: benchmarks at any one or two other sizes
   * - `assisted-middle`: a benchmark at the function's median size, as a user would choose it
   * - `assisted-x2` and so on: like `assisted-1`, restricted by the ratio of the sizes
   * - suffix `-half`: also a benchmark at about half of the benchmarked size
   * - suffix `-ran`: also a run at the requested size, which gives its footprint
   * - suffix `-held`: also two runs at the benchmarked size with enforced ways, one with one way and one with all
   */
  readonly mode:
    | (typeof MODES)[number]
    | (typeof HALF_MODES)[number]
    | (typeof RAN_MODES)[number]
    | (typeof HELD_MODES)[number]
    | DistanceMode;
  /** The number of executions that the benchmark of one size may use. */
  readonly points: Budget;
}

const BUDGETS: readonly Budget[] = [2, 3, 5, 'all', 'one pass'];

export const SCENARIOS: readonly Scenario[] = MODES.flatMap((mode) =>
  BUDGETS.map((points) => ({ mode, points })),
);

export const QUICK_SCENARIOS: readonly Scenario[] = SCENARIOS.filter(
  ({ points }) => points === 3 || points === 'one pass',
);

/** Like the daemon, these scenarios use only one-pass benchmarks, which simulate all way counts in one execution. */
export const FURTHER_SCENARIOS: readonly Scenario[] = [
  ...HALF_MODES,
  ...RAN_MODES,
  ...(Object.keys(DISTANCES) as DistanceMode[]),
].map((mode) => ({ mode, points: 'one pass' }));

/** The scenarios in which the cost of a miss is unknown. */
export const MACHINE_SCENARIOS: readonly Scenario[] = (
  ['benchmarked', 'benchmarked-held', 'assisted-1', 'assisted-1-held'] as const
).map((mode) => ({ mode, points: 'one pass' }));

/** One curve to predict, and the curves that may be benchmarked as evidence for it. */
export interface Case {
  readonly asked: FunctionCurve;
  readonly known: readonly FunctionCurve[];
}

/** Returns the cases in the order of `curves`. The same seed gives the same cases. */
export function casesOf(mode: Scenario['mode'], { curves }: CurveSet, seed: number): Case[] {
  const byFunction = Map.groupBy(curves, ({ name }) => name);
  return curves.flatMap((asked) => {
    const own = byFunction.get(asked.name) ?? [];
    return knownFor(mode, asked, own, seed).map((known) => ({ asked, known }));
  });
}

/**
 * Returns the sets of curves that may serve as evidence for `asked` in this mode.
 * @param own all curves of the function
 */
function knownFor(
  mode: Scenario['mode'],
  asked: FunctionCurve,
  own: readonly FunctionCurve[],
  seed: number,
): readonly FunctionCurve[][] {
  const others = own.filter((curve) => curve !== asked);
  const middle = others.filter((curve) => curve === middleOf(own));
  switch (mode) {
    case 'benchmarked':
    case 'benchmarked-held':
      return [[asked]];
    case 'assisted-1':
    case 'assisted-1-ran':
    case 'assisted-1-held':
      return others.map((known) => [known]);
    case 'assisted-middle':
    case 'assisted-middle-ran':
      return middle.map((known) => [known]);
    case 'assisted-2':
      return pairsFor(asked, others, seed);
    case 'assisted-1-half':
      return withHalf(others, others);
    case 'assisted-middle-half':
      return withHalf(middle, others);
    case 'assisted-x4-half':
      return withHalf(
        others.filter((known) => isAtDistance('assisted-x4', asked, known)),
        others,
      );
    default:
      return others.filter((known) => isAtDistance(mode, asked, known)).map((known) => [known]);
  }
}

/** Successive sizes of a function differ by roughly a factor of two, but seldom exactly. */
const ABOUT_HALF = { least: 0.4, most: 0.625 } as const;

/**
 * Pairs each curve with the curve in `others` that has about half its input size. Drops curves without such a partner.
 */
function withHalf(curves: readonly FunctionCurve[], others: readonly FunctionCurve[]): FunctionCurve[][] {
  return curves.flatMap((curve) => {
    const shareOf = ({ inputSize }: FunctionCurve): number => inputSize / curve.inputSize;
    const [half] = others
      .filter((other) => shareOf(other) >= ABOUT_HALF.least && shareOf(other) <= ABOUT_HALF.most)
      .toSorted((left, right) => Math.abs(shareOf(left) - 0.5) - Math.abs(shareOf(right) - 0.5));
    return half === undefined ? [] : [[curve, half]];
  });
}

function isAtDistance(mode: DistanceMode, asked: FunctionCurve, known: FunctionCurve): boolean {
  const factor = Math.max(asked.inputSize / known.inputSize, known.inputSize / asked.inputSize);
  const most = DISTANCES[mode];
  return most === null ? factor > DISTANCES['assisted-x8'] : factor <= most;
}

function middleOf(curves: readonly FunctionCurve[]): FunctionCurve | undefined {
  const bySize = curves.toSorted((left, right) => left.inputSize - right.inputSize);
  return bySize[Math.floor(bySize.length / 2)];
}

/**
 * Draws two pairs of curves: one pair whose input sizes enclose the requested size, and one whose sizes are both on
 * the same side of it. If either kind does not exist, another random pair is used instead.
 */
function pairsFor(asked: FunctionCurve, others: readonly FunctionCurve[], seed: number): FunctionCurve[][] {
  const random = randomFrom(hash(seed, `${asked.name},${asked.inputSize}`));
  const pairs = others.flatMap((first, index) => others.slice(index + 1).map((second) => [first, second]));
  const isAround = (pair: readonly FunctionCurve[]): boolean =>
    pair.some(({ inputSize }) => inputSize < asked.inputSize) &&
    pair.some(({ inputSize }) => inputSize > asked.inputSize);
  const take = (from: readonly FunctionCurve[][]): FunctionCurve[] | undefined => {
    const pair = from[Math.floor(random() * from.length)];
    if (pair !== undefined) pairs.splice(pairs.indexOf(pair), 1);
    return pair;
  };
  const around = take(pairs.filter(isAround));
  const aside = take(pairs.filter((pair) => !isAround(pair)));
  return [around ?? take(pairs), aside ?? take(pairs)].filter((pair) => pair !== undefined);
}
