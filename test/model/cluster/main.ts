/**
 * Plays seeds of the swarm test, or of the storms. It stops at the first failure.
 *
 *     npm run simulate -- swarm|storms --seeds N [--from S]
 *     npm run simulate -- swarm|storms --new N      the same, from a random seed
 *     npm run simulate -- swarm|storms --seed S     one seed; it prints the steps, and the fewest that fail
 *     --list                                        lists all seeds that fail
 *     --features A,B                                turns on these features of the swarm, and draws none
 */
import { fork } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { availableParallelism } from 'node:os';
import { pMapIterable } from 'p-map';
import { readArguments, refuse } from '../../support/arguments.ts';

/** Node keeps parts of each simulation alive, so a process plays only this many. */
const BATCH = 25;

interface Result {
  readonly seed: number;
  readonly failure: string | null;
  /** The routes of the swarm that have not succeeded. */
  readonly unserved: readonly string[];
}

const text = { type: 'string' } as const;
const { values, positionals } = readArguments(
  'npm run simulate -- swarm|storms --seed S | --seeds N [--from S] | --new N [--list] [--features A,B]',
  { seed: text, seeds: text, from: text, new: text, features: text, list: { type: 'boolean' } },
);
const from = Number(values.seed ?? (values.new ? randomInt(1e6, 1e9) : (values.from ?? 1)));
const count = Number(values.seed ? 1 : (values.new ?? values.seeds ?? 100));
if (![from, count].every(Number.isSafeInteger)) refuse('seeds and their number must be whole numbers');
const trace = values.seed ? console.log : undefined;

async function playSeed(seed: number): Promise<Result> {
  await import('./runtime/install.ts');
  if (positionals[0] === 'storms') {
    const { play, scenarioOf } = await import('./storms/scenarios.ts');
    return {
      seed,
      unserved: [],
      failure: await play(scenarioOf(seed), seed, trace).then(() => null, String),
    };
  }
  const { describeFailure, planOf, play } = await import('./swarm/play.ts');
  const { DRAWN } = await import('./swarm/routes.ts');
  const plan = planOf(seed, values.features?.split(','));
  const { violation, served } = await play(plan, trace);
  const failure =
    violation && (values.seed && !values.list ? await describeFailure(plan, violation) : violation.message);
  return { seed, failure, unserved: DRAWN.filter((route) => !served.has(route)) };
}

async function playBatch(first: number): Promise<Result[]> {
  const seeds = String(Math.min(BATCH, from + count - first));
  const range = values.seed ? ['--seed', values.seed] : ['--from', String(first), '--seeds', seeds];
  const features = values.features ? ['--features', values.features] : [];
  const list = values.list ? ['--list'] : [];
  const child = fork(import.meta.filename, [...positionals, ...range, ...features, ...list]);
  const results: Result[] = [];
  const [status] = await once(
    child.on('message', (result: Result) => results.push(result)),
    'close',
  );
  const seed = first + results.length;
  return status === 0 ? results : [...results, { seed, failure: 'its process ended', unserved: [] }];
}

if (process.send) {
  process.on('disconnect', () => process.exit(1));
  for (let seed = from; seed < from + count; seed++) {
    const result = await playSeed(seed);
    await new Promise((resolve) => process.send?.(result, resolve));
    if (result.failure !== null && !values.list) break;
  }
  process.exit(0);
}

const firsts = Array.from({ length: Math.ceil(count / BATCH) }, (_, at) => from + at * BATCH);
let held = 0;
let neverServed: readonly string[] | undefined;
for await (const results of pMapIterable(firsts, playBatch, { concurrency: availableParallelism() }))
  for (const { seed, failure, unserved } of results) {
    neverServed = unserved.filter((route) => neverServed?.includes(route) ?? true);
    if (failure === null) held += 1;
    else console.error(`seed ${seed}: FAILED: ${failure}`);
    if (failure !== null && !values.list) process.exit(1);
  }
console.log(`${held} of ${count} seeds from ${from} held`);
if (count > 1 && neverServed?.length) console.log(`routes that never succeeded: ${neverServed.join(', ')}`);
process.exitCode = held === count ? 0 : 1;
