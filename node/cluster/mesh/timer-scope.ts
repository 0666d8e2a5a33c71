import type { Cancel, Clock } from '../../base/lib/ports.ts';

/** A clock whose timers are all cancelled by `stop`, so that no timer keeps the process or a test alive. */
export class TimerScope implements Clock {
  readonly #clock: Clock;
  readonly #pending = new Set<Cancel>();
  #stopped = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  nowMs(): number {
    return this.#clock.nowMs();
  }

  monotonicMs(): number {
    return this.#clock.monotonicMs();
  }

  after(delayMs: number, task: () => void): Cancel {
    return this.#track((done) =>
      this.#clock.after(delayMs, () => {
        done();
        task();
      }),
    );
  }

  soon(task: () => void): void {
    this.#clock.soon(() => {
      if (!this.#stopped) task();
    });
  }

  every(periodMs: number, task: () => void): Cancel {
    return this.#track(() => this.#clock.every(periodMs, task));
  }

  /** Cancels all timers. Timers that are set later never fire. */
  stop(): void {
    this.#stopped = true;
    for (const cancel of this.#pending) cancel();
    this.#pending.clear();
  }

  #track(start: (done: () => void) => Cancel): Cancel {
    if (this.#stopped) return () => {};
    const cancel = start(() => this.#pending.delete(cancel));
    this.#pending.add(cancel);
    return () => {
      this.#pending.delete(cancel);
      cancel();
    };
  }
}
