/** Decides when a function may start its next process after a crash or a load failure. */
import type { WorkerReport } from '../../../protocols/schema/budget.ts';
import { WORKER_RECOVERED_MS, WORKER_STEADY_MS } from '../../../protocols/schema/process-types.ts';
import { backOff } from '../../base/lib/back-off.ts';
import type { Fault } from '../../worker/process/faults.ts';

/**
 * This many consecutive crashed processes are replaced without backoff, so that one bad event does not delay the next
 * call.
 */
const FREE_RESTARTS = 2;
/** The backoff after a crash. Calls wait until it has passed. */
const AFTER_CRASH = { firstMs: 50, longestMs: 1000 };
/** The backoff after the handler failed to load. Calls fail immediately until it has passed. */
const AFTER_INIT_FAILURE = { firstMs: 100, longestMs: 10_000 };

/** The backoff of a worker. */
const AFTER_WORKER_END = { firstMs: 1000, longestMs: 60_000 };

export type WorkerExits = Pick<WorkerReport, 'exits' | 'ranMs' | 'reason'>;
export const NO_EXITS: WorkerExits = { exits: 0, ranMs: 0, reason: '' };

export class RestartPolicy {
  /** Why the last process could not load the handler. */
  initFault: Fault | null = null;
  /** Counted for the processes that should always run: workers and always-on instances. */
  workerExits: WorkerExits = NO_EXITS;
  #failures = 0;
  #notBeforeMs = Number.NEGATIVE_INFINITY;

  /** Whether to replace a process before a call needs one. */
  get isEager(): boolean {
    return this.initFault === null && this.#failures <= FREE_RESTARTS;
  }

  delayMs(nowMs: number): number {
    return Math.max(0, this.#notBeforeMs - nowMs);
  }

  recordLoad(): void {
    this.initFault = null;
  }

  /** @param isClean whether the process exited with status 0, as one does that ends after a number of jobs */
  countExit(ranMs: number, isClean: boolean, reason: string): void {
    const hadRecovered = ranMs >= (isClean ? WORKER_STEADY_MS : WORKER_RECOVERED_MS);
    const exits = hadRecovered ? 1 : this.workerExits.exits + 1;
    this.workerExits = { exits, ranMs: Math.round(ranMs), reason };
  }

  recordWorkerEnd(ranMs: number, isClean: boolean, reason: string, nowMs: number): void {
    this.countExit(ranMs, isClean, reason);
    this.#notBeforeMs = nowMs + backOff(AFTER_WORKER_END, this.workerExits.exits - 1);
  }

  recordEnd(hasServed: boolean, initFault: Fault | null, nowMs: number): void {
    this.#failures = hasServed ? 1 : this.#failures + 1;
    this.initFault = initFault;
    this.#notBeforeMs = nowMs;
    if (initFault !== null) this.#notBeforeMs += backOff(AFTER_INIT_FAILURE, this.#failures - 1);
    else if (!this.isEager) this.#notBeforeMs += backOff(AFTER_CRASH, this.#failures - FREE_RESTARTS - 1);
  }
}
