/**
 * Approximates a cache hierarchy with plain cachegrind, which has no L2 and requires a power-of-two set count. Pure.
 */
import { CYCLES_PER_SECOND, type CycleEstimate, LINE_BYTES } from '../cachegrind.ts';
import type { CacheGeometry } from '../types.ts';
import { cyclesOf } from './miss-cost.ts';
import { privateBytes } from './miss-odds.ts';

const CAPACITY_TOLERANCE = 0.03;

/**
 * Returns a single cache for cachegrind whose capacity is that of the LLC ways plus any non-inclusive L2. The set
 * count is halved and the way count raised until the capacity error is within `CAPACITY_TOLERANCE`.
 */
export function cachegrindCache(geometry: CacheGeometry): { readonly bytes: number; readonly ways: number } {
  const capacity = geometry.ways * geometry.wayBytes + privateBytes(geometry);
  for (let wayBytes = Math.max(LINE_BYTES, 2 ** Math.floor(Math.log2(geometry.wayBytes))); ; wayBytes /= 2) {
    const ways = Math.max(1, Math.round(capacity / wayBytes));
    const bytes = ways * wayBytes;
    if (wayBytes === LINE_BYTES || Math.abs(bytes / capacity - 1) <= CAPACITY_TOLERANCE)
      return { bytes, ways };
  }
}

/**
 * Converts cachegrind's counts to a time. Every LLC miss counts as scattered (not prefetched) and every other L1 miss
 * as an L2 hit, so the slowdown errs on the high side.
 */
export function priceCounts({ iRefs, l1Misses, llMisses }: CycleEstimate['counts']): CycleEstimate {
  const cycles = Math.round(
    cyclesOf({ instructions: iRefs, l1Misses, llcAccesses: 0, streamedMisses: 0, scatteredMisses: llMisses }),
  );
  return { seconds: cycles / CYCLES_PER_SECOND, counts: { cycles, iRefs, l1Misses, llMisses } };
}
