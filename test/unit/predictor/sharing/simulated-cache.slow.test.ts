/** Compares the model of a shared cache with an access-by-access simulation that places lines at random. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { hash, randomFrom } from '../../../../predictor/random.ts';
import type { CountedExecution } from '../../../bench/research/dataset/counts-file.ts';
import { slowdownsWithin } from '../../../bench/research/sharing/shared-cache.ts';
import { fromCounts } from '../../../bench/research/sharing/workload.ts';

const SETS = 128;
const WAYS = 16;
const GEOMETRY = { ways: WAYS, wayBytes: SETS * 64 };
const ACCESSES = 60_000;
/** The cycles of an access and the extra cycles of a miss, as `estimate` counts them. */
const BUSY = { instructions: 30, access: 10, miss: 100 } as const;

type Program = (i: number, random: () => number) => number;
const PROGRAMS = {
  loop: (i) => i % 700,
  gather: (_, random) => Math.floor(random() * 1200),
  /** Most accesses go to a small part of the data. */
  skewed: (_, random) => Math.floor(1800 * random() ** 3),
  stream: (i) => i,
} as const satisfies Record<string, Program>;
type Name = keyof typeof PROGRAMS;

const traceOf = (name: Name): number[] => {
  const random = randomFrom(hash(1, name));
  return Array.from({ length: ACCESSES }, (_, i) => PROGRAMS[name](i, random));
};

/**
 * Always advances the program with the fewest cycles, until one finishes. Returns each program's cycles per access.
 */
function simulate(names: readonly Name[], ways: number): number[] {
  const sets = Array.from({ length: SETS }, (): string[] => []);
  const programs = names.map((name, i) => ({
    trace: traceOf(name),
    name: `${name} ${i}`,
    next: 0,
    cycles: 0,
  }));
  for (;;) {
    const program = programs.reduce((least, each) => (each.cycles < least.cycles ? each : least));
    const line = program.trace[program.next];
    if (line === undefined) return programs.map(({ cycles, next }) => cycles / next);
    program.next += 1;
    const tag = `${program.name} ${line}`;
    const set = sets[hash(7, tag) % SETS] as string[];
    const at = set.indexOf(tag);
    program.cycles += BUSY.instructions + BUSY.access + (at < 0 ? BUSY.miss : 0);
    if (at >= 0) set.splice(at, 1);
    set.unshift(tag);
    if (set.length > ways) set.pop();
  }
}

/** Computes the reuse distance histogram that the valgrind tool would have recorded. */
function count(name: Name): CountedExecution {
  const stack: number[] = [];
  const hits: number[] = [];
  let first = 0;
  for (const line of traceOf(name)) {
    const distance = name === 'stream' ? -1 : stack.indexOf(line);
    if (distance < 0) first += 1;
    else {
      stack.splice(distance, 1);
      const bucket = bucketOf(distance);
      hits[bucket] = (hits[bucket] ?? 0) + 1;
    }
    if (name !== 'stream') stack.unshift(line);
  }
  const scattered = { hits: Array.from(hits, (each) => each ?? 0), first };
  const instructions = ACCESSES * BUSY.instructions;
  const none = { codeMisses: 0, lines: first, stacks: [], streamed: { hits: [], first: 0 } };
  return {
    ...none,
    name,
    inputSize: 1,
    format: 1,
    instructions,
    accesses: ACCESSES,
    dataMisses: ACCESSES,
    scattered,
  };
}

/** The inverse of `distanceOf`. */
function bucketOf(distance: number): number {
  if (distance < 16) return distance;
  const doubling = Math.floor(Math.log2(distance / 16));
  return 16 + 8 * doubling + Math.floor((distance / (16 * 2 ** doubling) - 1) * 8);
}

describe('the model of a shared cache', () => {
  const mixes: readonly (readonly [readonly Name[], number])[] = [
    [['gather', 'skewed'], WAYS],
    [['gather', 'stream'], WAYS],
    [['loop', 'skewed', 'stream'], WAYS],
    [['gather', 'gather', 'skewed'], 8],
    [['skewed', 'stream'], 3],
  ];
  for (const [names, ways] of mixes) {
    test(`the shared-cache model agrees with a simulation of ${names.join(', ')} in ${ways} ways`, () => {
      const alone = names.map((name) => simulate([name], WAYS)[0] ?? 1);
      const simulated = simulate(names, ways).map((cycles, i) => cycles / (alone[i] ?? 1));
      const told = slowdownsWithin(
        names.map((name) => fromCounts(count(name), GEOMETRY)),
        { ways },
      );
      const both = names.map((name, i) => `${name}: ${told[i]?.toFixed(2)} for ${simulated[i]?.toFixed(2)}`);
      for (const [i, slowdown] of simulated.entries())
        assert.ok(Math.abs((told[i] ?? 0) / slowdown - 1) < 0.05, both.join('; '));
    });
  }
});
