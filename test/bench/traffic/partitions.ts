/**
 * Scenarios that test which cache ways a call gets. They use the resctrl emulator, so no real cache is partitioned.
 * They rely on the response header `fsched-cache`. `npm run test:vm` checks that header against a real kernel's
 * resctrl.
 */
import assert from 'node:assert/strict';
import { prng } from '../../model/simulation/prng.ts';
import { findProgram } from '../peers/tools.ts';
import { periodic } from './arrivals.ts';
import { call, isServed, type Outcome, type ReportedCache, repeatFor, replay, tally } from './calls.ts';
import { type Figure, figure, type Measurement, NONE, type Scenario, scaled } from './scenario.ts';
import { deploy, deployCopies, startNode } from './testbed.ts';

const EMULATED = ['--llc', 'emulated'];
const NODE = 'two CPUs, EMULATED resctrl with 16 ways';
const RESERVE_WAYS = 2;

/**
 * Counts the served calls whose `fsched-cache` header satisfies `matches` or is missing. Returns null if no served
 * call has that header.
 */
function countCalls(outcomes: readonly Outcome[], matches: (cache: ReportedCache) => boolean): number | null {
  const caches = outcomes.filter(isServed).map(({ cache }) => cache);
  if (caches.every((cache) => cache === null)) return null;
  return caches.filter((cache) => cache === null || matches(cache)).length;
}

const fewestWays = (outcomes: readonly Outcome[]): Figure =>
  figure('fewest ways of a call', Math.min(...outcomes.flatMap(({ cache }) => cache?.ways ?? [])), 'ways');

export const quiet: Scenario = async (settings) => {
  await using node = await startNode(settings, 2, EMULATED);
  const names = await deployCopies(node, scaled(10, settings));
  const requests = names.map((name) => ({ name, event: { cpu_ms: 10 } }));
  const arrivals = periodic(prng(settings.seed), requests, [6000, 10_000], scaled(28_000, settings));
  const outcomes = await replay([node], arrivals);
  const inReserve = countCalls(outcomes, ({ ways }) => ways <= RESERVE_WAYS);
  return {
    setup: `${names.length} functions, each called every 6 to 10 s; ${NODE}`,
    figures: [
      ...tally(outcomes),
      figure('in the system reserve', inReserve, 'calls', NONE),
      fewestWays(outcomes),
    ],
  };
};

export const busy: Scenario = async (settings) => {
  await using node = await startNode(settings, 2, EMULATED);
  const names = await deployCopies(node, 3);
  const outcomes = await repeatFor(scaled(12_000, settings), names.length, (client) =>
    call(node, names[client] as string, { cpu_ms: 500 }),
  );
  // The `fsched-cache` header reports the fewest cache ways that a call had. No function here has been benchmarked, so
  // all calls should get the same number of ways.
  const most = Math.max(RESERVE_WAYS + 1, ...outcomes.map(({ cache }) => cache?.ways ?? 0));
  const lost = countCalls(outcomes, ({ ways, enforcement }) => ways < most || enforcement !== 'emulated');
  return {
    setup: `three functions that compute for 0.5 s without pause; ${NODE}`,
    figures: [...tally(outcomes), figure('lost ways midway', lost, 'calls', NONE), fewestWays(outcomes)],
  };
};

const unmeasured = (reason: string): Measurement => ({
  setup: `not run: ${reason}`,
  figures: [figure('without guaranteed ways', null, 'calls', NONE)],
});

export const guarantee: Scenario = async (settings) => {
  if (findProgram('valgrind') === null) return unmeasured('valgrind is not installed');
  await using node = await startNode(settings, 2, EMULATED);
  await deploy(node, 'neighbour', 'work.py');
  const neighbour = (): Promise<Outcome> => call(node, 'neighbour', { cpu_ms: 20 });
  const first = await neighbour();
  assert.equal(first.status, 200, JSON.stringify(first.value));
  if (first.cache === null) return unmeasured('this build has no cache classes for direct calls');

  const event = { input_size: 40 };
  const taskId = await deploy(node, 'scan', 'scan.py', { max_slowdown: 1.05 });
  const { status, json } = await node.post('/controller/task/benchmark', {
    task_id: taskId,
    command: 'python3',
    parameters: event,
    profiler: 'cachegrind',
    executions: 2,
  });
  assert.equal(status, 200, JSON.stringify(json));
  const scan = (): Promise<Outcome> => call(node, 'scan', event);
  const warmUp = await repeatFor(2000, 1, scan);
  const durationMs = scaled(5000, settings);
  const [own, others] = await Promise.all([
    repeatFor(durationMs, 1, scan),
    repeatFor(durationMs, 1, neighbour),
  ]);

  // The guaranteed class grows and shrinks with its calls. So compare the neighbour's mask only with the cache ways
  // that every guaranteed call had.
  const held = own.filter(isServed).reduce((mask, { cache }) => mask & (cache?.mask ?? 0), -1);
  const isBestEffort = (cache: ReportedCache): boolean => cache.class !== 'guaranteed';
  return {
    setup: `a benchmarked function with --max-slowdown 1.05 beside a busy neighbour; ${NODE}`,
    figures: [
      ...tally([...warmUp, ...own, ...others]),
      figure('without guaranteed ways, first 2 s', countCalls(warmUp, isBestEffort), 'calls'),
      figure('without guaranteed ways', countCalls(own, isBestEffort), 'calls', NONE),
      fewestWays(own),
      figure(
        "neighbour's calls in those ways",
        countCalls(others, ({ mask }) => (mask & held) !== 0),
        'calls',
        NONE,
      ),
    ],
  };
};
