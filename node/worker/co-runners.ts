/** Tracks how many other programs shared each program's last-level cache. */
import type { Clock } from '../base/lib/ports.ts';

interface Account {
  readonly programs: number;
  /** The integral of `programs` over time up to `atMs`, in program-milliseconds. */
  readonly sum: number;
  readonly atMs: number;
}

export class CoRunnerTracker {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #byDomain = new Map<number, Account>();

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /**
   * Registers a program and returns a function to call once when the program ends. That function returns the
   * time-weighted mean number of other programs, rounded to two decimals.
   */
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
