/**
 * Curves of a cache that holds memory by its address, as cachegrind's does, of the executions that the data set has
 * counted. Those of the data set itself, and of benchmarks, are to be expected where pages lie by chance. Pure.
 */
import type { CountedExecution } from '../dataset/counts-file.ts';
import { curveOf } from '../dataset/curve-of.ts';
import type { Counts } from '../dataset/measure.ts';
import type { CurveSet } from '../dataset/types.ts';
import { simulatedMisses } from '../onepass/counts.ts';
import type { CacheGeometry } from '../types.ts';

/** @throws when the sets of that cache weren't counted */
export function placedByAddress(executions: readonly CountedExecution[], geometry: CacheGeometry): CurveSet {
  const curves = executions.map((execution) =>
    curveOf(
      { program: execution, inputSize: execution.inputSize },
      execution,
      geometry,
      missesByAddress,
      geometry.ways,
    ),
  );
  return { geometry, curves };
}

function missesByAddress(counts: Counts, geometry: CacheGeometry): number {
  const misses = simulatedMisses(counts, geometry);
  if (misses === null) throw new Error(`no stacks were counted for ways of ${geometry.wayBytes} bytes`);
  return misses;
}
