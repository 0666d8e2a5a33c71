/**
 * Replays a trace of many functions with handlers that sleep, on nodes that share this machine.
 *
 *     npm run bench -- traffic trace FILE [--nodes 1] [--timers together|random] [--boto3]
 *                                         [--skip 0] [--warm-up 2] [--minutes 5]
 *
 * The last three options are minutes of the trace: those left out, those replayed first, and those measured. A third
 * of the handlers use Node and the others Python. With `--boto3`, all use Python and import the machine's boto3.
 * `trace-file.ts` describes FILE.
 */
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import pMap from 'p-map';
import { readInteger } from '../../../protocols/input/number.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { prng } from '../../model/simulation/prng.ts';
import { AS_SHIPPED, TestCluster } from '../../support/daemon-process.ts';
import { quantile } from '../statistics.ts';
import { countProcesses, isServed, replay, tally } from './calls.ts';
import { figure, type Scenario, scaled } from './scenario.ts';
import { deploy } from './testbed.ts';
import { MINUTE_MS, slowdownsOf, type TraceWindow, traceArrivals } from './trace-calls.ts';
import { TraceClient } from './trace-client.ts';
import { readTrace, type TracedFunction } from './trace-file.ts';
import { readCommitIndex, readMemory } from './usage.ts';

export const TRACE_OPTIONS = {
  nodes: { type: 'string', default: '1' },
  timers: { type: 'string', default: 'together' },
  boto3: { type: 'boolean', default: false },
  skip: { type: 'string', default: '0' },
  'warm-up': { type: 'string', default: '2' },
  minutes: { type: 'string', default: '5' },
} as const;

type Flags = Readonly<Record<Exclude<keyof typeof TRACE_OPTIONS, 'boto3'>, string> & { boto3: boolean }>;

interface Plan extends TraceWindow {
  readonly nodes: number;
  readonly boto3: boolean;
  readonly warmUpMinutes: number;
}

const DEPLOYS_AT_A_TIME = 8;

/** Returns the scenario, or what is wrong with the file or the flags. */
export function trace(path: string | undefined, flags: Flags): Outcome<Scenario, string> {
  if (path === undefined) return fail('trace needs a file: trace FILE');
  const { timers, boto3 } = flags;
  if (timers !== 'together' && timers !== 'random') return fail('--timers must be together or random');
  const counts = { nodes: 1, skip: 0, 'warm-up': 0, minutes: 1 };
  for (const [flag, least] of Object.entries(counts) as [keyof typeof counts, number][]) {
    const read = readInteger(flags[flag]);
    if (!read.ok || read.value < least) return fail(`--${flag} must be a whole number of at least ${least}`);
    counts[flag] = read.value;
  }
  let bytes: Buffer;
  try {
    bytes = readFileSync(path);
  } catch (error) {
    return fail(`${path} cannot be read: ${(error as Error).message}`);
  }
  const functions = readTrace(bytes);
  if (!functions.ok) return fail(`${path}: ${functions.error}`);
  const { nodes, skip: first, 'warm-up': warmUpMinutes } = counts;
  const minutes = warmUpMinutes + counts.minutes;
  const available = functions.value[0]?.callsByMinute.length ?? 0;
  if (first + minutes > available)
    return fail(
      `${path} has ${available} minutes, but --skip, --warm-up and --minutes need ${first + minutes}`,
    );
  return succeed(replayTrace(functions.value, { nodes, timers, boto3, first, minutes, warmUpMinutes }));
}

async function countEntriesPerSecond({ first }: TestCluster, fromMs: number, toMs: number): Promise<number> {
  const readAt = (ms: number): Promise<number> => sleep(ms).then(() => readCommitIndex(first));
  // Read just before the minute, so that the requests do not compete with its timers.
  const [before, after] = await Promise.all([readAt(Math.max(0, fromMs - 500)), readAt(toMs - 500)]);
  return (1000 * (after - before)) / (toMs - fromMs);
}

const replayTrace =
  (all: readonly TracedFunction[], plan: Plan): Scenario =>
  async (settings) => {
    const functions = all.slice(0, scaled(all.length, settings));
    const arrivals = traceArrivals(prng(settings.seed), functions, plan);
    const warmUpMs = plan.warmUpMinutes * MINUTE_MS;
    const endMs = plan.minutes * MINUTE_MS;
    const called = Map.groupBy(arrivals, ({ name }) => name);
    await using cluster = await TestCluster.of(plan.nodes, AS_SHIPPED, settings.bundle);
    await pMap(
      called,
      ([name, calls], index) => {
        const longestMs = calls.reduce((most, { event }) => Math.max(most, event.wait_ms ?? 0), 0);
        const file = plan.boto3 ? 'sdk.py' : index % 3 === 2 ? 'work.mjs' : 'work.py';
        return deploy(cluster.first, name, file, { time_limit_seconds: 60 + Math.ceil(longestMs / 1000) });
      },
      { concurrency: DEPLOYS_AT_A_TIME },
    );

    using client = new TraceClient();
    const [outcomes, entriesPerSecond] = await Promise.all([
      replay(cluster.nodes, arrivals, client.send),
      countEntriesPerSecond(cluster, warmUpMs, endMs),
    ]);
    // Memory is read once, because reading it for hundreds of processes would delay calls.
    const memory = await readMemory(cluster.nodes.map(({ pid }) => pid));
    // Killed daemons would leave hundreds of user ids for the next daemon of this machine to clean up.
    await Promise.all(cluster.nodes.map((node) => node.kill('SIGTERM')));
    for (const [error, count] of client.errors) console.error(`${count} x ${error}`);
    const measured = arrivals.flatMap(({ atMs, name, event }, index) => {
      const outcome = outcomes[index];
      if (outcome === undefined || atMs < warmUpMs || !isServed(outcome)) return [];
      return { ...outcome, name, durationMs: event.wait_ms ?? 0 };
    });
    const slowdowns = slowdownsOf(measured);
    const addedMs = measured.map(({ latencyMs, durationMs }) => latencyMs - durationMs);
    const handlers = plan.boto3 ? 'Python handlers that import boto3' : 'Python and Node handlers';
    const timers = plan.timers === 'together' ? 'timers that fire together' : 'random arrivals';
    return {
      setup: `${called.size} ${handlers} on ${plan.nodes} node(s), with ${timers}; ${plan.minutes - plan.warmUpMinutes} min after a warm-up of ${plan.warmUpMinutes} min, whose failures count too`,
      figures: [
        ...tally(outcomes),
        figure('functions measured', slowdowns.length, ''),
        figure('slowdown of a function, median', quantile(slowdowns, 0.5), 'x', {
          relation: '<',
          value: 1.3,
        }),
        figure('slowdown of a function, p90', quantile(slowdowns, 0.9), 'x'),
        figure('latency minus duration, median', quantile(addedMs, 0.5), 'ms'),
        figure('latency minus duration, p99', quantile(addedMs, 0.99), 'ms'),
        figure('cold starts', measured.filter(({ isCold }) => isCold).length, 'calls'),
        figure('processes that served calls', countProcesses(outcomes), ''),
        figure('memory of the daemons at the end', memory.daemonsMib, 'MiB'),
        figure('memory of handlers at the end', memory.handlersMib, 'MiB'),
        figure('log entries', entriesPerSecond, '/s', { relation: '<', value: 1 }),
      ],
    };
  };
