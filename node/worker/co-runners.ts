/** How many other programs each one had beside it in its last-level cache. */
import type { Clock } from '../lib/ports.ts';

interface Account {
  readonly programs: number;
  /** Programs times milliseconds, up to `atMs`. */
  readonly sum: number;
  readonly atMs: number;
}

export class CoRunnerTracker {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #byDomain = new Map<number, Account>();

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** @returns to be called once, when the program is over: tells how many others there were on average, to two places */
  enter(domain: number): () => number {
    const from = this.#count(domain, 1);
    return () => {
      const { sum, atMs, programs } = this.#count(domain, -1);
      const others = atMs > from.atMs ? (sum - from.sum) / (atMs - from.atMs) - 1 : programs;
      return Math.max(0, Math.round(100 * others) / 100);
    };
  }

  #count(domain: number, by: 1 | -1): Account {
    const nowMs = this.#clock.monotonicMs();
    const { programs = 0, sum = 0, atMs = nowMs } = this.#byDomain.get(domain) ?? {};
    const account = { programs: programs + by, sum: sum + programs * (nowMs - atMs), atMs: nowMs };
    this.#byDomain.set(domain, account);
    return account;
  }
}
