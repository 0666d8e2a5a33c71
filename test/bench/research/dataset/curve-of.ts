/** Derives the curve for a given cache from the counts of one execution. Pure. */
import { estimate, LINE_BYTES } from '../../../../predictor/cachegrind.ts';
import type { CurvePoint, FunctionCurve } from '../../../../predictor/curves/types.ts';
import { expectedMisses, MAX_DEPTH, simulatedWayCounts } from '../../../../predictor/onepass/counts.ts';
import type { CacheGeometry } from '../../../../predictor/types.ts';
import type { Counts, Execution } from './measure.ts';

/**
 * Returns an execution's curve on the cache `geometry`.
 * @param missesOf the miss model. The default is the expected misses under random page placement, as in benchmarks.
 */
export function curveOf(
  {
    program,
    inputSize,
  }: { readonly program: Pick<Execution['program'], 'name'>; readonly inputSize: number },
  counts: Counts,
  geometry: CacheGeometry,
  missesOf: (counts: Counts, geometry: CacheGeometry) => number = expectedMisses,
  mostWays = MAX_DEPTH,
): FunctionCurve {
  const all = simulatedWayCounts(geometry.ways, mostWays).map((ways) => {
    const llMisses = Math.round(missesOf(counts, { ...geometry, ways }));
    const l1Misses = counts.codeMisses + counts.dataMisses;
    return { ways, seconds: estimate([{ iRefs: counts.instructions, l1Misses, llMisses }]).seconds };
  });
  const isWithin = ({ ways }: CurvePoint): boolean => ways <= geometry.ways;
  const beyond = all.filter((point) => !isWithin(point));
  return {
    name: program.name,
    inputSize,
    points: all.filter(isWithin),
    ...(beyond.length > 0 && { beyond }),
    pages: pagesOf(counts),
  };
}

const PAGE_BYTES = 4096;

/** Estimates the pages that the kernel maps when the program runs without valgrind. */
export const pagesOf = ({ lines }: Pick<Counts, 'lines'>): number =>
  Math.ceil((lines * LINE_BYTES) / PAGE_BYTES);
