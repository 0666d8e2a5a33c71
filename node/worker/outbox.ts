/** Retries each report until a master accepts it, so that a result survives a change of master. */
import type { AttemptReport } from '../../protocols/schema/attempt.ts';
import { type BackOffRange, backOff, withJitter } from '../base/lib/back-off.ts';
import { pause } from '../base/lib/pause.ts';
import type { Clock, Logger, Random } from '../base/lib/ports.ts';

/** `retry` means that no master was reachable, or that the node that received the report could not decide. */
export type Delivery = 'accepted' | 'stale' | 'retry';

const RETRY: BackOffRange = { firstMs: 100, longestMs: 5000 };

export interface OutboxDependencies {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  deliver(report: AttemptReport): Promise<Delivery>;
}

export class Outbox {
  readonly #deps: OutboxDependencies;
  readonly #stop = new AbortController();

  constructor(dependencies: OutboxDependencies) {
    this.#deps = dependencies;
  }

  /**
   * Delivers a report, retrying until a master accepts it or calls it stale. Resolves with null if `abandon` aborts or
   * the outbox stops first. Never rejects.
   */
  async send(report: AttemptReport, abandon: AbortSignal): Promise<'accepted' | 'stale' | null> {
    const { clock, random, logger } = this.#deps;
    const quit = AbortSignal.any([abandon, this.#stop.signal]);
    const { runId, attempt } = report;
    for (let failures = 0; !quit.aborted; failures++) {
      // A delivery that hangs must not delay the daemon's shutdown.
      const delivery = await unlessAborted(quit, this.#try(report));
      if (delivery === 'accepted' || delivery === 'stale') return delivery;
      const delayMs = withJitter(backOff(RETRY, failures), random);
      logger.debug({ runId, attempt, delayMs }, 'report was not accepted and will be retried');
      await pause(clock, delayMs, quit);
    }
    return null;
  }

  /** Abandons all pending reports. */
  stop(): void {
    this.#stop.abort();
  }

  async #try(report: AttemptReport): Promise<Delivery> {
    try {
      return await this.#deps.deliver(report);
    } catch (error) {
      this.#deps.logger.warn({ err: error, runId: report.runId }, 'report could not be delivered');
      return 'retry';
    }
  }
}

/**
 * Resolves with the result of `work`, or with null as soon as `signal` aborts. The abort listener is removed
 * afterwards, because Node never collects a signal from `AbortSignal.any` that still has a listener.
 */
export async function unlessAborted<T>(signal: AbortSignal, work: Promise<T>): Promise<T | null> {
  const aborted = Promise.withResolvers<null>();
  const giveUp = () => aborted.resolve(null);
  signal.addEventListener('abort', giveUp, { once: true });
  if (signal.aborted) giveUp();
  try {
    return await Promise.race([work, aborted.promise]);
  } finally {
    signal.removeEventListener('abort', giveUp);
  }
}
