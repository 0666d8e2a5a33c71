/** The curve of a cache that follows from what was counted of one execution. Pure. */
import { estimate, LINE_BYTES } from '../cachegrind.ts';
import { expectedMisses, MOST_DEPTH, waysToTell } from '../onepass/counts.ts';
import type { CacheGeometry } from '../types.ts';
import type { Counts, Execution } from './measure.ts';
import type { CurvePoint, FunctionCurve } from './types.ts';

/** @param missesOf such a cache. @default to be expected where pages lie by chance, which is what benchmarks tell */
export function curveOf(
  {
    program,
    inputSize,
  }: { readonly program: Pick<Execution['program'], 'name'>; readonly inputSize: number },
  counts: Counts,
  geometry: CacheGeometry,
  missesOf: (counts: Counts, geometry: CacheGeometry) => number = expectedMisses,
  mostWays = MOST_DEPTH,
): FunctionCurve {
  const all = waysToTell(geometry.ways, mostWays).map((ways) => {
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

/** The kernel gives about as many when it runs by itself. */
export const pagesOf = ({ lines }: Pick<Counts, 'lines'>): number =>
  Math.ceil((lines * LINE_BYTES) / PAGE_BYTES);
