/** Estimates how much a function streams through memory. Pure. */
import { chooseReferenceCurves } from '../model/reference-curves.ts';
import { withoutFragments } from '../timings.ts';
import type { CacheGeometry, MeasuredCurve } from '../types.ts';

/**
 * Returns the fraction of its time that a function stalls on misses that occur even with all cache ways, but that a
 * larger cache would avoid. The slowdown curve does not show these misses, but they evict other functions' lines from
 * a shared cache. The estimate uses the nearest measured input size and assumes linear growth. The result is 0 without
 * data on larger caches.
 */
export function waitingShare(
  known: readonly MeasuredCurve[],
  inputSize: number,
  geometry: CacheGeometry,
): number {
  const first = chooseReferenceCurves(withoutFragments(known, geometry), inputSize, geometry)?.first;
  if (first === undefined || !first.seesCache) return 0;
  const ways = (geometry.ways * first.inputSize) / Math.max(1, inputSize);
  return 1 - Math.exp(first.end - first.middleAt(ways));
}
