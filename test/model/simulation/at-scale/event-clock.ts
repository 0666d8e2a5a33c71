/** A virtual clock for very many timers. Time jumps from one due timer to the next. */
import { Heap, type HeapItem } from '../../../../node/base/lib/heap.ts';
import type { Cancel, Clock } from '../../../../node/base/lib/ports.ts';
import { settled } from '../../../support/fake-clock.ts';

interface Timer extends HeapItem {
  readonly atMs: number;
  /** Timers that are due at the same time fire in the order of their creation. */
  readonly number: number;
  readonly task: () => void;
}

export class EventClock implements Clock {
  readonly #timers = new Heap<Timer>((left, right) =>
    left.atMs === right.atMs ? left.number < right.number : left.atMs < right.atMs,
  );
  readonly #startMs: number;
  #passedMs = 0;
  #made = 0;

  /** @param startMs the initial wall-clock time, in ms since the epoch */
  constructor(startMs: number) {
    this.#startMs = startMs;
  }

  nowMs(): number {
    return this.#startMs + this.#passedMs;
  }

  monotonicMs(): number {
    return this.#passedMs;
  }

  after(delayMs: number, task: () => void): Cancel {
    const atMs = this.#passedMs + Math.max(0, Math.ceil(delayMs));
    const timer = { atMs, number: ++this.#made, task, place: -1 };
    this.#timers.add(timer);
    return () => this.#timers.remove(timer);
  }

  soon(task: () => void): void {
    this.after(0, task);
  }

  every(periodMs: number, task: () => void): Cancel {
    let stop: Cancel = () => {};
    const again = (): void => {
      stop = this.after(periodMs, () => {
        again();
        task();
      });
    };
    again();
    return () => stop();
  }

  /** Fires every timer that is due by `untilMs`, and lets promises settle after each instant. */
  async run(untilMs: number): Promise<void> {
    for (
      let next = this.#timers.first;
      next !== undefined && next.atMs <= untilMs;
      next = this.#timers.first
    ) {
      const { atMs } = next;
      this.#passedMs = atMs;
      for (let due: Timer | undefined = next; due?.atMs === atMs; due = this.#timers.first) {
        this.#timers.remove(due);
        due.task();
      }
      await settled();
    }
    this.#passedMs = untilMs;
  }
}
