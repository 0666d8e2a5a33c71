/**
 * Timers that are nearly always cancelled, such as time limits. They share one real timer, which a cancellation leaves
 * running, because Node rebuilds its timer list whenever the only timer of a duration is set or cleared.
 */
import type { Cancel, Clock } from './ports.ts';

const CANCELLED = (): void => undefined;

export class Deadlines {
  readonly #clock: Pick<Clock, 'after' | 'monotonicMs'>;
  readonly #entries = new Set<{ readonly dueMs: number; task: (nowMs: number) => void }>();
  #timer: { readonly dueMs: number; readonly cancel: Cancel } | null = null;

  constructor(clock: Pick<Clock, 'after' | 'monotonicMs'>) {
    this.#clock = clock;
  }

  readonly after = (delayMs: number, task: () => void): Cancel =>
    this.at(this.#clock.monotonicMs() + delayMs, task);

  at(dueMs: number, task: (nowMs: number) => void): Cancel {
    const entry = { dueMs, task };
    this.#entries.add(entry);
    this.#wakeBy(dueMs);
    return () => {
      this.#entries.delete(entry);
      // V8 chains a set's outgrown tables until a major collection, and they would keep each task's whole call alive.
      entry.task = CANCELLED;
    };
  }

  /** Stops the real timer if nothing waits for it. */
  rest(): void {
    if (this.#entries.size > 0) return;
    this.#timer?.cancel();
    this.#timer = null;
  }

  #wakeBy(dueMs: number): void {
    if (this.#timer !== null && this.#timer.dueMs <= dueMs) return;
    this.#timer?.cancel();
    const delayMs = Math.max(0, Math.ceil(dueMs - this.#clock.monotonicMs()));
    this.#timer = { dueMs, cancel: this.#clock.after(delayMs, () => this.#run(dueMs)) };
  }

  #run(firedMs: number): void {
    // A timer can fire a fraction of a millisecond early.
    const nowMs = Math.max(firedMs, this.#clock.monotonicMs());
    this.#timer = null;
    try {
      for (const entry of this.#entries)
        if (entry.dueMs <= nowMs && this.#entries.delete(entry)) entry.task(nowMs);
    } finally {
      for (const { dueMs } of this.#entries) this.#wakeBy(dueMs);
    }
  }
}
