/**
 * Measures direct calls with and without a best-effort batch. Idle and loaded phases alternate and replay the same
 * arrivals, so that a drift in the machine's speed affects both. The CPU idle time of the idle phases shows how much
 * CPU the calls leave for the batch.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { prng } from '../../simulation/prng.ts';
import type { DaemonProcess } from '../../support/daemon-process.ts';
import { quantile } from '../statistics.ts';
import { poisson } from './arrivals.ts';
import { type Arrival, call, isServed, latencyAt, type Outcome, repeatFor, replay, tally } from './calls.ts';
import { figure, type Scenario, scaled } from './scenario.ts';
import { deploy, firstCpus, startNode } from './testbed.ts';
import { readIdleMs } from './usage.ts';

const CPUS = 2;
const CALLS_PER_SECOND = 30;
/** A fixed amount of work, so that a busy SMT sibling or a polluted cache shows in the latency. */
const EVENT = { steps: 500_000 };
const PHASE_MS = 4000;
/** The batch starts this long before a loaded phase. */
const LEAD_MS = 700;
/** A host may pause a busy virtual machine. The load generator then misses its timer by more than this. */
const PAUSE_MS = 80;

type Timed = Outcome & { readonly isPaused: boolean };

/** Marks the calls that overlap a pause, or the backlog that follows it. */
async function phase(node: DaemonProcess, arrivals: readonly Arrival[]): Promise<Timed[]> {
  const [startMs, ticksMs] = [performance.now(), [0]];
  using _ticking = setInterval(() => ticksMs.push(performance.now() - startMs), 10);
  const [outcomes] = await Promise.all([replay([node], arrivals), sleep(PHASE_MS)]);
  const pauses = ticksMs
    .map((toMs, index) => ({ fromMs: ticksMs[index - 1] ?? 0, toMs }))
    .filter(({ fromMs, toMs }) => toMs - fromMs > PAUSE_MS);
  return outcomes.map((outcome, index) => {
    const atMs = arrivals[index]?.atMs ?? 0;
    const isPaused = pauses.some(
      ({ fromMs, toMs }) => atMs + outcome.latencyMs > fromMs && atMs < toMs + PAUSE_MS,
    );
    return { ...outcome, isPaused };
  });
}

const unpausedP95 = (outcomes: readonly Timed[]): number =>
  latencyAt(
    outcomes.filter(({ isPaused }) => !isPaused),
    0.95,
  );

/** Keeps two runs per CPU submitted during one phase. Each run returns the CPU time that it got within the phase. */
function runBatch(node: DaemonProcess): Promise<Outcome[]> {
  const startMs = Date.now() + LEAD_MS;
  const window = { start: startMs / 1000, end: (startMs + PHASE_MS) / 1000 };
  return repeatFor(LEAD_MS + PHASE_MS, 2 * CPUS, () => call(node, 'batch', window, { durable: true }));
}

const cpuTimes = (outcomes: readonly Outcome[]): number[] =>
  outcomes.filter(isServed).map(({ value }) => value.cpu_ms ?? 0);

export const batch: Scenario = async (settings) => {
  await using node = await startNode(settings, CPUS);
  const cpus = await firstCpus(CPUS);
  await deploy(node, 'work', 'work.py');
  await deploy(node, 'batch', 'batch.py');
  await repeatFor(2000, CPUS, () => call(node, 'work', EVENT));

  const random = prng(settings.seed);
  const rounds = scaled(6, settings);
  const [idle, loaded, runs]: [Timed[], Timed[], Outcome[]] = [[], [], []];
  let leftMs = 0;
  for (let round = 0; round < rounds; round++) {
    const moments = poisson(random, CALLS_PER_SECOND, PHASE_MS);
    const arrivals = moments.map((atMs) => ({ atMs, name: 'work', event: EVENT }));
    const [idleBeforeMs, startMs] = [await readIdleMs(cpus), performance.now()];
    idle.push(...(await phase(node, arrivals)));
    leftMs += ((await readIdleMs(cpus)) - idleBeforeMs) * (PHASE_MS / (performance.now() - startMs));
    const running = runBatch(node);
    await sleep(LEAD_MS);
    loaded.push(...(await phase(node, arrivals)));
    runs.push(...(await running));
  }

  const [idleMs, loadedMs] = [latencyAt(idle, 0.95), latencyAt(loaded, 0.95)];
  const batchMs = cpuTimes(runs).reduce((sum, ms) => sum + ms, 0);
  return {
    setup: `${CALLS_PER_SECOND} computing calls a second, in ${rounds} pairs of phases without and with a batch; two CPUs`,
    figures: [
      ...tally([...idle, ...loaded, ...runs]),
      figure('median CPU time of a call, idle', quantile(cpuTimes(idle), 0.5), 'ms'),
      figure('median CPU time of a call, loaded', quantile(cpuTimes(loaded), 0.5), 'ms'),
      figure('p95, idle', idleMs, 'ms'),
      figure('p95, loaded', loadedMs, 'ms'),
      figure('p95, loaded over idle', loadedMs / idleMs, 'x', { relation: '<=', value: 1.2 }),
      figure('loaded calls in a pause', loaded.filter(({ isPaused }) => isPaused).length, 'calls'),
      figure('the ratio without pauses', unpausedP95(loaded) / unpausedP95(idle), 'x'),
      figure('CPU that calls leave', leftMs / (rounds * PHASE_MS), 'CPUs'),
      figure("the batch's share of that", (100 * batchMs) / leftMs, '%', { relation: '>=', value: 90 }),
    ],
  };
};
