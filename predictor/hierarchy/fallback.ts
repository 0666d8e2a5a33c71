/** Approximates a hierarchy with plain cachegrind, which has no L2 and needs a power of two of sets. Pure. */
import { CYCLES_PER_SECOND, type CycleEstimate, LINE_BYTES } from '../cachegrind.ts';
import type { CacheGeometry } from '../types.ts';
import { cyclesOf } from './miss-cost.ts';
import { privateBytes } from './miss-odds.ts';

const CAPACITY_TOLERANCE = 0.03;

/** One cache with the capacity of the ways and a non-inclusive L2. Fewer sets of more ways make the size fit. */
export function cachegrindCache(geometry: CacheGeometry): { readonly bytes: number; readonly ways: number } {
  const capacity = geometry.ways * geometry.wayBytes + privateBytes(geometry);
  for (let wayBytes = Math.max(LINE_BYTES, 2 ** Math.floor(Math.log2(geometry.wayBytes))); ; wayBytes /= 2) {
    const ways = Math.max(1, Math.round(capacity / wayBytes));
    const bytes = ways * wayBytes;
    if (wayBytes === LINE_BYTES || Math.abs(bytes / capacity - 1) <= CAPACITY_TOLERANCE)
      return { bytes, ways };
  }
}

/** Takes every miss as scattered and every other access as an L2 hit, so the slowdown errs on the high side. */
export function priceCounts({ iRefs, l1Misses, llMisses }: CycleEstimate['counts']): CycleEstimate {
  const cycles = Math.round(
    cyclesOf({ instructions: iRefs, l1Misses, llcAccesses: 0, streamedMisses: 0, scatteredMisses: llMisses }),
  );
  return { seconds: cycles / CYCLES_PER_SECOND, counts: { cycles, iRefs, l1Misses, llMisses } };
}
