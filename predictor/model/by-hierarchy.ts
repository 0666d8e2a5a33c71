/**
 * Network inputs from recorded reuse distances. Unlike the points of a curve, distances resolve working sets that fit
 * in one way or in the L2. They can also be scaled to another input size while the L2 keeps its size. Pure.
 */
import { BIN_BYTES, MissOdds, privateBytes, weighted } from '../hierarchy/miss-odds.ts';
import type { CacheGeometry } from '../types.ts';
import type { KnownCurve } from './known-curve.ts';
import type { ReferenceCurves } from './reference-curves.ts';
import { clamp, scaleSlowdown } from './scales.ts';

/** Powers of the input size by which reuse distances may grow. */
const POWERS = [0.5, 0.85, 1, 1.15, 2];
/**
 * Fractions of the run time. A fraction's "edge" is the reuse distance beyond which all accesses together would cost
 * at most that fraction if they missed.
 */
const EDGES = [0.2, 0.05, 0.01];
const MIN_WORK = 0.05;
const PER_CURVE = 2 + 2 * EDGES.length + POWERS.length + 2;
export const HIERARCHY_COLUMNS = 2 + EDGES.length + 2 * PER_CURVE;

/**
 * Returns the reuse distance, in log2 bytes, for each of `EDGES`. Returns null if the curve has no recorded distances.
 */
function edgesOf({ stalls, fullSeconds }: KnownCurve): number[] | null {
  if (stalls === null) return null;
  return EDGES.map((share) => {
    let bin = stalls.length - 1;
    for (let cost = 0; bin > 0 && cost <= share * fullSeconds; bin--) cost += stalls[bin] ?? 0;
    return Math.log2(BIN_BYTES[bin] ?? 1);
  });
}

/** Returns a function from a way count to its input columns. A curve without recorded distances gives columns of 0. */
export function byHierarchy(
  { first, second, pages }: ReferenceCurves,
  size: number,
  geometry: CacheGeometry,
): (ways: number) => readonly number[] {
  const { ways: all, wayBytes } = geometry;
  const odds = MissOdds.of(geometry);
  const near = edgesOf(first);
  const far = second && edgesOf(second);
  const growth =
    near && far && second
      ? near.map((edge, i) =>
          clamp((edge - (far[i] ?? edge)) / Math.log2(first.inputSize / second.inputSize), -1, 3),
        )
      : null;
  const columnsOf = (curve: KnownCurve | null, edges: readonly number[] | null) => {
    if (!curve?.stalls || edges === null) return () => new Array<number>(PER_CURVE).fill(0);
    const { stalls, fullSeconds, inputSize } = curve;
    const steps = Math.log2(size / inputSize);
    const work = Math.max(MIN_WORK * fullSeconds, fullSeconds - weighted(stalls, odds.llc(all)));
    const stretched = (doublings: number) => {
      const time = (ways: number): number => work + weighted(stalls, odds.llc(ways), doublings);
      const full = time(all);
      return (ways: number): number => scaleSlowdown(Math.log(time(ways) / full));
    };
    const levels = [
      ...POWERS.map((power) => stretched(power * steps)),
      growth && stretched(Math.max(0, growth[1] ?? 1) * steps),
      pages && curve.pages ? stretched(Math.log2(pages / curve.pages)) : null,
    ];
    const perUnit = (edge: number, power: number): number =>
      clamp((edge - power * Math.log2(inputSize)) / 8, -3, 3);
    const shared = [1, perUnit(edges[1] ?? 0, 2), ...edges.map((edge) => perUnit(edge, 1))];
    return (ways: number): number[] => {
      const capacity = Math.log2(ways * wayBytes + privateBytes(geometry));
      return shared.concat(
        edges.map((edge) => clamp((edge + steps - capacity) / 2, -3, 3)),
        levels.map((level) => level?.(ways) ?? 0),
      );
    };
  };
  const own = columnsOf(first, near);
  const other = columnsOf(second, far);
  const shared = [
    clamp(privateBytes(geometry) / wayBytes, 0, 3),
    clamp(Math.log2((all * wayBytes) / 2 ** 21) / 4, 0, 2),
    ...(growth ?? EDGES.map(() => 0)),
  ];
  return (ways) => shared.concat(own(ways), other(ways));
}
