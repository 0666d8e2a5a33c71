/**
 * Derives curves for a cache that selects sets by virtual address, as cachegrind does. The data set's own curves and
 * those of benchmarks assume random page placement instead. Pure.
 */

import type { CurveSet } from '../../../../predictor/curves/types.ts';
import type { CacheGeometry } from '../../../../predictor/types.ts';
import type { CountedExecution } from '../dataset/counts-file.ts';
import { curveOf } from '../dataset/curve-of.ts';
import type { Counts } from '../dataset/measure.ts';
import { simulatedMisses } from '../simulated-misses.ts';

/**
 * Returns the executions' curves on a cache that selects sets by address.
 * @throws if the executions have no recorded stack depths for that cache's set count
 */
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
