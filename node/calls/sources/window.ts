/**
 * How many batches a consumer may have at once. The window grows while the function takes calls without delay, so
 * that a backlog stays in the broker and not in the function's queue. Pure.
 */
import type { CallOutcome } from './types.ts';

/** As on Lambda. */
export const FIRST_WINDOW = 5;
/** While calls are so long that none ends, the window grows at Lambda's rate of 300 a minute. */
export const GROWTH = { periodMs: 1000, calls: 5 };

export class CallWindow {
  /** The master's limit for this node. */
  limit: number;
  /** Whether the latest call succeeded without waiting for a process. */
  hasCapacity = true;
  #size = FIRST_WINDOW;
  #hasResult = false;

  constructor(limit: number) {
    this.limit = limit;
  }

  get size(): number {
    return Math.min(this.#size, this.limit);
  }

  /** @param lanes the batches that are being fetched or delivered */
  record(outcome: CallOutcome, lanes: number): void {
    const { size } = this;
    this.#hasResult = true;
    this.hasCapacity = outcome.type === 'value' && !outcome.isDelayed;
    // A failing function uses up the deliveries of its messages, so it gets fewer of them.
    if (outcome.type !== 'value') this.#size = Math.max(1, size >> 1);
    else if (outcome.isDelayed) this.#size = Math.max(1, size - 1);
    else if (lanes >= size) this.#size = size + 1;
  }

  /** Call this once per `GROWTH.periodMs`, with the number of calls in progress. Returns whether the window has grown. */
  tick(calls: number): boolean {
    const { size } = this;
    if (this.hasCapacity && !this.#hasResult && calls >= size)
      this.#size = Math.max(this.#size, size + GROWTH.calls);
    this.#hasResult = false;
    return this.size > size;
  }
}
