/** Estimates how much a function streams through memory. Pure. */
import { chooseReferenceCurves } from '../model/reference-curves.ts';
import type { CacheGeometry, MeasuredCurve } from '../types.ts';

/**
 * The fraction of its time that a function stalls, even with the whole cache, on lines that a larger cache would hold.
 * Its slowdown curve does not show this, but these misses evict other functions' lines from a shared cache. The
 * estimate uses the nearest measured input size and assumes linear growth. It is 0 without data on larger caches.
 */
export function waitingShare(
  known: readonly MeasuredCurve[],
  inputSize: number,
  geometry: CacheGeometry,
): number {
  const first = chooseReferenceCurves(known, inputSize, geometry)?.first;
  if (first === undefined || !first.seesCache) return 0;
  const ways = (geometry.ways * first.inputSize) / Math.max(1, inputSize);
  return 1 - Math.exp(first.end - first.middleAt(ways));
}
