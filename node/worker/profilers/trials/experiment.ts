/**
 * Times a handler's warm calls in rounds: alone and beside each kind of neighbour, in random order. Every call follows
 * the same pause, because a pause alone cools the caches. The neighbours also time themselves, which shows the
 * function's pressure without further calls.
 */
import { type Probe, pressureInterval, slowdownInterval } from '../../../../predictor/intervals.ts';
import {
  CONDITIONS,
  type Condition,
  type Interference,
  MIN_TRIAL_ROUNDS,
  type Obstacle,
} from '../../../../protocols/schema/interference.ts';
import type { Clock, Random } from '../../../base/lib/ports.ts';
import type { Totals } from './neighbour.ts';

/** Neighbours work for at most this long per call. */
export const MAX_CALL_MS = 5000;
/** Only the rounds that a confidence interval needs may start later than this. */
const MAX_TOTAL_MS = 60_000;
/** The time in which neighbours take over the cache before a call. */
const SETTLE_MS = 30;
/** Neighbours cannot time themselves during shorter calls. */
const MIN_PROBE_MS = 2;
const MAX_PROBE_MS = 100;
/** The domain is busy if other work takes this share of its CPU time in two consecutive windows. */
const BUSY_SHARE = 0.2;
const BUSY_WINDOW_MS = 400;

/** Ends the trials beside neighbours. */
export class TrialError extends Error {
  override readonly name = 'TrialError';
  readonly code: Obstacle;

  constructor(code: Obstacle) {
    super(code);
    this.code = code;
  }
}

/** The methods throw `TrialError`. */
export interface Neighbours extends Disposable {
  readonly count: number;
  set(condition: Condition): Promise<Totals>;
  /** Controls the reference: one more neighbour, which takes the function's place between calls. */
  setReference(condition: Condition): Promise<unknown>;
}

export interface TrialDependencies {
  /** Calls the handler, and returns the duration in milliseconds. @throws TrialError */
  readonly call: () => Promise<number>;
  /** @throws TrialError */
  readonly startNeighbours: () => Promise<Neighbours>;
  /** The time for which an average CPU of the domain has run anything but the function and its neighbours. */
  readonly otherWorkMs: () => number;
  readonly sleep: (ms: number) => Promise<void>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly random: Pick<Random, 'next'>;
}

type Result = Pick<Interference, 'aloneSeconds' | 'obstacle' | 'measured'>;

export class Experiment {
  readonly #deps: TrialDependencies;
  readonly #times: Record<Condition, number[]> = { alone: [], compute: [], fill: [], stream: [] };
  readonly #probes: Probe[] = [];
  #callsLeft: number;
  #window: { readonly atMs: number; readonly otherMs: number; readonly followsBusy: boolean };

  constructor(maxCalls: number, dependencies: TrialDependencies) {
    this.#callsLeft = maxCalls;
    this.#deps = dependencies;
    this.#window = this.#newWindow();
  }

  async run(): Promise<Result> {
    const { alone } = this.#times;
    const outcome = await this.#compare().then((measured) => ({ measured, obstacle: null }), obstructed);
    const failure = outcome.obstacle !== 'call-failed' && (await this.#timeAlone().catch(obstructed));
    return { ...outcome, ...failure, aloneSeconds: alone.map((ms) => ms / 1000) };
  }

  async #compare(): Promise<Result['measured']> {
    const { clock, random, sleep, startNeighbours } = this.#deps;
    const { alone, compute, fill, stream } = this.#times;
    // This check comes first: no neighbour may start on a busy domain, and calls without neighbours are distorted too.
    do await sleep(BUSY_WINDOW_MS);
    while (!this.#checkIdle());
    if (this.#callsLeft < MIN_TRIAL_ROUNDS * CONDITIONS.length) throw new TrialError('few-calls');
    using neighbours = await startNeighbours();
    const endMs = clock.monotonicMs() + MAX_TOTAL_MS;
    const hasTime = (): boolean => alone.length < MIN_TRIAL_ROUNDS || clock.monotonicMs() < endMs;
    while (this.#callsLeft >= CONDITIONS.length && hasTime()) {
      const order = CONDITIONS.map((condition) => ({ condition, key: random.next() }));
      for (const { condition } of order.sort((a, b) => a.key - b.key)) {
        await this.#trial(condition, neighbours);
        if (clock.monotonicMs() - this.#window.atMs >= BUSY_WINDOW_MS) this.#checkIdle();
      }
    }
    return {
      rounds: alone.length,
      neighbours: neighbours.count,
      compute: slowdownInterval(compute, alone),
      fill: slowdownInterval(fill, compute),
      stream: slowdownInterval(stream, compute),
      pressure: pressureInterval(this.#probes),
    };
  }

  async #trial(condition: Condition, neighbours: Neighbours): Promise<void> {
    const { sleep } = this.#deps;
    const timeSteps = async (during: () => Promise<unknown>): Promise<number> => {
      await sleep(SETTLE_MS);
      const before = await neighbours.set(condition);
      await during();
      const after = await neighbours.set(condition);
      return (after.cpuMs - before.cpuMs) / (after.steps - before.steps);
    };
    await neighbours.set(condition);
    const call = await timeSteps(() => this.#call(condition));
    const callMs = this.#times[condition].at(-1) ?? 0;
    if (callMs > MAX_CALL_MS) throw new TrialError('long-calls');
    if (condition === 'alone' || condition === 'compute' || callMs < MIN_PROBE_MS) return;
    const beside = (reference: Condition): Promise<number> =>
      timeSteps(async () => {
        await neighbours.setReference(reference);
        await sleep(Math.min(callMs, MAX_PROBE_MS));
        await neighbours.setReference('alone');
      });
    this.#probes.push({ call, compute: await beside('compute'), stream: await beside('stream') });
  }

  /** Gives the function's time even if an obstacle has ended the rounds. */
  async #timeAlone(): Promise<void> {
    while (this.#callsLeft > 0 && this.#times.alone.length < MIN_TRIAL_ROUNDS) await this.#call('alone');
  }

  async #call(condition: Condition): Promise<void> {
    this.#callsLeft -= 1;
    this.#times[condition].push(await this.#deps.call());
  }

  /** Ends the window, and returns whether the domain was idle in it. @throws TrialError after two busy windows */
  #checkIdle(): boolean {
    const before = this.#window;
    const now = this.#newWindow();
    const isBusy = now.otherMs - before.otherMs > BUSY_SHARE * (now.atMs - before.atMs);
    if (isBusy && before.followsBusy) throw new TrialError('busy');
    this.#window = { ...now, followsBusy: isBusy };
    return !isBusy;
  }

  #newWindow() {
    return { atMs: this.#deps.clock.monotonicMs(), otherMs: this.#deps.otherWorkMs(), followsBusy: false };
  }
}

function obstructed(error: unknown): Omit<Result, 'aloneSeconds'> {
  if (error instanceof TrialError) return { measured: null, obstacle: error.code };
  throw error;
}
