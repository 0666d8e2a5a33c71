/**
 * How many batches a consumer may have at once. The window grows while the function takes calls without delay, so
 * that a backlog stays in the broker and not in the function's queue. Pure.
 */
import type { CallOutcome } from './types.ts';

/** As on Lambda. */
export const FIRST_WINDOW = 5;

export class CallWindow {
  /** The master's limit for this node. */
  limit: number;
  /** Whether the latest call succeeded without waiting for a process. */
  hasCapacity = true;
  #size = FIRST_WINDOW;

  constructor(limit: number) {
    this.limit = limit;
  }

  get size(): number {
    return Math.min(this.#size, this.limit);
  }

  /** @param lanes the batches that are being fetched or delivered */
  record(outcome: CallOutcome, lanes: number): void {
    const { size } = this;
    this.hasCapacity = outcome.type === 'value' && !outcome.isDelayed;
    // A failing function uses up the deliveries of its messages, so it gets fewer of them.
    if (outcome.type !== 'value') this.#size = Math.max(1, size >> 1);
    else if (outcome.isDelayed) this.#size = Math.max(1, size - 1);
    else if (lanes >= size) this.#size = size + 1;
  }
}
