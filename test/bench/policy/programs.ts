/** Models programs as curves over the bytes of last-level cache that they occupy. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expectedMisses } from '../../../predictor/onepass/counts.ts';
import type { FootprintSample } from '../../../protocols/schema/observation.ts';
import { parseHardware } from '../research/eval/hardware.ts';
import { loadCounts } from '../research/eval/load.ts';
import { type ObservedExecution, readObserved } from '../research/observed/cases.ts';

export interface Program {
  readonly name: string;
  /** Cycles per instruction. */
  readonly time: (bytes: number) => number;
  /** Misses per cycle, which is the rate at which the program inserts cache lines. */
  readonly missRate: (bytes: number) => number;
  /** The real footprint samples of a program of the data set. */
  readonly samples?: readonly FootprintSample[];
}

/** A program that gains nothing from cache. It misses about as often as the heaviest programs measured on hardware. */
export const STREAMER: Program = { name: 'streamer', time: () => 1, missRate: () => 0.03 };

/** The median cost of an extra miss on the hardware curves. */
export const MISS_CYCLES = 11;
/** The minimum miss rate, because every program inserts some cache lines. */
const LEAST_RATE = 1e-6;
/** Converts misses per cycle to bytes per second: 64-byte lines at 2 GHz. */
export const LINE_RATE = 64 * 2e9;
/** The data set's programs are enlarged from a 2 MiB cache to 32 MiB. */
const SCALE = 16;

/** The cycles per instruction of a program of the data set, from its misses per instruction. */
export const cyclesOf = (misses: number): number => 0.5 + MISS_CYCLES * misses;

/**
 * Builds a program from `cycles` and `misses` per instruction, measured with 0, 1, 2, … times `stepBytes` of cache.
 * Both curves stay flat beyond the last point.
 */
export function programOf(
  name: string,
  stepBytes: number,
  cycles: readonly number[],
  misses: readonly number[],
): Program {
  const time = interpolated(cycles, stepBytes);
  const missed = interpolated(misses, stepBytes);
  return { name, time, missRate: (bytes) => Math.max(LEAST_RATE, missed(bytes) / time(bytes)) };
}

/**
 * Interpolates linearly between the points. A rise is treated as noise, because more cache never hurts in this model.
 */
function interpolated(measured: readonly number[], stepBytes: number): (bytes: number) => number {
  const values = measured.map((_, at) => Math.min(...measured.slice(0, at + 1)));
  return (bytes) => {
    const step = Math.min(bytes / stepBytes, values.length - 1);
    const from = values[Math.floor(step)] ?? 0;
    return from + ((values[Math.ceil(step)] ?? 0) - from) * (step % 1);
  };
}

/**
 * Reads PBBCache's metrics.csv, in which a way holds 2.5 MiB. Below one way, misses rise linearly until every LLC
 * access misses.
 */
export async function hardwarePrograms(path: string): Promise<Program[]> {
  return parseHardware(await readFile(path, 'utf8')).map(({ name, cycles, misses, accesses }) => {
    const [time = 1] = cycles;
    const [missed = 0] = misses;
    const [accessed = 0] = accesses;
    const extra = Math.max(0, accessed - missed);
    return programOf(
      name,
      2.5 * 2 ** 20,
      [time + MISS_CYCLES * extra, ...cycles],
      [missed + extra, ...misses],
    );
  });
}

/** The shipped functions, which are among those that the models were trained on. */
export async function shippedPrograms(): Promise<Program[]> {
  const counts = await loadCounts(join(import.meta.dirname, '../../../predictor/data/curves.csv'));
  const names = new Set(counts.map(({ name }) => name));
  return scaledPrograms((await readObserved('training')).filter(({ name }) => names.has(name)));
}

/** The programs that no model was trained on. Never tune a policy on them. */
export const heldOutPrograms = async (): Promise<Program[]> => scaledPrograms(await readObserved('held-out'));

const scaledSample = ({ readings, grownBytes, freedBytes, isPartial }: FootprintSample): FootprintSample => ({
  readings: readings.map(({ cpuMs, bytes }) => ({ cpuMs: SCALE * cpuMs, bytes: SCALE * bytes })),
  grownBytes: SCALE * grownBytes,
  freedBytes: SCALE * freedBytes,
  ...(isPartial && { isPartial }),
});

/** Returns each program at its median input size, with `SCALE` times the data at the same rates. */
function scaledPrograms(executions: readonly ObservedExecution[]): Program[] {
  const wayBytes = 2 ** 17;
  return [...Map.groupBy(executions, ({ name }) => name)].flatMap(([name, sizes]) => {
    const execution = sizes.toSorted((a, b) => a.inputSize - b.inputSize)[sizes.length >> 1];
    if (execution === undefined) return [];
    const { instructions, codeMisses, dataMisses } = execution;
    const misses = Array.from(
      { length: 33 },
      (_, ways) =>
        (ways === 0 ? codeMisses + dataMisses : expectedMisses(execution, { ways, wayBytes })) / instructions,
    );
    return {
      ...programOf(name, SCALE * wayBytes, misses.map(cyclesOf), misses),
      samples: execution.samples.map(scaledSample),
    };
  });
}
