/** Derives the curves that recorded executions would have on the cache hierarchies of servers. Pure. */

import { LINE_BYTES } from '../../../../predictor/cachegrind.ts';
import { DEFAULT_GEOMETRY } from '../../../../predictor/curves/sidecar.ts';
import type { CurveSet } from '../../../../predictor/curves/types.ts';
import { Simulation } from '../../../../predictor/hierarchy/simulation.ts';
import { BUCKETS_PER_DOUBLING, MAX_DEPTH, simulatedWayCounts } from '../../../../predictor/onepass/counts.ts';
import { growthOf } from '../../../../predictor/onepass/profile-summary.ts';
import type { CacheGeometry } from '../../../../predictor/types.ts';
import type { Distances } from '../../../../protocols/schema/simulation.ts';
import type { CountedExecution } from './counts-file.ts';
import { pagesOf } from './curve-of.ts';

const MIB = 2 ** 20;
/** After scaling, the footprint of a program's largest input is about this many times the cache size. */
const SCALED_FOOTPRINT = 3;

export const SERVERS: readonly CacheGeometry[] = [
  { ways: 11, wayBytes: MIB, l2Bytes: MIB, inclusive: false },
  { ways: 16, wayBytes: 2 * MIB, l2Bytes: MIB / 2, inclusive: false },
  { ways: 20, wayBytes: 2.75 * MIB, l2Bytes: MIB / 4, inclusive: true },
  { ways: 15, wayBytes: 7 * MIB, l2Bytes: 2 * MIB, inclusive: false },
  { ways: 20, wayBytes: 15 * MIB, l2Bytes: 2 * MIB, inclusive: false },
  { ways: 16, wayBytes: 31.5 * MIB, l2Bytes: 2 * MIB, inclusive: false },
];

export const bytesOf = ({ ways, wayBytes }: CacheGeometry): number => ways * wayBytes;

export function onServer(executions: readonly CountedExecution[], geometry: CacheGeometry): CurveSet {
  const curves = executions.map((execution) => {
    const simulation = new Simulation(execution, geometry);
    const all = simulatedWayCounts(geometry.ways, MAX_DEPTH).map((ways) => ({
      ways,
      seconds: simulation.withWays(ways).seconds,
    }));
    return {
      name: execution.name,
      inputSize: execution.inputSize,
      points: all.slice(0, geometry.ways),
      beyond: all.slice(geometry.ways),
      pages: pagesOf(execution),
      stalls: simulation.stalls(),
    };
  });
  return { geometry, curves };
}

/**
 * Multiplies each program's reuse distances and footprints by a power of two, and its input sizes to match. Without
 * scaling, most working sets fit in one way of a large cache, which would leave nothing to predict.
 */
export function scaledTo(
  executions: readonly CountedExecution[],
  geometry: CacheGeometry,
): CountedExecution[] {
  return [...Map.groupBy(executions, ({ name }) => name).values()].flatMap((own) => {
    const doublings = doublingsToFill(own, geometry);
    const sizeFactor = 2 ** (doublings / dimensionsOf(own));
    return own.map((each) => ({
      ...enlarged(each, doublings),
      inputSize: Math.round(each.inputSize * sizeFactor),
    }));
  });
}

/** @param own the executions of one program */
export function doublingsToFill(own: readonly CountedExecution[], geometry: CacheGeometry): number {
  const footprint = Math.max(...own.map(({ lines }) => lines)) * LINE_BYTES;
  const filled = Math.max(bytesOf(DEFAULT_GEOMETRY), footprint / SCALED_FOOTPRINT);
  return Math.max(0, Math.round(Math.log2(bytesOf(geometry) / filled)));
}

/** Multiplies the reuse distances and the footprint by 2^`doublings`, which must be a whole number of buckets. */
export function enlarged(execution: CountedExecution, doublings: number): CountedExecution {
  const shifted = ({ hits, first }: Distances): Distances => ({
    hits: new Array<number>(doublings * BUCKETS_PER_DOUBLING).fill(0).concat(hits),
    first,
  });
  return {
    ...execution,
    lines: execution.lines * 2 ** doublings,
    streamed: shifted(execution.streamed),
    scattered: shifted(execution.scattered),
  };
}

/**
 * Returns 2 if the input size behaves like the side of a square (each further unit adds more memory than the last),
 * and otherwise 1.
 */
function dimensionsOf(bySize: readonly CountedExecution[]): number {
  const slopes = bySize.slice(1).map(({ inputSize, lines }, i) => ({
    inputSize,
    value: (lines - (bySize[i]?.lines ?? 0)) / (inputSize - (bySize[i]?.inputSize ?? 0)),
  }));
  return (growthOf(slopes) ?? 0) > 0.5 ? 2 : 1;
}
