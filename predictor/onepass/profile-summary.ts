/** Summarizes a program's cache needs from one execution, for display. Pure. */

import type { ProcessCensus } from '../../protocols/schema/run.ts';
import { mean } from '../../protocols/schema/statistics.ts';
import { censusOf, LINE_BYTES } from '../cachegrind.ts';
import { Simulation, totalReuse } from '../hierarchy/simulation.ts';
import type { CacheGeometry } from '../types.ts';
import { distanceOf, missesOfSize, type ProcessCounts } from './counts.ts';

/** The default slowdown target of a run. */
const ALLOWED = 1.05;
/**
 * A drop in the curve is a step if the slowdown falls by at least `MIN_STEP_HEIGHT` while the cache size grows by at
 * most the factor `MAX_STEP_RATIO`. Any other drop is a slope.
 */
const MIN_STEP_HEIGHT = 0.1;
const MAX_STEP_RATIO = 4;
/** The largest relative drop between two points that still counts as flat. */
const FLAT = 0.005;
/** The smallest cache size in the curve, which is that of an L1 cache. */
export const SMALLEST_BYTES = 32 * 1024;

export interface SizePoint {
  readonly bytes: number;
  /** The time relative to that with an unlimited cache. */
  readonly slowdown: number;
}

/** A sharp drop in the curve, where one of the program's working sets starts to fit in a cache of `toBytes`. */
export interface Step {
  readonly fromBytes: number;
  readonly toBytes: number;
  readonly before: number;
  readonly after: number;
}

export interface ProfileSummary {
  /** The input size, or null if the command was given no size. */
  readonly inputSize: number | null;
  /** The number of processes and the busiest process, or null if the program was a single process. */
  readonly processes: ProcessCensus | null;
  readonly instructions: number;
  /** All memory that the program touched, in whole cache lines. */
  readonly touchedBytes: number;
  /** The smallest cache with which the program takes at most 5 % longer than with an unlimited cache. */
  readonly workingSetBytes: number;
  /** The slowdown at each cache size, sorted by size. */
  readonly curve: readonly SizePoint[];
  readonly steps: readonly Step[];
  /** The slowdown on this machine with 1, 2, … ways, relative to the time with all ways. */
  readonly ways: readonly number[];
  /** The fewest ways with which the program takes at most 5 % longer than with all ways. */
  readonly neededWays: number;
}

const summaryOf = (counts: ProcessCounts) => ({
  command: counts.command,
  iRefs: counts.instructions,
  l1Misses: counts.codeMisses + counts.dataMisses,
  llMisses: missesOfSize(counts, Number.POSITIVE_INFINITY),
});

export function summarizeProfile(
  inputSize: number | null,
  all: readonly ProcessCounts[],
  cache: CacheGeometry,
): ProfileSummary {
  const simulation = new Simulation(totalReuse(all), cache);
  const best = simulation.withBytes(Number.POSITIVE_INFINITY).seconds;
  const touchedBytes = all.reduce((sum, { lines }) => sum + lines * LINE_BYTES, 0);
  const largest = Math.max(2 * touchedBytes, cache.ways * cache.wayBytes);
  const curve = sizesUpTo(largest).map((bytes) => ({
    bytes,
    slowdown: simulation.withBytes(bytes).seconds / best,
  }));
  const withWays = Array.from({ length: cache.ways }, (_, i) => simulation.withWays(i + 1).seconds);
  const fastest = withWays.at(-1) ?? best;
  const ways = withWays.map((each) => each / fastest);
  return {
    inputSize,
    processes: new Set(all.map(({ pid }) => pid)).size === 1 ? null : censusOf(all.map(summaryOf)),
    instructions: all.reduce((sum, { instructions }) => sum + instructions, 0),
    touchedBytes,
    workingSetBytes: curve.find(({ slowdown }) => slowdown <= ALLOWED)?.bytes ?? largest,
    curve,
    steps: stepsOf(curve),
    ways,
    neededWays: ways.findIndex((slowdown) => slowdown <= ALLOWED) + 1,
  };
}

export const byInputSize = (a: ProfileSummary, b: ProfileSummary): number =>
  (a.inputSize ?? 0) - (b.inputSize ?? 0);

/** Returns the cache sizes that the reuse distance histogram can distinguish. */
function sizesUpTo(largest: number): number[] {
  const sizes: number[] = [];
  for (let bucket = 0; (sizes.at(-1) ?? 0) < largest; bucket += 1) {
    const bytes = Math.ceil(distanceOf(bucket)) * LINE_BYTES;
    if (bytes >= SMALLEST_BYTES) sizes.push(bytes);
  }
  return sizes;
}

/** Finds the uninterrupted drops of the curve that are large enough to report. */
function stepsOf(curve: readonly SizePoint[]): Step[] {
  const steps: Step[] = [];
  let from = curve[0];
  for (const [index, point] of curve.entries()) {
    const next = curve[index + 1];
    if (from === undefined || (next !== undefined && point.slowdown - next.slowdown > FLAT * point.slowdown))
      continue;
    if (from.slowdown - point.slowdown >= MIN_STEP_HEIGHT && point.bytes <= MAX_STEP_RATIO * from.bytes)
      steps.push({
        fromBytes: from.bytes,
        toBytes: point.bytes,
        before: from.slowdown,
        after: point.slowdown,
      });
    from = next;
  }
  return steps;
}

/**
 * Returns the exponent of the input size with which a value grows, from a log-log regression. Returns null for fewer
 * than two input sizes.
 */
export function growthOf(
  points: readonly { readonly inputSize: number; readonly value: number }[],
): number | null {
  const known = points.filter(({ inputSize, value }) => inputSize > 0 && value > 0);
  const x = known.map(({ inputSize }) => Math.log(inputSize));
  const y = known.map(({ value }) => Math.log(value));
  const middle = mean(x);
  const height = mean(y);
  const spread = x.reduce((sum, each) => sum + (each - middle) ** 2, 0);
  if (!(spread > 0)) return null;
  return x.reduce((sum, each, i) => sum + (each - middle) * ((y[i] ?? 0) - height), 0) / spread;
}
