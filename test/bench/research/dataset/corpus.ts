/**
 * Loads the training and held-out splits of the data set, and derives their curves for the caches used in training.
 */
import { readFile } from 'node:fs/promises';
import { DEFAULT_GEOMETRY } from '../../../../predictor/curves/sidecar.ts';
import type { CurveSet } from '../../../../predictor/curves/types.ts';
import { placedByAddress } from '../eval/by-address.ts';
import { type CountedExecution, parseCounts } from './counts-file.ts';
import { curveOf } from './curve-of.ts';
import { onServer, SERVERS, scaledTo } from './servers.ts';

const FILES = {
  training: ['counts.jsonl', 'programs-training.jsonl'],
  'held-out': ['programs-held-out.jsonl'],
  patterns: ['programs-patterns.jsonl'],
} as const;

export async function readSplit(split: keyof typeof FILES): Promise<CountedExecution[]> {
  const texts = FILES[split].map((file) =>
    readFile(new URL(`../../../../predictor/data/${file}`, import.meta.url), 'utf8'),
  );
  return (await Promise.all(texts)).flatMap(parseCounts);
}

/** Derives the executions' curves with the same cache geometry and cost formula as curves.csv. */
export const onReferenceCache = (executions: readonly CountedExecution[]): CurveSet => ({
  geometry: DEFAULT_GEOMETRY,
  curves: executions.map((each) =>
    curveOf({ program: each, inputSize: each.inputSize }, each, DEFAULT_GEOMETRY),
  ),
});

/**
 * Returns the curve sets to train on. The trainer draws from every list entry equally often, so a set is repeated to
 * give it more weight.
 */
export function trainingSets(executions: readonly CountedExecution[]): CurveSet[] {
  return [
    ...new Array<CurveSet>(3).fill(onReferenceCache(executions)),
    ...new Array<CurveSet>(4).fill(placedByAddress(executions, DEFAULT_GEOMETRY)),
    ...[DEFAULT_GEOMETRY, ...SERVERS.slice(0, 2)].map((geometry) => onServer(executions, geometry)),
    ...SERVERS.map((geometry) => onServer(scaledTo(executions, geometry), geometry)),
  ];
}
