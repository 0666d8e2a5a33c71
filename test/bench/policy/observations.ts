/**
 * The footprint samples from which fsched knows a simulated program. A program of the data set has its real samples.
 * Any other has those of a real program that moves through memory at a similar rate, resized to its own miss curve.
 */
import { LINE_BYTES } from '../../../predictor/cachegrind.ts';
import { bytesOf, MIN_SAMPLES } from '../../../predictor/observed/summary.ts';
import { expectedMisses } from '../../../predictor/onepass/counts.ts';
import type { FootprintSample } from '../../../protocols/schema/observation.ts';
import { sumOf } from '../../../protocols/schema/statistics.ts';
import type { Prng } from '../../model/simulation/prng.ts';
import { type ObservedExecution, readObserved } from '../research/observed/cases.ts';
import { cyclesOf, LINE_RATE, type Program } from './programs.ts';

/** A busy function has about this many samples after a minute. A rare one, or one of many, has fewer. */
const MAX_SAMPLES = 12;
/** Footprints from 64 KiB to 1 GiB, which is taken as the memory of a program that never stops missing. */
const SIZES = Array.from({ length: 29 }, (_, step) => 2 ** (16 + step / 2));
/** The CPU times at which two programs' footprints are compared. */
const COMPARED_MS = [3, 48];
const SIMILAR_EXECUTIONS = 16;

/** The bytes of the cache lines that a program touches in some CPU time. */
type LineFootprint = (cpuMs: number) => number;

interface Template {
  readonly lines: LineFootprint;
  readonly samples: readonly FootprintSample[];
}

/** A footprint grows at the miss rate of a cache of its size (Xiang et al., "HOTL", ASPLOS 2013). */
function lineFootprint(missRate: Program['missRate'], memoryBytes = Number.POSITIVE_INFINITY): LineFootprint {
  const steps = SIZES.map((to, at) => {
    const from = SIZES[at - 1] ?? 0;
    return { bytes: to - from, bytesPerMs: (missRate((from + to) / 2) * LINE_RATE) / 1000 };
  });
  return (cpuMs) => {
    let leftMs = cpuMs;
    let touched = 0;
    for (const { bytes, bytesPerMs } of steps) {
      touched += Math.min(bytes, leftMs * bytesPerMs);
      leftMs = Math.max(0, leftMs - bytes / bytesPerMs);
    }
    return Math.min(memoryBytes, touched);
  };
}

function templateOf(execution: ObservedExecution): Template {
  const missRate = (bytes: number): number => {
    const misses = expectedMisses(execution, { ways: 8, wayBytes: bytes / 8 }) / execution.instructions;
    return misses / cyclesOf(misses);
  };
  return { lines: lineFootprint(missRate, execution.lines * LINE_BYTES), samples: execution.samples };
}

async function readTemplates(): Promise<Template[]> {
  const isLong = ({ readings }: FootprintSample): boolean =>
    readings.some(({ cpuMs }) => cpuMs >= Math.max(...COMPARED_MS));
  const executions = [...(await readObserved('training')), ...(await readObserved('patterns'))];
  return executions.filter(({ samples }) => samples.some(isLong)).map(templateOf);
}

let templates: Promise<Template[]> | undefined;

/** Each reading retains its template's ratio of pages to lines, and with it the real sparsity and noise. */
async function derivedSamples({ missRate }: Program, random: Prng): Promise<FootprintSample[]> {
  templates ??= readTemplates();
  const lines = lineFootprint(missRate);
  const similar = (await templates)
    .map((each) => ({
      ...each,
      distance: sumOf(COMPARED_MS, (ms) => Math.log(lines(ms) / each.lines(ms)) ** 2),
    }))
    .sort((a, b) => a.distance - b.distance);
  const template = random.pick(similar.slice(0, SIMILAR_EXECUTIONS));
  return template.samples.map((sample) => {
    let reached = 0;
    const readings = sample.readings.map(({ cpuMs, bytes }) => {
      reached = Math.max(reached, Math.round((bytes * lines(cpuMs)) / template.lines(cpuMs)));
      return { cpuMs, bytes: reached };
    });
    const resized = (bytes: number): number => Math.round((bytes * reached) / Math.max(1, bytesOf(sample)));
    return { readings, grownBytes: resized(sample.grownBytes), freedBytes: resized(sample.freedBytes) };
  });
}

/** Draws the samples that a node takes of one function in its first minute. */
export async function drawSamples(program: Program, random: Prng): Promise<FootprintSample[]> {
  const all = program.samples ?? (await derivedSamples(program, random));
  return Array.from({ length: random.between(MIN_SAMPLES, MAX_SAMPLES) }, () => random.pick(all));
}
