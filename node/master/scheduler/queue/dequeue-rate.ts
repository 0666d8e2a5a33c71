/** Estimates how fast the queue drains, to tell callers when to retry if it is full. */
import type { Clock } from '../../../base/lib/ports.ts';

/** Upper bound on the suggested retry delay. */
const MAX_RETRY_SECONDS = 60;
const AVERAGED_STARTS = 16;

export class DequeueRate {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** Exponential moving average of the interval between placements. */
  #everyMs = 0;
  #lastAtMs = 0;

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** Records that a queued run was placed. */
  record(): void {
    const nowMs = this.#clock.monotonicMs();
    const sinceMs = Math.min(nowMs - this.#lastAtMs, MAX_RETRY_SECONDS * 1000);
    this.#everyMs += (sinceMs - this.#everyMs) / AVERAGED_STARTS;
    this.#lastAtMs = nowMs;
  }

  /** The estimated time for 1 % of a queue of this length to drain, after which a retry is worthwhile. */
  retryAfterSeconds(length: number): number {
    const seconds = Math.ceil((this.#everyMs * length) / 100_000);
    return Math.max(1, Math.min(MAX_RETRY_SECONDS, seconds));
  }
}
