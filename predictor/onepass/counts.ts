/** The output of the valgrind tool `onepass` (onepass.c), and the misses that it implies for any cache. Pure. */

import Type from 'typebox';
import { isValid } from '../../protocols/schema/check.ts';
import { listOf, oneOf, type Value, whole } from '../../protocols/schema/fields.ts';
import { fail, type Outcome, succeed } from '../../protocols/schema/outcome.ts';
import { Distances } from '../../protocols/schema/simulation.ts';
import { sum } from '../../protocols/schema/statistics.ts';
import { LINE_BYTES } from '../cachegrind.ts';
import type { CacheGeometry } from '../types.ts';

/** The greatest LRU stack depth that the tool can record. */
export const MAX_DEPTH = 128;
/** A program that starts more processes than this is not a plausible function. */
const MAX_PROCESSES = 10_000;

const ProcessCounts = Type.Object({
  format: Type.Literal(1),
  pid: whole(),
  command: Type.String({ maxLength: 1024 }),
  instructions: whole(),
  accesses: whole({ description: 'To data; one over two lines is one.' }),
  codeMisses: whole({ description: 'Of the first-level cache, as all below.' }),
  dataMisses: whole(),
  lines: whole({ description: 'Used by it, and by nobody before it whose memory it has.' }),
  stacks: listOf(
    Type.Object({
      sets: whole({ minimum: 1 }),
      depth: whole({ minimum: 1, maximum: MAX_DEPTH }),
      hits: listOf(whole(), MAX_DEPTH, { description: 'By depth in the stack of their set.' }),
      misses: whole({ description: 'Deeper than that, or never used before.' }),
    }),
    4,
  ),
  streamed: Distances,
  scattered: Distances,
  marker: Type.Optional(
    oneOf(['begin', 'end'], { description: 'A handler call began or ended after these counts.' }),
  ),
  undecoded: Type.Optional(
    Type.Literal(true, { description: 'The process failed after an illegal instruction.' }),
  ),
});
/**
 * The instruction and cache access counts of one process. A process that calls exec has a separate record for each
 * program.
 */
export type ProcessCounts = Value<typeof ProcessCounts>;

export const ILLEGAL_INSTRUCTION =
  'the program received SIGILL under valgrind, so its cache need is unknown; valgrind cannot execute some instructions, such as AVX-512, AMX and SVE: build without them (no -march=native), or benchmark with resctrl';

/** Parses the tool's output, which has one JSON line per record. The error is a message for users. */
export async function readCounts(
  lines: AsyncIterable<string>,
): Promise<Outcome<readonly ProcessCounts[], string>> {
  const processes: ProcessCounts[] = [];
  for await (const line of lines) {
    const found = parseLine(line);
    if (found === null) return fail("valgrind's counts can't be read");
    if (found.undecoded) return fail(ILLEGAL_INSTRUCTION);
    if (processes.push(found) > MAX_PROCESSES) return fail(`it started more than ${MAX_PROCESSES} programs`);
  }
  return processes.length === 0 ? fail('valgrind left no counts') : succeed(processes);
}

function parseLine(line: string): ProcessCounts | null {
  try {
    const found: unknown = JSON.parse(line);
    return isValid(ProcessCounts, found) ? found : null;
  } catch {
    return null;
  }
}

/** The multiples of the cache size at which a curve is also simulated, to predict the needs of larger inputs. */
const BEYOND = [1.125, 1.25, 1.5, 1.75, 2, 2.5, 3, 3.5, 4];

/** Returns the way counts to simulate: 1 to `ways`, and the `BEYOND` multiples of `ways` up to `most`. */
export function simulatedWayCounts(ways: number, most: number): number[] {
  const own = Array.from({ length: ways }, (_, i) => i + 1);
  const beyond = BEYOND.map((factor) => Math.round(ways * factor)).filter(
    (each) => each > ways && each <= most,
  );
  return [...own, ...new Set(beyond)];
}

type Distanced = Pick<ProcessCounts, 'streamed' | 'scattered'>;

/**
 * The expected misses of a real cache with random page placement. A line is evicted once at least `ways` other lines
 * have entered its set since its last use. The number of lines that enter a set has a Poisson distribution.
 */
export const expectedMisses = (counts: Distanced, { ways, wayBytes }: CacheGeometry): number =>
  missesWhere(counts, (distance) => poissonTail(ways, distance / (wayBytes / LINE_BYTES)));

/** The misses of a fully associative LRU cache of this size. */
export const missesOfSize = (counts: Distanced, bytes: number): number =>
  missesWhere(counts, (distance) => (distance >= bytes / LINE_BYTES ? 1 : 0));

function missesWhere(
  { streamed, scattered }: Distanced,
  missProbability: (distance: number) => number,
): number {
  const misses = [streamed, scattered].flatMap(({ hits, first }) => [
    first,
    ...hits.map((count, bucket) => (count === 0 ? 0 : count * missProbability(distanceOf(bucket)))),
  ]);
  return sum(misses);
}

/**
 * Each reuse distance below this value has its own histogram bucket. Larger distances have eight buckets per doubling.
 */
const EXACT = 16;
export const BUCKETS_PER_DOUBLING = 8;

/** Returns the reuse distance at the middle of a bucket, in cache lines. */
export function distanceOf(bucket: number): number {
  if (bucket < EXACT) return bucket;
  const doubling = Math.floor((bucket - EXACT) / BUCKETS_PER_DOUBLING);
  const step = ((bucket - EXACT) % BUCKETS_PER_DOUBLING) + 0.5;
  return EXACT * 2 ** doubling * (1 + step / BUCKETS_PER_DOUBLING);
}

/** The probability that a Poisson variable with this mean is at least `least`. */
export function poissonTail(least: number, mean: number): number {
  if (mean === 0) return least > 0 ? 0 : 1;
  let below = 0;
  let logarithm = -mean;
  for (let count = 0; count < least; count += 1) {
    below += Math.exp(logarithm);
    logarithm += Math.log(mean / (count + 1));
  }
  return Math.max(0, 1 - below);
}
