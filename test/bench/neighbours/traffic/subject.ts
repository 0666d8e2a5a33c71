/** Times one system's protected server in an idle and a loaded phase. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { cpus } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import type { IdlePolling } from '../../../../cli/demo/neighbours/idle-polling.ts';
import { startHost } from './children.ts';
import { checkLoad, startLoad, type Work } from './generators.ts';
import { fillsQueue, type Load } from './loads.ts';
import type { ProbeOrder, Timing, Timings } from './probe-host.ts';
import { hostOf, PROTECTED, type Request } from './requests.ts';
import type { System, Verdicts } from './system.ts';

const PAUSE_MS = [20, 60] as const;
/** The time from the start of a load to the first timed call. */
const LEAD_MS = 300;
const IDLE_PER_LOADED = 2 / 3;
const WARM_UP_MS = 1500;
const POLL_MS = 100;
/** The machine is quiet if it uses less than this many CPUs. */
const QUIET_CPUS = 0.25;
const MOST_POLLS = 30;
const REAL_TIME = ['chrt', '--fifo', '1'];

export const hasRealTime = (): boolean => spawnSync('chrt', [...REAL_TIME.slice(1), 'true']).status === 0;

export interface Phase {
  readonly calls: readonly Timing[];
  /** The requests for `/healthz`, for each node that the calls pass. */
  readonly health: Timings;
}

export interface Round {
  readonly idle: Phase;
  readonly loaded: Phase;
  readonly work: Work;
  readonly elections: number;
  /** What `stats` added during the loaded phase. */
  readonly verdicts: Omit<Verdicts, 'calls'>;
}

const busyMs = (): number => cpus().reduce((sum, { times }) => sum + times.user + times.sys, 0);

/** Waits for the work that a load leaves behind, which would make the next idle phase slow. */
async function untilQuiet(): Promise<void> {
  for (let polls = 0; polls < MOST_POLLS; polls++) {
    const beforeMs = busyMs();
    await sleep(POLL_MS);
    if (busyMs() - beforeMs < QUIET_CPUS * POLL_MS) return;
  }
}

export class Subject {
  readonly #system: System;
  readonly #polling: IdlePolling;
  readonly #send: (order: ProbeOrder) => Promise<Timings>;
  readonly #requests: readonly Request[];
  /** The protected server's successful calls. */
  #calls = 0;

  private constructor(system: System, polling: IdlePolling, send: (order: ProbeOrder) => Promise<Timings>) {
    const { urls, ca } = system.front;
    const get = { method: 'GET', body: '', ca };
    this.#system = system;
    this.#polling = polling;
    this.#send = send;
    this.#requests = [
      { ...get, origin: urls, url: '/', headers: { host: hostOf('shop', PROTECTED) } },
      ...system.nodes.map((origin) => ({ ...get, origin, url: '/healthz', headers: { host: 'localhost' } })),
    ];
  }

  static async of(stack: AsyncDisposableStack, system: System, polling: IdlePolling): Promise<Subject> {
    return new Subject(
      system,
      polling,
      await startHost(stack, 'probe-host.ts', hasRealTime() ? REAL_TIME : []),
    );
  }

  /** Calls without pauses beside a load, so that code is compiled and gateways have started before the first row. */
  async warmUp(load: Load): Promise<void> {
    await using stack = new AsyncDisposableStack();
    await this.check(load);
    await startLoad(stack, load, this.#system.front);
    const { calls } = await this.#probe(WARM_UP_MS, [0, 0]);
    assert.ok(calls.at(-1)?.isOk, 'the protected server does not respond with 200');
  }

  check(load: Load): Promise<void> {
    return checkLoad(load, this.#system.front);
  }

  async measure(load: Load, loadedMs: number): Promise<Round> {
    const term = await this.#system.readTerm();
    await untilQuiet();
    const idle = await this.#probeIdle(IDLE_PER_LOADED * loadedMs);
    const before = await this.#readVerdicts();
    const { loaded, work } = await this.#probeBeside(load, loadedMs);
    if (fillsQueue(load)) await this.#system.cancelRuns();
    const after = await this.#readVerdicts();
    const verdicts = { judged: after.judged - before.judged, kept: after.kept - before.kept };
    return { idle, loaded, work, verdicts, elections: (await this.#system.readTerm()) - term };
  }

  /** Only the idle phase has pollers, because a node would take them for load. That can only raise a ratio. */
  async #probeIdle(durationMs: number): Promise<Phase> {
    using _awake = this.#polling.keepAwake();
    return await this.#probe(durationMs);
  }

  async #probeBeside(load: Load, durationMs: number): Promise<Pick<Round, 'loaded' | 'work'>> {
    await using stack = new AsyncDisposableStack();
    const stop = await startLoad(stack, load, this.#system.front);
    await sleep(LEAD_MS);
    const loaded = await this.#probe(durationMs);
    return { loaded, work: await stop() };
  }

  async #probe(durationMs: number, pauseMs: ProbeOrder['pauseMs'] = PAUSE_MS): Promise<Phase> {
    const [calls = [], ...health] = await this.#send({ requests: this.#requests, durationMs, pauseMs });
    this.#calls += calls.filter(({ isOk }) => isOk).length;
    return { calls, health };
  }

  /** Gateways report with a delay, so this waits for the calls to be counted. Calls that stay missing are forgotten. */
  async #readVerdicts(): Promise<Verdicts> {
    for (let polls = 0; ; polls++) {
      const verdicts = await this.#system.readVerdicts();
      if (verdicts.calls >= this.#calls || verdicts.calls === 0 || polls === MOST_POLLS) {
        this.#calls = verdicts.calls;
        return verdicts;
      }
      await sleep(POLL_MS);
    }
  }
}
