/**
 * Measures what three daemons cost under a light load, and just after it. A plain Node proxy gets the same rate of
 * calls at the same time, because at low rates the cost of a call depends on cold caches and on the machine's state.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import pMap from 'p-map';
import { prng } from '../../model/simulation/prng.ts';
import { AS_SHIPPED, TestCluster } from '../../support/daemon-process.ts';
import { processMs } from '../invoke/daemon-cpu.ts';
import { startServer } from '../processes.ts';
import { poisson } from './arrivals.ts';
import { type Arrival, call, replay, tally } from './calls.ts';
import { figure, type Scenario, scaled } from './scenario.ts';
import { deploy } from './testbed.ts';
import { readDaemonMs } from './usage.ts';

const BUSY_FUNCTIONS = 20;
const PER_SECOND = 40;
const EVENT = { wait_ms: 10 };
const DEPLOYS_AT_A_TIME = 8;

export async function startPlain(stack: AsyncDisposableStack, file: string, ...args: string[]) {
  const command = [process.execPath, join(import.meta.dirname, file), ...args];
  const { pid, stdout } = await startServer(stack, command, { stdio: ['ignore', 'pipe', 'inherit'] });
  assert.ok(pid && stdout);
  return { pid, port: String(await once(stdout, 'data')).trim() };
}

export const startProxy = async (stack: AsyncDisposableStack) =>
  startPlain(stack, 'plain-proxy.mjs', (await startPlain(stack, 'plain-proxy.mjs')).port);

/** Returns the CPU time, in milliseconds, by which each reading grows in `durationMs`. */
export async function growthOf(read: () => number[], durationMs: number): Promise<number[]> {
  const before = read();
  await sleep(durationMs);
  return read().map((ms, index) => ms - (before[index] ?? 0));
}

/** @param deployed the number of functions. Each is called once, and the first 20 then get the load. */
export const light =
  (deployed: number): Scenario =>
  async (settings) => {
    const random = prng(settings.seed);
    const names = Array.from({ length: scaled(deployed, settings) }, (_, index) => `work-${index}`);
    const busy = names.slice(0, BUSY_FUNCTIONS);
    const warmUpMs = scaled(15_000, settings);
    // The footprints of 20 busy functions are known after about 80 s.
    const settledMs = scaled(100_000, settings);
    const measuredMs = scaled(20_000, settings);
    const idleMs = scaled(15_000, settings);
    const makeArrivals = (): Arrival[] =>
      poisson(random, PER_SECOND, settledMs + measuredMs).map((atMs) => ({
        atMs,
        name: random.pick(busy),
        event: EVENT,
      }));
    const ours = makeArrivals();
    const theirs = makeArrivals();

    await using stack = new AsyncDisposableStack();
    const proxy = await startProxy(stack);
    const cluster = stack.use(await TestCluster.of(3, AS_SHIPPED, settings.bundle));
    const { nodes } = cluster;
    // Killed daemons would leave hundreds of user ids for the next daemon of this machine to clean up.
    stack.defer(async () => void (await Promise.all(nodes.map((node) => node.kill('SIGTERM')))));
    const load = async (name: string, index: number) => {
      const node = nodes[index % nodes.length] ?? assert.fail();
      await deploy(node, name, 'work.py');
      return call(node, name, EVENT);
    };
    const first = await pMap(names, load, { concurrency: DEPLOYS_AT_A_TIME });

    const readDaemons = (): number[] => nodes.map(({ pid }) => readDaemonMs(pid));
    const costsFrom = async (fromMs: number) => {
      await sleep(fromMs);
      const read = (): number[] => [processMs(proxy.pid), ...readDaemons()];
      const [proxyMs = 0, ...daemonsMs] = await growthOf(read, measuredMs);
      const countOf = (arrivals: Arrival[]): number =>
        arrivals.filter(({ atMs }) => atMs >= fromMs && atMs < fromMs + measuredMs).length;
      return {
        daemonsMs: daemonsMs.reduce((sum, ms) => sum + ms) / countOf(ours),
        proxyMs: proxyMs / countOf(theirs),
      };
    };
    const [outcomes, proxied, learning, settled] = await Promise.all([
      replay(nodes, ours),
      replay([{ rest: `http://127.0.0.1:${proxy.port}`, apiToken: cluster.first.apiToken }], theirs),
      costsFrom(warmUpMs),
      costsFrom(settledMs),
    ]);
    const idle = (await growthOf(readDaemons, idleMs)).map((ms) => (100 * ms) / idleMs);
    const master = nodes.indexOf(await cluster.master());

    const idleGoal = { relation: '<=', value: 1 } as const;
    return {
      setup: `${PER_SECOND} calls a second over ${busy.length} of ${names.length} loaded functions, through three nodes in turn; ${measuredMs / 1000} s after ${warmUpMs / 1000} s and after ${settledMs / 1000} s, and then ${idleMs / 1000} s without calls`,
      figures: [
        ...tally([...first, ...outcomes, ...proxied]),
        figure('CPU of the three daemons per call', settled.daemonsMs, 'ms'),
        figure('CPU of a plain proxy per call', settled.proxyMs, 'ms'),
        figure('daemons over proxy', settled.daemonsMs / settled.proxyMs, 'x', { relation: '<=', value: 4 }),
        figure('the same while footprints are sampled', learning.daemonsMs / learning.proxyMs, 'x'),
        figure('idle master', idle[master] ?? null, '% CPU', idleGoal),
        figure('idle follower, the busier one', Math.max(...idle.toSpliced(master, 1)), '% CPU', idleGoal),
      ],
    };
  };
