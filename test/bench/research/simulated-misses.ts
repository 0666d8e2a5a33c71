/** Reads from the one-pass tool's counts what cachegrind would report. */
import { LINE_BYTES } from '../../../predictor/cachegrind.ts';
import type { ProcessCounts } from '../../../predictor/onepass/counts.ts';
import type { CacheGeometry } from '../../../predictor/types.ts';

/**
 * Returns the misses of a cache that selects sets by address, as cachegrind does, or null if the tool did not record
 * this geometry.
 */
export function simulatedMisses(
  { stacks }: Pick<ProcessCounts, 'stacks'>,
  { ways, wayBytes }: CacheGeometry,
): number | null {
  const stack = stacks.find(({ sets, depth }) => sets * LINE_BYTES === wayBytes && depth >= ways);
  return stack === undefined ? null : stack.hits.slice(ways).reduce((sum, hits) => sum + hits, stack.misses);
}
