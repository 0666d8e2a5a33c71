/** Lets timers end together. They then share one wake-up of the process, which costs more than most of their tasks. */
import { Deadlines } from './deadlines.ts';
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
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #deadlines: Deadlines;

  constructor(clock: Pick<Clock, 'after' | 'monotonicMs'>) {
    this.#clock = clock;
    this.#deadlines = new Deadlines(clock);
  }

  /** @param periodMs a positive multiple of `GRID_MS` */
  every(periodMs: number, task: () => void): Cancel {
    const schedule = (fromMs: number): Cancel =>
      this.#deadlines.at(nearest(fromMs + periodMs), (nowMs) => {
        cancel = schedule(nowMs);
        task();
      });
    let cancel = schedule(this.#clock.monotonicMs());
    return () => {
      cancel();
      this.#deadlines.rest();
    };
  }
}
