/** Lets timers end together. They then share one wake-up of the process, which costs more than most of their tasks. */
import type { Cancel, Clock } from './ports.ts';

export const GRID_MS = 250;

/** Shortens a delay so that it ends at a multiple of `gridMs`, unless that time has passed. */
export function onGrid(nowMs: number, delayMs: number, gridMs: number): number {
  const earlierMs = delayMs - ((nowMs + delayMs) % gridMs);
  return earlierMs > 0 ? Math.ceil(earlierMs) : delayMs;
}

const nearest = (atMs: number): number => Math.round(atMs / GRID_MS) * GRID_MS;

/**
 * Runs periodic tasks from one timer, at multiples of `GRID_MS`. The first period, and one after a late run, can differ
 * by half of that. Missed runs are not made up.
 */
export class TimerGrid {
  readonly #clock: Pick<Clock, 'after' | 'monotonicMs'>;
  readonly #entries = new Set<{ readonly periodMs: number; readonly task: () => void; dueMs: number }>();
  #timer: { readonly dueMs: number; readonly cancel: Cancel } | null = null;

  constructor(clock: Pick<Clock, 'after' | 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** @param periodMs a positive multiple of `GRID_MS` */
  every(periodMs: number, task: () => void): Cancel {
    const entry = { periodMs, task, dueMs: nearest(this.#clock.monotonicMs() + periodMs) };
    this.#entries.add(entry);
    this.#wakeBy(entry.dueMs);
    return () => {
      this.#entries.delete(entry);
      if (this.#entries.size > 0) return;
      this.#timer?.cancel();
      this.#timer = null;
    };
  }

  #wakeBy(dueMs: number): void {
    if (this.#timer !== null && this.#timer.dueMs <= dueMs) return;
    this.#timer?.cancel();
    const delayMs = Math.max(0, Math.ceil(dueMs - this.#clock.monotonicMs()));
    this.#timer = { dueMs, cancel: this.#clock.after(delayMs, () => this.#run(dueMs)) };
  }

  #run(dueMs: number): void {
    this.#timer = null;
    // A timer can fire a fraction of a millisecond early.
    const nowMs = Math.max(dueMs, this.#clock.monotonicMs());
    const due = [...this.#entries].filter((entry) => entry.dueMs <= nowMs);
    for (const entry of due) entry.dueMs = nearest(nowMs + entry.periodMs);
    this.#wakeBy(this.#entries.values().reduce((first, each) => Math.min(first, each.dueMs), Infinity));
    for (const entry of due) if (this.#entries.has(entry)) entry.task();
  }
}
