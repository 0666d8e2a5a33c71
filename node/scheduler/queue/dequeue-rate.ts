/** How fast a queue gets on, for whoever finds it full. */
import type { Clock } from '../../lib/ports.ts';

/** Nobody is told to come back later than that. */
const LONGEST_RETRY_S = 60;
const STARTS_OF_A_MEAN = 16;

export class DequeueRate {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** Between two that got their place, by and large. */
  #everyMs = 0;
  #lastAtMs = 0;

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** One of those who waited got its place. */
  note(): void {
    const nowMs = this.#clock.monotonicMs();
    const sinceMs = Math.min(nowMs - this.#lastAtMs, LONGEST_RETRY_S * 1000);
    this.#everyMs += (sinceMs - this.#everyMs) / STARTS_OF_A_MEAN;
    this.#lastAtMs = nowMs;
  }

  /** In how long a hundredth of a queue of that length will have its place: then it is worth while to ask again. */
  retryAfterSeconds(length: number): number {
    const seconds = Math.ceil((this.#everyMs * length) / 100_000);
    return Math.max(1, Math.min(LONGEST_RETRY_S, seconds));
  }
}
