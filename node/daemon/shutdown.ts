/**
 * Graceful shutdown: the node announces that it takes no more runs, transfers the leadership, lets its functions load
 * elsewhere, waits for its calls and runs, and requeues any runs that take too long. A node without instances and runs
 * needs only milliseconds.
 */
import type { Fence } from '../../protocols/schema/attempt.ts';
import { pause } from '../base/lib/pause.ts';
import type { Clock } from '../base/lib/ports.ts';
import { STOP_HANDOVER_MS } from '../calls/routing/policy.ts';
import { anySuccessorTo, type LeaderTransferDependencies } from '../master/cluster/leader-transfer.ts';
import type { AttemptService } from '../worker/attempt-service.ts';

/**
 * The time limit for notifying the master of requeued runs. After a timeout, the master detects those runs by itself.
 */
const NOTIFY_TIMEOUT_MS = 2_000;

export interface GracefulShutdownOptions {
  /** How long to wait for runs, in milliseconds. */
  readonly drainTimeout: number;
}

export interface GracefulShutdownDependencies extends LeaderTransferDependencies {
  readonly attempts: Pick<AttemptService, 'held' | 'leave' | 'idle' | 'giveBack'>;
  /** Gossips this node's status immediately. */
  readonly announce: () => void;
  /** Notifies the master that an attempt was stopped and cleaned up. */
  readonly deliverGivenBack: (attempt: Fence) => Promise<void>;
}

/** The signal aborts when the shutdown waits no longer. */
type Wait = (signal: AbortSignal) => Promise<void>;

export class GracefulShutdown {
  readonly #options: GracefulShutdownOptions;
  readonly #deps: GracefulShutdownDependencies;
  readonly #moves: Wait[] = [];
  readonly #drains: Wait[] = [];
  isStopping = false;

  constructor(options: GracefulShutdownOptions, dependencies: GracefulShutdownDependencies) {
    this.#options = options;
    this.#deps = dependencies;
  }

  /** The health warning during a shutdown, otherwise null. */
  get healthWarning(): string | null {
    return this.isStopping ? 'it is being stopped and takes no runs' : null;
  }

  /** Registers a short wait during which the node still takes calls. Those calls get the whole drain timeout after it. */
  beforeDrains(move: Wait): void {
    this.#moves.push(move);
  }

  /** Registers work that a shutdown waits for in addition to the runs. */
  onDrain(drain: Wait): void {
    this.#drains.push(drain);
  }

  /** Resolves when the node can stop without disruption. When `force` aborts, it stops waiting for runs. */
  async drain(force: AbortSignal): Promise<void> {
    const { attempts, announce } = this.#deps;
    this.isStopping = true;
    attempts.leave();
    announce();
    await this.#handOver();
    const hasRuns = attempts.held().length > 0;
    await Promise.all([hasRuns && this.#awaitRuns(force), this.#awaitDrains(force)]);
    if (!hasRuns) return;
    // This node may have been elected while it was waiting.
    await this.#handOver();
  }

  async #awaitDrains(force: AbortSignal): Promise<void> {
    const { drainTimeout } = this.#options;
    await this.#awaitAll(this.#moves, Math.min(STOP_HANDOVER_MS, drainTimeout), force);
    await this.#awaitAll(this.#drains, drainTimeout, force);
  }

  async #awaitAll(waits: readonly Wait[], limitMs: number, force: AbortSignal): Promise<void> {
    const over = new AbortController();
    await atMost(this.#deps.clock, limitMs, Promise.all(waits.map((wait) => wait(over.signal))), force);
    over.abort();
  }

  async #handOver(): Promise<void> {
    const { consensus, logger } = this.#deps;
    const status = consensus.status();
    const to = status.role === 'leader' ? anySuccessorTo(status, this.#deps) : null;
    if (to === null) return;
    const outcome = await consensus.transfer(to);
    logger.info({ to, outcome: outcome.ok ? 'done' : outcome.error.code }, 'leadership handed over');
  }

  async #awaitRuns(force: AbortSignal): Promise<void> {
    const { attempts, clock, logger, deliverGivenBack } = this.#deps;
    const { drainTimeout: timeoutMs } = this.#options;
    logger.info(
      { runs: attempts.held().length, timeoutMs },
      'waiting for runs to finish; a second signal stops them',
    );
    await atMost(clock, timeoutMs, attempts.idle(), force);
    const rest = await attempts.giveBack();
    if (rest.length === 0) return;
    logger.warn({ runs: rest.length }, 'runs returned to the queue');
    await atMost(clock, NOTIFY_TIMEOUT_MS, Promise.all(rest.map(deliverGivenBack)));
  }
}

/** Waits for `work` until `limitMs` has passed or `force` aborts. */
async function atMost(
  clock: Clock,
  limitMs: number,
  work: Promise<unknown>,
  force?: AbortSignal,
): Promise<void> {
  const over = new AbortController();
  const signal = force === undefined ? over.signal : AbortSignal.any([force, over.signal]);
  await Promise.race([work.finally(() => over.abort()), pause(clock, limitMs, signal)]);
}
