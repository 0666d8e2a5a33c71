/**
 * Derives curves with realistic miss costs. Streamed misses cost almost nothing, because they are prefetched. Other
 * misses are cheap if many overlap, and very expensive if each depends on the previous miss. It is unknown which case
 * applies to a function, so each function gets a random cost. Pure.
 */

import type { CurveSet } from '../../../../predictor/curves/types.ts';
import { expectedMisses } from '../../../../predictor/onepass/counts.ts';
import { hash, randomFrom } from '../../../../predictor/random.ts';
import type { CacheGeometry } from '../../../../predictor/types.ts';
import type { CountedExecution } from '../dataset/counts-file.ts';

/** Costs in instructions. For comparison, the simulator charges 10 for an L1 miss and 100 for an LLC miss. */
const L1_MISS = 5;
const STREAMED_MISS = 6;
const MIN_MISS = 40;
const MAX_MISS = 1000;

const NONE = { hits: [], first: 0 };

export function onMachine(
  executions: readonly CountedExecution[],
  geometry: CacheGeometry,
  seed: number,
): CurveSet {
  const curves = executions.map((execution) => {
    const { name, inputSize, instructions, codeMisses, dataMisses, streamed, scattered } = execution;
    const price = MIN_MISS * (MAX_MISS / MIN_MISS) ** randomFrom(hash(seed, name))();
    const points = Array.from({ length: geometry.ways }, (_, i) => {
      const cache = { ...geometry, ways: i + 1 };
      const streamedMisses = expectedMisses({ streamed, scattered: NONE }, cache);
      const others = expectedMisses({ streamed: NONE, scattered }, cache);
      const cost = L1_MISS * (codeMisses + dataMisses) + STREAMED_MISS * streamedMisses + price * others;
      return { ways: i + 1, seconds: (instructions + cost) / 1e9 };
    });
    return { name, inputSize, points };
  });
  return { geometry, curves };
}
