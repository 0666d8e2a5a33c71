/** Virtual time, which jumps from one due timer to the next. */
import { Heap, type HeapItem } from '../../node/base/lib/heap.ts';
import type { Cancel, Clock } from '../../node/base/lib/ports.ts';

interface Timer extends HeapItem {
  readonly atMs: number;
  /** Timers that are due at the same time fire in the order of their creation. */
  readonly order: number;
  readonly task: () => void;
}

interface VirtualClockOptions {
  /** The wall time at the monotonic time 0. @default 0 */
  readonly epochMs?: number;
  /** The monotonic time at the start. @default 0 */
  readonly startMs?: number;
  /** Whether delays are rounded up to whole milliseconds. @default false */
  readonly roundsUp?: boolean;
}

export class VirtualClock implements Clock {
  /** How many timers have fired. */
  fired = 0;
  readonly #timers = new Heap<Timer>((left, right) =>
    left.atMs === right.atMs ? left.order < right.order : left.atMs < right.atMs,
  );
  readonly #pending = new Set<Timer>();
  readonly #options: VirtualClockOptions;
  #nowMs: number;
  #made = 0;

  constructor(options: VirtualClockOptions = {}) {
    this.#options = options;
    this.#nowMs = options.startMs ?? 0;
  }

  nowMs(): number {
    return (this.#options.epochMs ?? 0) + this.#nowMs;
  }

  monotonicMs(): number {
    return this.#nowMs;
  }

  after(delayMs: number, task: () => void): Cancel {
    return this.#add(delayMs, task);
  }

  #add(delayMs: number, task: () => void): Cancel {
    const atMs = this.#nowMs + (this.#options.roundsUp ? Math.max(0, Math.ceil(delayMs)) : delayMs);
    const timer = { atMs, order: this.#made++, task, place: -1 };
    this.#timers.add(timer);
    this.#pending.add(timer);
    return () => this.#remove(timer);
  }

  soon(task: () => void): void {
    this.after(0, task);
  }

  every(periodMs: number, task: () => void): Cancel {
    const tick = (): void => {
      cancel = this.#add(Math.max(1, periodMs), tick);
      task();
    };
    let cancel = this.#add(periodMs, tick);
    return () => cancel();
  }

  /** Returns the delays of the pending timers in ascending order. */
  pending(): number[] {
    return Array.from(this.#pending, ({ atMs }) => atMs - this.#nowMs).sort((left, right) => left - right);
  }

  /** Fires the next timer, if it is due by `untilMs`. */
  fireNext(untilMs = Number.POSITIVE_INFINITY): boolean {
    const next = this.#timers.first;
    if (next === undefined || next.atMs > untilMs) return false;
    this.#remove(next);
    this.#nowMs = Math.max(this.#nowMs, next.atMs);
    this.fired++;
    next.task();
    return true;
  }

  /** Fires each timer that is due by `untilMs`, in order and at its due time. Stops early once `isDone`. */
  advanceTo(untilMs: number, isDone: () => boolean = () => false): void {
    while (!isDone() && this.fireNext(untilMs));
    if (!isDone()) this.#nowMs = Math.max(this.#nowMs, untilMs);
  }

  /** Like `advanceTo`, but lets promises settle after each instant. */
  async run(untilMs: number): Promise<void> {
    while (this.fireNext(untilMs)) {
      this.advanceTo(this.#nowMs);
      await settled();
    }
    this.advanceTo(untilMs);
  }

  /** Simulates an event loop that is blocked for `byMs`. Each timer that became due fires once, late. */
  async block(byMs: number): Promise<void> {
    this.#nowMs += byMs;
    this.advanceTo(this.#nowMs);
    await settled();
  }

  #remove(timer: Timer): void {
    this.#timers.remove(timer);
    this.#pending.delete(timer);
  }
}

/** Resolves after all pending promise callbacks have run. */
export function settled(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
