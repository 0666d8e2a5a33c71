/** The time for which the node has paused a process or made it wait for swap, and time limits that exclude it. */
import type { Cancel, Clock } from './ports.ts';

/** The longest delay that Node's timers support, about 24 days. */
export const LONGEST_TIMER_MS = 2 ** 31 - 1;

export class PausedTime {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #listeners = new Set<(isPaused: boolean) => void>();
  #isPaused = false;
  #isWaking = false;
  #earlierMs = 0;
  #sinceMs: number | null = null;

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  /** The total of all pauses, including the current one. */
  get pausedMs(): number {
    return this.#earlierMs + (this.#sinceMs === null ? 0 : this.#clock.monotonicMs() - this.#sinceMs);
  }

  record(isPaused: boolean): void {
    this.#isPaused = isPaused;
    this.#update();
  }

  /** A process that gets its memory back from swap is not paused, but that time counts as a pause. */
  recordWaking(isWaking: boolean): void {
    this.#isWaking = isWaking;
    this.#update();
  }

  /** Calls the listener at each change, and at once during a pause. */
  watchPauses(listener: (isPaused: boolean) => void): Cancel {
    this.#listeners.add(listener);
    if (this.#sinceMs !== null) listener(true);
    return () => void this.#listeners.delete(listener);
  }

  #update(): void {
    const counts = this.#isPaused || this.#isWaking;
    if (counts === (this.#sinceMs !== null)) return;
    this.#earlierMs = this.pausedMs;
    this.#sinceMs = counts ? this.#clock.monotonicMs() : null;
    for (const listener of this.#listeners) listener(counts);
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
