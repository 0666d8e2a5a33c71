/**
 * The network's input features, with one row per way count. A curve from another input size is shifted along the cache
 * size axis as if the working set grew with the input size to the power of 0, 1/2, 1 and so on. The network learns
 * which power applies from the bytes per unit of input, from a second curve, and from footprints. Only ratios of times
 * are used, because simulated seconds match no real machine. Pure.
 */

import type { CacheGeometry } from '../types.ts';
import { byDistances, DISTANCE_COLUMNS } from './by-distances.ts';
import { byHierarchy, HIERARCHY_COLUMNS } from './by-hierarchy.ts';
import { byFootprints, byOwnFootprint, FOOTPRINT_COLUMNS, OWN_FOOTPRINT_COLUMNS } from './footprints.ts';
import { DECIDING, decidingPowers, type Growth, growthBetween, levelByLaw } from './growth.ts';
import type { KnownCurve, Level } from './known-curve.ts';
import type { Matrix } from './network.ts';
import type { ReferenceCurves } from './reference-curves.ts';
import { clamp, scaleSlowdown } from './scales.ts';
import type { ModelWeights } from './weights-file.ts';

/** Increase this whenever the columns change, so that incompatible weights are refused. */
export const FEATURE_VERSION = 5;

const POWERS = [0, 0.5, 1, 1.5, 2, 3];
const LINE_POWERS = [0, 1, 2];
/**
 * Log slowdown thresholds, relative to the largest measured cache. For each threshold, the network gets the cache size
 * that keeps the slowdown below that threshold.
 */
const NEEDS = [0.02, 0.05, 0.2];
const OUTLINE = 3 * NEEDS.length + 2;

/**
 * The numbers of input columns that all rows share. The first constant covers the first measured curve. The second
 * covers the second curve and the comparison of the two curves.
 */
const SHARED_COLUMNS = 11 + OUTLINE + 1;
const SHARED_PAIR_COLUMNS = OUTLINE + POWERS.length + 5;
/**
 * The numbers of input columns that depend on the way count. The first constant covers the first measured curve. The
 * second covers the second curve and the comparison of the two curves.
 */
const WAY_COLUMNS = 3 * POWERS.length + DECIDING + 4 + 2 * LINE_POWERS.length;
const WAY_PAIR_COLUMNS = 3 * POWERS.length + DECIDING + 6;
/**
 * The column counts of earlier feature versions. Version 3 appended the footprint columns, and version 4 added reuse
 * distance columns at both ends of the row.
 */
export const FEATURE_COUNT_2 = SHARED_COLUMNS + SHARED_PAIR_COLUMNS + WAY_COLUMNS + WAY_PAIR_COLUMNS;
export const FEATURE_COUNT_3 = FEATURE_COUNT_2 + FOOTPRINT_COLUMNS;
const FEATURE_COUNT_4 = DISTANCE_COLUMNS.shared + FEATURE_COUNT_3 + DISTANCE_COLUMNS.byWays;
/**
 * The current number of input columns. Version 5 appended columns for the sharpness of both measured curves, the cache
 * hierarchy and the first curve's own memory footprint.
 */
export const FEATURE_COUNT = FEATURE_COUNT_4 + 2 + HIERARCHY_COLUMNS + OWN_FOOTPRINT_COLUMNS;
const OLDER_COUNTS: Readonly<Record<number, number>> = {
  2: FEATURE_COUNT_2,
  3: FEATURE_COUNT_3,
  4: FEATURE_COUNT_4,
};

/**
 * Converts weights of feature versions 2 to 4 to the current version. The newer columns get zero weight, so
 * predictions are unchanged and training can continue. Weights of other versions are returned as they are.
 */
export function upgraded(weights: ModelWeights): ModelWeights {
  const { featureVersion, mean, deviation, ensemble } = weights;
  if (mean.length !== OLDER_COUNTS[featureVersion]) return weights;
  const padded = (array: Float32Array, value = 0): Float32Array => {
    const aColumn = array.length / mean.length;
    const longer = new Float32Array(FEATURE_COUNT * aColumn).fill(value);
    longer.set(array, featureVersion < 4 ? DISTANCE_COLUMNS.shared * aColumn : 0);
    return longer;
  };
  return {
    ...weights,
    featureVersion: FEATURE_VERSION,
    mean: padded(mean),
    deviation: padded(deviation, 1),
    ensemble: ensemble.map(([first, ...others]) =>
      first === undefined
        ? others
        : [{ ...first, inputs: FEATURE_COUNT, weights: padded(first.weights) }, ...others],
    ),
  };
}

/** A measured curve, prepared for predicting the curve at another input size. */
interface View {
  readonly curve: KnownCurve;
  /** The requested input size divided by the curve's input size. */
  readonly ratio: number;
  readonly all: number;
  /** See `decidingPowers`. */
  readonly deciding: readonly (readonly number[])[];
}

function viewOf(curve: KnownCurve, size: number, all: number): View {
  const ratio = size / curve.inputSize;
  return { curve, ratio, all, deciding: decidingPowers(curve, ratio, all) };
}

/** Returns one row for each of 1..ways - 1 ways. The columns of a missing second curve or footprint are 0. */
export function featuresOf(
  { first, second, pages }: ReferenceCurves,
  inputSize: number,
  geometry: CacheGeometry,
): Matrix {
  const rows = geometry.ways - 1;
  const size = Math.max(1, inputSize);
  const view = viewOf(first, size, geometry.ways);
  const pair = second && pairOf(view, viewOf(second, size, geometry.ways), size);
  const sharp = byDistances({ first, second, pages }, size, geometry.ways, pair?.growth.power);
  const shared = sharp.shared.concat(
    ofQuestion(view, size, geometry),
    pair ? ofPair(pair, geometry) : zeros(SHARED_PAIR_COLUMNS),
  );
  const byFirst = byWays(view);
  const byPair = pair && byWaysOfPair(pair);
  const byPages = byFootprints({ first, pages }, size, geometry);
  const recorded = byHierarchy({ first, second, pages }, size, geometry);
  const ownFootprint = byOwnFootprint(first, size, geometry);
  const cliffs = [sharpness(first), second ? sharpness(second) : 0];
  const values = new Float32Array(rows * FEATURE_COUNT);
  for (let row = 0; row < rows; row++) {
    const start = row * FEATURE_COUNT;
    values.set(shared, start);
    values.set(byFirst(row + 1), start + shared.length);
    if (byPair) values.set(byPair(row + 1), start + shared.length + WAY_COLUMNS);
    if (byPages) values.set(byPages(row + 1), start + DISTANCE_COLUMNS.shared + FEATURE_COUNT_2);
    values.set(sharp.byWays(row + 1), start + DISTANCE_COLUMNS.shared + FEATURE_COUNT_3);
    values.set(cliffs.concat(recorded(row + 1), ownFootprint(row + 1)), start + FEATURE_COUNT_4);
  }
  return { rows, columns: FEATURE_COUNT, values, shared: shared.length };
}

const zeros = (count: number): number[] => new Array<number>(count).fill(0);

/**
 * Returns the first curve's columns that are the same in all rows. The bytes per unit of input size, and per squared
 * input size, show whether the input size is an element count or the side of a matrix.
 */
function ofQuestion({ curve, ratio }: View, size: number, geometry: CacheGeometry): number[] {
  const { ways: all, wayBytes } = geometry;
  const steps = clamp(Math.log2(ratio), -8, 8);
  const bytes = Math.log2(all * wayBytes);
  const knee = curve.knee(1.05);
  const kneeBytes = Math.log2(knee * wayBytes);
  const units = Math.log2(curve.inputSize);
  return [
    steps,
    Math.abs(steps),
    (bytes - units) / 8,
    (bytes - 2 * units) / 8,
    (bytes - Math.log2(size)) / 8,
    (kneeBytes - units) / 8,
    (kneeBytes - 2 * units) / 8,
    curve.inputSize === size ? 1 : 0,
    curve.ways.length / 16,
    scaleSlowdown(curve.levels[0] ?? 0),
    Math.log2(knee / all),
    ...outline(curve, geometry),
    steepness(curve),
  ];
}

/**
 * Returns columns that summarize a curve: the cache size needed for each of `NEEDS` (in ways, per unit of input size
 * and per squared input size), and the curve's height.
 */
function outline(curve: KnownCurve, { ways: all, wayBytes }: CacheGeometry): number[] {
  const units = Math.log2(curve.inputSize);
  const needs = NEEDS.flatMap((level) => {
    const ways = curve.waysFor(level);
    const bytes = Math.log2(ways * wayBytes);
    return [Math.log2(ways / all), (bytes - units) / 8, (bytes - 2 * units) / 8];
  });
  return [
    ...needs,
    scaleSlowdown((curve.levels[0] ?? 0) - curve.end),
    scaleSlowdown(curve.middleAt(all) - curve.end),
  ];
}

/** Returns how steeply the curve falls: 0 for a cliff, and negative for a gradual slope. */
function steepness(curve: KnownCurve): number {
  const height = (curve.levels[0] ?? 0) - curve.end;
  return Math.log2(curve.waysFor(height / 2) / curve.waysFor(height / 20));
}

/**
 * Returns how abruptly the curve flattens at its sharpest bend. The value is small under random page placement, and
 * can be large when cache sets are selected by virtual address.
 */
function sharpness({ ways, levels }: KnownCurve): number {
  const slope = (i: number): number =>
    0.002 + ((levels[i - 1] ?? 0) - (levels[i] ?? 0)) / ((ways[i] ?? 1) - (ways[i - 1] ?? 0));
  let most = 0;
  for (let i = 1; i < ways.length - 1; i++) most = Math.max(most, Math.log(slope(i) / slope(i + 1)));
  return clamp(most / 2, 0, 3);
}

/** Two reference curves. `growth` is how the working set grew between them, and `law` extrapolates that growth. */
interface Pair {
  readonly first: View;
  readonly second: View;
  readonly growth: Growth;
  readonly law: (ways: number) => number;
}

function pairOf(first: View, second: View, size: number): Pair {
  const growth = growthBetween(first.curve, second.curve, first.all);
  return { first, second, growth, law: levelByLaw(first.curve, second.curve, size) };
}

function ofPair({ first, second, growth }: Pair, geometry: CacheGeometry): number[] {
  const step = clamp(Math.log2(second.curve.inputSize / first.curve.inputSize), -6, 6);
  return [1, step, growth.power, growth.mismatch, growth.width].concat(
    mismatches(first.curve, second.curve, first.all),
    outline(second.curve, geometry),
  );
}

/** For each of `POWERS`, shifts the first curve to the second curve's input size and returns their mean difference. */
function mismatches(first: KnownCurve, second: KnownCurve, all: number): number[] {
  const step = second.inputSize / first.inputSize;
  return POWERS.map((power) => {
    const shift = step ** -power;
    const full = first.middleAt(all * shift);
    let sum = 0;
    for (let ways = 1; ways < all; ways++) {
      const expected = scaleSlowdown(first.middleAt(ways * shift) - full);
      sum += Math.abs(expected - scaleSlowdown(second.middleAt(ways)));
    }
    return sum / (all - 1);
  });
}

type ByWays = (ways: number) => readonly number[];

function byWays(view: View): ByWays {
  const { curve, all, deciding } = view;
  const knee = Math.log2(curve.knee(1.05) / all);
  const shifted = shiftedBy(POWERS, view, ({ middle, low, high }) => [middle, low, high]);
  const lines = shiftedBy(LINE_POWERS, view, ({ fromLeft, fromRight }) => [fromLeft, fromRight]);
  return (ways) => {
    const share = Math.log2(ways / all);
    const columns = [share, share - knee, ...gaps(curve, ways, all)];
    return columns.concat(shifted(ways), lines(ways), deciding[ways - 1] ?? []);
  };
}

function byWaysOfPair({ first, second, growth, law }: Pair): ByWays {
  const { power } = growth;
  const shifted = shiftedBy(POWERS, second, ({ middle, low, high }) => [middle, low, high]);
  const own = levelBy(power, first);
  const other = levelBy(power, second);
  const distance = Math.abs(Math.log(first.ratio));
  const otherDistance = Math.abs(Math.log(second.ratio));
  const share = clamp(otherDistance / (distance + otherDistance), 0, 1);
  const full = law(first.all);
  return (ways) => {
    const level = own(ways);
    const otherLevel = other(ways);
    const between = share * level + (1 - share) * otherLevel;
    const levels = [level, otherLevel, between, law(ways) - full].map(scaleSlowdown);
    const deciding = first.deciding[ways - 1] ?? [];
    const otherDeciding = second.deciding[ways - 1] ?? [];
    const spare = [deciding, otherDeciding].map((powers) => (powers[1] ?? 0) - power);
    return shifted(ways).concat(otherDeciding, levels, spare);
  };
}

/** The log slowdown at the requested size, if the working set grows with this power of the size. */
function levelBy(power: number, { curve, ratio, all }: View): (ways: number) => number {
  const shift = ratio ** -power;
  const full = curve.middleAt(all * shift);
  return (ways) => curve.middleAt(ways * shift) - full;
}

/** For each power, reads values from the shifted curve and scales them for the network. */
function shiftedBy(
  powers: readonly number[],
  { curve, ratio, all }: View,
  read: (level: Level) => readonly number[],
): (ways: number) => number[] {
  const shifts = powers.map((power) => {
    const shift = ratio ** -power;
    return { shift, full: curve.middleAt(all * shift) };
  });
  return (ways) => {
    const columns: number[] = [];
    for (const { shift, full } of shifts) {
      for (const level of read(curve.at(ways * shift))) columns.push(scaleSlowdown(level - full));
    }
    return columns;
  };
}

/** Returns the distances from `ways` to the nearest measured way counts below and above, as fractions of the cache. */
function gaps({ ways: measured }: KnownCurve, ways: number, all: number): number[] {
  const right = measured.find((each) => each >= ways) ?? measured.at(-1) ?? ways;
  const left = measured.findLast((each) => each <= ways) ?? measured[0] ?? ways;
  return [Math.abs(right - ways) / all, Math.abs(ways - left) / all];
}
