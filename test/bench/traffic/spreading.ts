/**
 * Scenarios in which one node with one CPU cannot serve the load, although each function alone is quiet. All calls
 * enter at the first node, in an open loop.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { prng } from '../../model/simulation/prng.ts';
import { AS_SHIPPED, type DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { byTime, poisson } from './arrivals.ts';
import {
  type Arrival,
  call,
  countProcesses,
  isServed,
  latencyAt,
  type Outcome,
  replay,
  tally,
} from './calls.ts';
import { type Figure, figure, type Scenario, type Settings, scaled } from './scenario.ts';
import { deployCopies, firstCpus } from './testbed.ts';
import { readCommitIndex, readDaemonMs, readIdleMs } from './usage.ts';

const FUNCTIONS = 6;
const EVENT = { cpu_ms: 20, wait_ms: 60 };
const SERVICE_MS = EVENT.cpu_ms + EVENT.wait_ms;
/** A node of two has its share once it serves this part of the calls of one second. */
const SHARE = 1 / 3;

type Timed = Outcome & { readonly atMs: number };

/**
 * Runs a daemon on one CPU, and in its own session like a service. In one session, the daemons and the load generator
 * would together have the CPU weight of one handler. Ctrl-C does not reach another session, so the daemon ends with
 * its parent.
 */
const pinnedTo = (cpu: number | undefined): string[] => [
  ...['setsid', 'setpriv', '--pdeathsig', 'KILL'],
  ...['taskset', '--cpu-list', String(cpu)],
];

function makeArrivals({ seed }: Settings, names: string[], perSecond: number, durationMs: number): Arrival[] {
  const random = prng(seed);
  return byTime(
    names.flatMap((name) =>
      poisson(random, perSecond / names.length, durationMs).map((atMs) => ({ atMs, name, event: EVENT })),
    ),
  );
}

async function replayTimed(node: DaemonProcess, arrivals: readonly Arrival[]): Promise<Timed[]> {
  const outcomes = await replay([node], arrivals);
  return outcomes.map((outcome, index) => ({ ...outcome, atMs: arrivals[index]?.atMs ?? 0 }));
}

async function measureEntries(node: DaemonProcess, durationMs: number): Promise<number> {
  const first = await readCommitIndex(node);
  await sleep(durationMs);
  return (1000 * ((await readCommitIndex(node)) - first)) / durationMs;
}

/** The percentage of time in which the CPUs are idle. It shows how much room the daemons and the load generator leave. */
async function measureIdle(cpus: readonly number[], durationMs: number): Promise<number> {
  const firstMs = await readIdleMs(cpus);
  await sleep(durationMs);
  return (100 * ((await readIdleMs(cpus)) - firstMs)) / durationMs / cpus.length;
}

async function measureDaemons(nodes: readonly DaemonProcess[], durationMs: number): Promise<number> {
  const read = (): number => nodes.reduce((sum, { pid }) => sum + readDaemonMs(pid), 0);
  const firstMs = read();
  await sleep(durationMs);
  return (read() - firstMs) / durationMs;
}

function shareOn(cpu: number | undefined, outcomes: readonly Outcome[]): number {
  const served = outcomes.filter(isServed);
  return served.filter(({ value }) => value.cpu === cpu).length / served.length;
}

const steadyFigures = (outcomes: readonly Outcome[], cpu: number | undefined, entries: number): Figure[] => [
  figure('calls on the second node', 100 * shareOn(cpu, outcomes), '%', { relation: '>=', value: 33 }),
  figure('latency over service time, median', latencyAt(outcomes, 0.5) / SERVICE_MS, 'x'),
  figure('latency over service time, p95', latencyAt(outcomes, 0.95) / SERVICE_MS, 'x', {
    relation: '<',
    value: 3,
  }),
  figure('processes that served calls', countProcesses(outcomes), ''),
  figure('log entries', entries, '/s', { relation: '<', value: 1 }),
];

/** Two nodes get more work than one of them can do. */
export const twoNodes: Scenario = async (settings) => {
  const cpus = await firstCpus(2);
  const [one, other] = cpus;
  const warmUpMs = scaled(10_000, settings);
  const measuredMs = scaled(20_000, settings);
  await using cluster = await TestCluster.create(AS_SHIPPED, settings.bundle);
  const entry = await cluster.add([], undefined, pinnedTo(one));
  await cluster.join([], undefined, pinnedTo(other));
  await cluster.untilVoters(1);
  const names = await deployCopies(entry, FUNCTIONS);
  for (const name of names) await call(entry, name, EVENT);
  const arrivals = makeArrivals(settings, names, 60, warmUpMs + measuredMs);

  const [outcomes, entries, idle, daemons] = await Promise.all([
    replayTimed(entry, arrivals),
    sleep(warmUpMs).then(() => measureEntries(entry, measuredMs)),
    sleep(warmUpMs).then(() => measureIdle(cpus, measuredMs)),
    sleep(warmUpMs).then(() => measureDaemons(cluster.nodes, measuredMs)),
  ]);
  const steady = outcomes.filter(({ atMs }) => atMs >= warmUpMs);
  return {
    setup: `${FUNCTIONS} functions (20 ms of CPU, 60 ms of waiting) get 60 calls a second through one of two nodes with one CPU each, from one warm process per function; ${measuredMs / 1000} s after a warm-up of ${warmUpMs / 1000} s`,
    figures: [
      ...tally(outcomes),
      ...steadyFigures(steady, other, entries),
      figure('idle CPU time', idle, '%'),
      figure('CPU of both daemons', daemons, 'CPUs'),
      figure('p95 with the warm-up', latencyAt(outcomes, 0.95) / SERVICE_MS, 'x'),
    ],
  };
};

/** A second node joins while the first is nearly saturated. */
export const joining: Scenario = async (settings) => {
  const [one, other] = await firstCpus(2);
  const [aloneMs, settleMs, measuredMs] = [8000, 12_000, 15_000].map((ms) => scaled(ms, settings)) as [
    number,
    number,
    number,
  ];
  const endMs = aloneMs + settleMs + measuredMs;
  await using cluster = await TestCluster.create(AS_SHIPPED, settings.bundle);
  const entry = await cluster.add([], undefined, pinnedTo(one));
  await cluster.untilVoters(1);
  const arrivals = makeArrivals(settings, await deployCopies(entry, FUNCTIONS), 45, endMs);

  const [outcomes, , settlingEntries, entries] = await Promise.all([
    replayTimed(entry, arrivals),
    sleep(aloneMs).then(() => cluster.join([], undefined, pinnedTo(other))),
    sleep(aloneMs).then(() => measureEntries(entry, settleMs)),
    sleep(aloneMs + settleMs).then(() => measureEntries(entry, measuredMs)),
  ]);
  const secondUpTo = (toMs: number): Timed[] =>
    outcomes.filter(({ atMs }) => atMs > toMs - 1000 && atMs <= toMs);
  const sharedAtMs = outcomes.find(({ atMs }) => shareOn(other, secondUpTo(atMs)) >= SHARE)?.atMs ?? endMs;
  const steady = outcomes.filter(({ atMs }) => atMs >= aloneMs + settleMs);
  return {
    setup: `the same functions get 45 calls a second on one node with one CPU, and a second node starts after ${aloneMs / 1000} s; the last ${measuredMs / 1000} of ${endMs / 1000} s are steady`,
    figures: [
      ...tally(outcomes),
      figure('from its start to a third of the calls', (sharedAtMs - aloneMs) / 1000, 's', {
        relation: '<=',
        value: 5,
      }),
      figure('log entries while the node joins', settlingEntries, '/s'),
      ...steadyFigures(steady, other, entries),
    ],
  };
};
