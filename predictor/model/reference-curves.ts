/** Selects the measured curves from which a prediction is made. Pure. */
import type { CacheGeometry, MeasuredCurve } from '../types.ts';
import { pagesAt } from './footprints.ts';
import { KnownCurve } from './known-curve.ts';

/** The curves that a prediction is based on: `first` at the nearest input size, and `second` at another size. */
export interface ReferenceCurves {
  readonly first: KnownCurve;
  readonly second: KnownCurve | null;
  /** The program's pages at the requested size, estimated from its runs. Null if unknown. */
  readonly pages: number | null;
}

/**
 * Selects the best curve at the nearest input size (by ratio), and the best curve at the next nearest size. The second
 * size is preferably on the other side of the requested size, because interpolation is safer than extrapolation.
 * Returns null if there is no usable curve.
 */
export function chooseReferenceCurves(
  known: readonly MeasuredCurve[],
  inputSize: number,
  geometry: CacheGeometry,
): ReferenceCurves | null {
  const best = new Map<number, KnownCurve>();
  for (const curve of known) {
    const candidate = KnownCurve.of(curve, geometry);
    if (candidate === null) continue;
    const other = best.get(candidate.inputSize);
    if (other === undefined || merit(candidate) > merit(other)) best.set(candidate.inputSize, candidate);
  }
  const size = Math.max(1, inputSize);
  const distance = (curve: KnownCurve): number => Math.abs(Math.log(curve.inputSize / size));
  // A curve whose times depend on the cache always ranks above a duration-only curve.
  const [first, ...others] = [...best.values()].sort(
    (left, right) =>
      Number(right.seesCache) - Number(left.seesCache) ||
      distance(left) - distance(right) ||
      left.inputSize - right.inputSize,
  );
  if (first === undefined) return null;
  const cacheAware = others.filter((curve) => curve.seesCache);
  const across = cacheAware.find((curve) => (curve.inputSize - size) * (first.inputSize - size) < 0);
  return { first, second: across ?? cacheAware[0] ?? null, pages: pagesAt(known, inputSize) };
}

const merit = ({ seesCache, weight, ways }: KnownCurve): number =>
  (seesCache ? 1000 : 0) + 100 * weight + Math.min(99, ways.length);
