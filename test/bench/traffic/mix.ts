/**
 * Many functions on three nodes, in an open loop. Rates follow Zipf's law. Five functions in six wait for 20 ms to 1
 * s, and the others compute for 2 to 10 ms. Every five seconds, a random function gets 10 to 30 calls at once.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Prng, prng } from '../../model/simulation/prng.ts';
import { AS_SHIPPED, TestCluster } from '../../support/daemon-process.ts';
import { quantile } from '../statistics.ts';
import { byTime, poisson } from './arrivals.ts';
import { type Arrival, countProcesses, isServed, replay, tally } from './calls.ts';
import { figure, type Scenario, scaled } from './scenario.ts';
import { deploy, type HandlerFile } from './testbed.ts';
import { type Memory, readCommitIndex, readMemory } from './usage.ts';

const BURST_EVERY_MS = 5000;
const SAMPLE_EVERY_MS = 5000;

interface MixFunction extends Omit<Arrival, 'atMs'> {
  readonly file: HandlerFile;
  readonly perSecond: number;
}

/** Creates `count` functions whose call rates average one call a second. */
function makeFunctions(random: Prng, count: number): MixFunction[] {
  const ranks = Array.from({ length: count }, (_, index) => index + 1);
  const harmonic = ranks.reduce((sum, rank) => sum + 1 / rank, 0);
  return ranks.map((rank) => ({
    name: `mix-${rank}`,
    file: random.chance(1 / 3) ? 'work.mjs' : 'work.py',
    event:
      rank % 6 === 3 ? { cpu_ms: random.between(2, 10) } : { wait_ms: Math.round(20 * 50 ** random.next()) },
    perSecond: count / harmonic / rank,
  }));
}

/**
 * Generates the calls. Each function is also called once during the warm-up, so that no function gets its first call
 * during the measurement.
 */
function makeArrivals(
  random: Prng,
  functions: readonly MixFunction[],
  warmUpMs: number,
  endMs: number,
): Arrival[] {
  const arrivals = functions.flatMap(({ name, event, perSecond }) =>
    [(random.next() * warmUpMs) / 2, ...poisson(random, perSecond, endMs)].map((atMs) => ({
      atMs,
      name,
      event,
    })),
  );
  for (let atMs = BURST_EVERY_MS / 2; atMs < endMs; atMs += BURST_EVERY_MS) {
    const { name, event } = random.pick(functions);
    arrivals.push(...Array.from({ length: random.between(10, 30) }, () => ({ atMs, name, event })));
  }
  return byTime(arrivals);
}

async function watch(cluster: TestCluster, warmUpMs: number, measuredMs: number) {
  await sleep(warmUpMs);
  const firstIndex = await readCommitIndex(cluster.first);
  const startMs = performance.now();
  const memory: Memory[] = [];
  for (let leftMs = measuredMs; leftMs > 0; leftMs = startMs + measuredMs - performance.now()) {
    await sleep(Math.min(SAMPLE_EVERY_MS, leftMs));
    memory.push(await readMemory(cluster.nodes.map(({ pid }) => pid)));
  }
  const entries = (await readCommitIndex(cluster.first)) - firstIndex;
  return { memory, entriesPerSecond: (1000 * entries) / (performance.now() - startMs) };
}

export const mix: Scenario = async (settings) => {
  const random = prng(settings.seed);
  const functions = makeFunctions(random, scaled(60, settings));
  const warmUpMs = scaled(20_000, settings);
  const measuredMs = scaled(45_000, settings);
  const arrivals = makeArrivals(random, functions, warmUpMs, warmUpMs + measuredMs);
  await using cluster = await TestCluster.of(3, AS_SHIPPED, settings.bundle);
  for (const { name, file } of functions) await deploy(cluster.first, name, file);

  const [outcomes, { memory, entriesPerSecond }] = await Promise.all([
    replay(cluster.nodes, arrivals),
    watch(cluster, warmUpMs, measuredMs),
  ]);
  const steady = arrivals.flatMap(({ atMs, event }, index) => {
    const outcome = outcomes[index];
    const serviceMs = (event.wait_ms ?? 0) + (event.cpu_ms ?? 0);
    return outcome && atMs >= warmUpMs && isServed(outcome) ? [{ ...outcome, serviceMs }] : [];
  });
  const addedMs = steady.map(({ latencyMs, serviceMs }) => latencyMs - serviceMs);
  const ratios = steady.map(({ latencyMs, serviceMs }) => latencyMs / serviceMs);
  const peak = (key: keyof Memory): number => Math.max(...memory.map((sample) => sample[key]));
  return {
    setup: `${functions.length} functions with skewed rates and bursts on three nodes; ${measuredMs / 1000} s after a warm-up of ${warmUpMs / 1000} s`,
    figures: [
      ...tally(outcomes),
      figure('latency minus service time, median', quantile(addedMs, 0.5), 'ms'),
      figure('latency minus service time, p99', quantile(addedMs, 0.99), 'ms'),
      figure('latency over service time, p99', quantile(ratios, 0.99), 'x'),
      figure('cold starts', (100 * steady.filter(({ isCold }) => isCold).length) / steady.length, '%'),
      figure('processes that served calls', countProcesses(steady), ''),
      figure('peak memory of the three daemons', peak('daemonsMib'), 'MiB'),
      figure('peak memory of handlers', peak('handlersMib'), 'MiB'),
      figure('log entries', entriesPerSecond, '/s', { relation: '<', value: 1 }),
    ],
  };
};
