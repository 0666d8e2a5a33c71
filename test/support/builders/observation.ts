/** Footprint samples and observations. */
import assert from 'node:assert/strict';
import { programKey } from '../../../node/worker/observation/subject.ts';
import { summarize } from '../../../predictor/observed/summary.ts';
import type { Footprint, FootprintSample, Observation } from '../../../protocols/schema/observation.ts';

export const MIB = 2 ** 20;

/** A program that sweeps over `mib` MiB again and again, at 8 MiB per ms. */
export const sampleOf = (mib: number, changes: Partial<FootprintSample> = {}): FootprintSample => ({
  readings: [1, 4, 16, 64].map((cpuMs) => ({ cpuMs, bytes: Math.round(MIB * Math.min(mib, 8 * cpuMs)) })),
  grownBytes: 0,
  freedBytes: 0,
  ...changes,
});

export const footprintOf = (mib: number, changes: Partial<Footprint> = {}): Footprint => ({
  ...(summarize(new Array(8).fill(sampleOf(mib))) ?? assert.fail()),
  ...changes,
});

export const observationOf = (changes: Partial<Observation> = {}): Observation => ({
  taskId: 'f',
  program: programKey('python3'),
  inputSize: 0,
  footprint: footprintOf(1),
  atMs: 1,
  ...changes,
});
