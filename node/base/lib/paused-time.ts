/** The time for which the node has paused a process, and time limits that exclude it. */
import type { Cancel, Clock } from './ports.ts';

/** The longest delay that Node's timers support, about 24 days. */
export const LONGEST_TIMER_MS = 2 ** 31 - 1;

export class PausedTime {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #listeners = new Set<(isPaused: boolean) => void>();
  #earlierMs = 0;
  #sinceMs: number | null = null;

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  get isPaused(): boolean {
    return this.#sinceMs !== null;
  }

  /** The total of all pauses, including the current one. */
  get pausedMs(): number {
    return this.#earlierMs + (this.#sinceMs === null ? 0 : this.#clock.monotonicMs() - this.#sinceMs);
  }

  record(isPaused: boolean): void {
    this.#earlierMs = this.pausedMs;
    this.#sinceMs = isPaused ? this.#clock.monotonicMs() : null;
    for (const listener of this.#listeners) listener(isPaused);
  }

  /** Calls the listener at each change, and at once during a pause. */
  watchPauses(listener: (isPaused: boolean) => void): Cancel {
    this.#listeners.add(listener);
    if (this.isPaused) listener(true);
    return () => void this.#listeners.delete(listener);
  }
}

/** Calls `task` once a process has spent `limitMs` outside pauses. The limit may be of any length. */
export function afterUnpaused(
  clock: Pick<Clock, 'after'>,
  process: Pick<PausedTime, 'pausedMs'> | undefined,
  limitMs: number,
  task: () => void,
): Cancel {
  const wait = (leftMs: number): Cancel => {
    const beforeMs = process?.pausedMs ?? 0;
    const delayMs = Math.min(leftMs, LONGEST_TIMER_MS);
    return clock.after(delayMs, () => {
      // A timer that fires late must not give back more time than it was set for.
      const restMs = leftMs - delayMs + Math.min(delayMs, (process?.pausedMs ?? 0) - beforeMs);
      if (restMs > 0) cancel = wait(restMs);
      else task();
    });
  };
  let cancel = wait(limitMs);
  return () => cancel();
}
