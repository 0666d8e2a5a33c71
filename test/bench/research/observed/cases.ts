/** Pairs the real footprint samples of the data set's executions with their simulated curves. */

import { LINE_BYTES } from '../../../../predictor/cachegrind.ts';
import { DEFAULT_GEOMETRY } from '../../../../predictor/curves/sidecar.ts';
import { Simulation } from '../../../../predictor/hierarchy/simulation.ts';
import { scaledFootprint } from '../../../../predictor/observed/features.ts';
import { summarize } from '../../../../predictor/observed/summary.ts';
import type { CacheGeometry } from '../../../../predictor/types.ts';
import type { Footprint, FootprintSample } from '../../../../protocols/schema/observation.ts';
import { readSplit } from '../dataset/corpus.ts';
import type { CountedExecution } from '../dataset/counts-file.ts';
import { curveOf } from '../dataset/curve-of.ts';
import { enlarged } from '../dataset/servers.ts';
import { readSamples } from './samples-file.ts';

/** The clock rate at which simulated misses become memory traffic. */
const CYCLES_PER_SECOND = 2e9;

export interface ObservedExecution extends CountedExecution {
  readonly samples: readonly FootprintSample[];
}

/** What a node would know of a program on one cache, and the truth for each of 1..ways ways. */
export interface Case {
  readonly geometry: CacheGeometry;
  readonly footprint: Footprint;
  readonly slowdown: readonly number[];
  readonly traffic: readonly number[];
}

export async function readObserved(split: Parameters<typeof readSplit>[0]): Promise<ObservedExecution[]> {
  const rows = await readSamples();
  return (await readSplit(split)).map((execution) => {
    const { name, inputSize } = execution;
    const row = rows.find((each) => each.name === name && each.inputSize === inputSize);
    if (row === undefined)
      throw new Error(`${name} has no samples; run "npm run research -- footprints ${name}"`);
    return { ...execution, samples: row.samples };
  });
}

/** Enlarges the program by 2^`doublings`. The reference cache has the cost formula of curves.csv. */
export function caseOf(execution: ObservedExecution, geometry: CacheGeometry, doublings = 0): Case {
  const footprint = summarize(execution.samples);
  if (footprint === null) throw new Error(`${execution.name} has too few samples`);
  const counts = enlarged(execution, doublings);
  const simulation = new Simulation(counts, geometry);
  const simulated = Array.from({ length: geometry.ways }, (_, at) => simulation.withWays(at + 1));
  const points =
    geometry === DEFAULT_GEOMETRY
      ? curveOf({ program: counts, inputSize: 1 }, counts, geometry, undefined, geometry.ways).points
      : simulated;
  return {
    geometry,
    footprint: scaledFootprint(footprint, 2 ** doublings),
    slowdown: points.map(({ seconds }) => seconds / (points.at(-1)?.seconds ?? 1)),
    traffic: simulated.map(
      (each) => (LINE_BYTES * CYCLES_PER_SECOND * each.counts.llMisses) / each.counts.cycles,
    ),
  };
}
