/**
 * How a node stops politely: it says that it takes no more runs, hands leadership over, waits for its runs, and gives back
 * those that last too long. Where there is nothing to wait for it takes some milliseconds.
 */
import type { Fence } from '../../protocols/schema/attempt.ts';
import { chooseSuccessor } from '../consensus/transfer.ts';
import { pause } from '../lib/pause.ts';
import type { Clock } from '../lib/ports.ts';
import { type LeaderTransferDependencies, successorTo } from '../master/cluster/leader-transfer.ts';
import type { Worker } from '../worker/worker.ts';

/** For telling the master what is given back; else it finds out by itself. */
const TELL_MS = 2_000;

export interface GracefulShutdownOptions {
  /** How long runs are waited for. */
  readonly drainTimeout: number;
}

export interface GracefulShutdownDependencies extends LeaderTransferDependencies {
  readonly worker: Pick<Worker, 'held' | 'leave' | 'idle' | 'giveBack'>;
  /** Tells the others at once how this node stands. */
  readonly announce: () => void;
  /** Tells the master that nothing is left of an attempt. */
  readonly deliverGivenBack: (attempt: Fence) => Promise<void>;
}

export class GracefulShutdown {
  readonly #options: GracefulShutdownOptions;
  readonly #deps: GracefulShutdownDependencies;
  readonly #drains: ((signal: AbortSignal) => Promise<void>)[] = [];
  #isSaid = false;

  constructor(options: GracefulShutdownOptions, dependencies: GracefulShutdownDependencies) {
    this.#options = options;
    this.#deps = dependencies;
  }

  /** Null as long as the node stays. */
  get trouble(): string | null {
    return this.#isSaid ? 'it is being stopped and takes no runs' : null;
  }

  /** Adds work that a shutdown waits for beside the runs. The signal aborts when it waits no longer. */
  onDrain(drain: (signal: AbortSignal) => Promise<void>): void {
    this.#drains.push(drain);
  }

  /** Once it resolves the node can be stopped, and nobody misses it. `hurry`: runs are waited for no longer. */
  async say(hurry: AbortSignal): Promise<void> {
    const { worker, announce } = this.#deps;
    this.#isSaid = true;
    worker.leave();
    announce();
    await this.#handOver();
    const hasRuns = worker.held().length > 0;
    await Promise.all([hasRuns && this.#awaitRuns(hurry), this.#awaitDrains(hurry)]);
    if (!hasRuns) return;
    // It may have been elected meanwhile.
    await this.#handOver();
  }

  async #awaitDrains(hurry: AbortSignal): Promise<void> {
    const over = new AbortController();
    const drained = Promise.all(this.#drains.map((drain) => drain(over.signal)));
    await atMost(this.#deps.clock, this.#options.drainTimeout, drained, hurry);
    over.abort();
  }

  async #handOver(): Promise<void> {
    const { consensus, logger } = this.#deps;
    const status = consensus.status();
    const to = status.role === 'leader' ? (successorTo(status, this.#deps) ?? chooseSuccessor(status)) : null;
    if (to === null) return;
    const outcome = await consensus.transfer(to);
    logger.info({ to, outcome: outcome.ok ? 'done' : outcome.error.code }, 'leadership handed over');
  }

  async #awaitRuns(hurry: AbortSignal): Promise<void> {
    const { worker, clock, logger, deliverGivenBack } = this.#deps;
    const { drainTimeout: timeoutMs } = this.#options;
    logger.info(
      { runs: worker.held().length, timeoutMs },
      'waiting for runs to finish; a second signal stops them',
    );
    await atMost(clock, timeoutMs, worker.idle(), hurry);
    const rest = await worker.giveBack();
    if (rest.length === 0) return;
    logger.warn({ runs: rest.length }, 'runs returned to the queue');
    await atMost(clock, TELL_MS, Promise.all(rest.map(deliverGivenBack)));
  }
}

/** Waits for `work`, but no longer than so long, nor than until `hurry` aborts. */
async function atMost(
  clock: Clock,
  limitMs: number,
  work: Promise<unknown>,
  hurry?: AbortSignal,
): Promise<void> {
  const over = new AbortController();
  const signal = hurry === undefined ? over.signal : AbortSignal.any([hurry, over.signal]);
  await Promise.race([work.finally(() => over.abort()), pause(clock, limitMs, signal)]);
}
