/** Network inputs from the reuse distances that are estimated from measured curves (distances.ts). Pure. */
import { Distances } from './distances.ts';
import type { KnownCurve } from './known-curve.ts';
import type { ReferenceCurves } from './reference-curves.ts';
import { scaleSlowdown } from './scales.ts';

/**
 * Miss costs, relative to the time with the whole cache. For each cost, one network input is the reuse distance beyond
 * which misses would cost at most that much.
 */
const EDGES = [0.5, 0.2, 0.1, 0.05, 0.02, 0.01, 0.003, 0.001];
/** Powers of the input size by which reuse distances may grow. */
const POWERS = [0.5, 0.85, 1, 1.15, 2];
/**
 * The histogram bins that are network inputs, as log2 offsets from a row's way count. Distances are assumed to grow
 * linearly with the input size.
 */
const WINDOW = Array.from({ length: 12 }, (_, i) => i / 2 - 2);
/** A single bin's cost is small, so the cost is multiplied by this factor before `scaleSlowdown` is applied. */
const GAIN = 10;

/**
 * The numbers of network input columns for one curve: those shared by all rows, and those that depend on the way
 * count.
 */
const CURVE_COLUMNS = { shared: 1 + EDGES.length, byWays: POWERS.length + 2 + WINDOW.length } as const;
/** The numbers of network input columns for both measured curves that a prediction is based on. */
export const DISTANCE_COLUMNS = {
  shared: 2 * CURVE_COLUMNS.shared,
  byWays: 2 * CURVE_COLUMNS.byWays,
} as const;

interface Columns {
  readonly shared: readonly number[];
  readonly byWays: (ways: number) => readonly number[];
}

const NONE: Columns = {
  shared: new Array<number>(CURVE_COLUMNS.shared).fill(0),
  byWays: () => new Array<number>(CURVE_COLUMNS.byWays).fill(0),
};

/**
 * Returns the input columns that are derived from estimated reuse distances. Columns are 0 where data is missing.
 * @param power the exponent of the input size with which the working set grew between the two curves
 */
export function byDistances(
  { first, second, pages }: ReferenceCurves,
  size: number,
  all: number,
  power: number | undefined,
): Columns {
  const columnsOf = (curve: KnownCurve | null): Columns => {
    const distances = curve && Distances.of(curve, all);
    if (curve === null || distances === null) return NONE;
    const steps = Math.log2(size / curve.inputSize);
    const levels = [
      ...POWERS.map((each) => distances.stretched(each * steps)),
      power === undefined ? null : distances.stretched(power * steps),
      pages && curve.pages ? distances.stretched(Math.log2(pages / curve.pages)) : null,
    ];
    const binAt = (from: number): number =>
      scaleSlowdown(GAIN * (distances.beyond(from) - distances.beyond(from + 0.5)));
    return {
      shared: [1, ...EDGES.map((cost) => distances.edge(cost) - Math.log2(all))],
      byWays: (ways) => {
        const middle = Math.log2(ways) - steps;
        return levels
          .map((level) => scaleSlowdown(level?.(ways) ?? 0))
          .concat(WINDOW.map((by) => binAt(middle + by)));
      },
    };
  };
  const own = columnsOf(first);
  const other = columnsOf(second);
  return {
    shared: own.shared.concat(other.shared),
    byWays: (ways) => own.byWays(ways).concat(other.byWays(ways)),
  };
}
