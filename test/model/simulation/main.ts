/**
 * Runs the consensus simulator.
 *
 *     npm run simulate -- --seeds N [--from S]   runs N seeds, and exits with 1 at the first failure
 *     npm run simulate -- --seed S               runs one seed and prints its trace
 *     --hostile KIND                             adds a hostile member of a kind that hostile.ts lists
 *     --nodes                                    plays the storms of ../cluster/storms/, a few seconds for each seed
 */
import { inspect, parseArgs } from 'node:util';
import { Violation } from './checker.ts';
import { HOSTILITIES } from './hostile.ts';
import { type SimulationResult, simulate } from './simulation.ts';

const { values } = parseArgs({
  options: {
    seed: { type: 'string' },
    seeds: { type: 'string', default: '1000' },
    from: { type: 'string', default: '1' },
    hostile: { type: 'string' },
    nodes: { type: 'boolean', default: false },
  },
});

function number(name: string, text: string): number {
  const value = Number(text);
  if (!Number.isSafeInteger(value) || value < 0) {
    console.error(`--${name} wants a whole number, not ${JSON.stringify(text)}`);
    process.exit(2);
  }
  return value;
}

const hostility = HOSTILITIES.find((kind) => kind === values.hostile) ?? null;
if (values.hostile !== undefined && hostility === null) {
  console.error(`--hostile wants one of: ${HOSTILITIES.join(', ')}`);
  process.exit(2);
}
const hint = hostility === null ? '' : ` --hostile '${hostility}'`;

function runOne(seed: number): SimulationResult {
  const result = simulate({ seed, hostility, trace: (line) => console.log(line) });
  console.log(summary(result));
  return result;
}

function summary({
  seed,
  failure,
  events,
  virtualMs,
  committed,
  acknowledged,
  terms,
}: SimulationResult): string {
  const verdict = failure === null ? 'held' : `FAILED: ${failure.message}`;
  return `seed ${seed}: ${verdict} (${events} events, ${Math.round(virtualMs)} virtual ms, ${committed} committed, ${acknowledged} acknowledged, ${terms} terms)`;
}

function runMany(from: number, count: number): boolean {
  const began = performance.now();
  let events = 0;
  let broken = 0;
  let acknowledged = 0;
  for (let seed = from; seed < from + count; seed++) {
    const result = simulate({ seed, hostility });
    if (result.broken) broken++;
    events += result.events;
    acknowledged += result.acknowledged;
    if (result.failure !== null) {
      console.error(summary(result));
      console.error(`repeat it with: npm run simulate -- --seed ${seed}${hint}`);
      return false;
    }
  }
  const seconds = (performance.now() - began) / 1000;
  console.log(
    `${count} seeds from ${from} held in ${seconds.toFixed(1)} s: ${(count / seconds).toFixed(1)} seeds/s, ` +
      `${events} events, ${acknowledged} proposals acknowledged and kept${broken > 0 ? `, ${broken} left to people` : ''}`,
  );
  return true;
}

/** Runs the simulations of whole nodes. */
async function runStorms(from: number, count: number, trace?: (line: string) => void): Promise<boolean> {
  const { play, scenarioOf } = await import('../cluster/storms/scenarios.ts');
  const sums = { accepted: 0, raced: 0, overtaken: 0, invoked: 0, moves: 0 };
  let seed = from;
  const fail = (error: unknown): never => {
    console.error(`seed ${seed}: FAILED: ${error instanceof Violation ? error.message : inspect(error)}`);
    console.error(`repeat it with: npm run simulate -- --nodes --seed ${seed}`);
    process.exit(1);
  };
  // What a node throws outside a timer ends a real daemon too.
  process.on('uncaughtException', fail);
  for (; seed < from + count; seed++) {
    const result = await play(scenarioOf(seed), seed, trace).catch(fail);
    for (const key of Object.keys(sums) as (keyof typeof sums)[]) sums[key] += result[key];
    trace?.(`seed ${seed}: ${scenarioOf(seed)} held (${JSON.stringify(result)})`);
  }
  const { accepted, raced, overtaken, invoked, moves } = sums;
  console.log(
    `${count} seeds from ${from} held: ${accepted} runs accepted (${raced} raced, ${overtaken} overtaken), and each ended well, once; ${invoked} direct calls returned, and budgets moved ${moves} times`,
  );
  return true;
}

function run(): boolean | Promise<boolean> {
  if (values.nodes) {
    if (values.seed !== undefined) return runStorms(number('seed', values.seed), 1, console.log);
    return runStorms(number('from', values.from), number('seeds', values.seeds));
  }
  if (values.seed !== undefined) return runOne(number('seed', values.seed)).failure === null;
  return runMany(number('from', values.from), number('seeds', values.seeds));
}

// Exit explicitly, because the simulated nodes may have left pending work.
process.exit((await run()) ? 0 : 1);
