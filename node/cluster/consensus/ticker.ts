/**
 * Gives the core its ticks, and sleeps through those that only advance its counters (`quiet.ts`). Such ticks are
 * delivered in a batch, before the next input or with the next tick that matters.
 *
 * Ticks that a pause of this process has missed are not made up. A pause does not mean that peers were silent, and the
 * messages that they sent during the pause are read before the next tick.
 */
import type { Cancel, Clock } from '../../base/lib/ports.ts';

export interface TickerDependencies {
  readonly quietTicks: () => number;
  /** Steps the core with this many ticks. */
  readonly onDue: (ticks: number) => void;
  readonly clock: Pick<Clock, 'after' | 'monotonicMs'>;
}

export class Ticker {
  readonly #tickMs: number;
  readonly #deps: TickerDependencies;
  #tickedAtMs: number;
  /** The pending timer, and the number of ticks that it will deliver. */
  #timer: { ticks: number; readonly cancel: Cancel } | null = null;
  #isStopped = false;

  constructor({ tickMs }: { readonly tickMs: number }, dependencies: TickerDependencies) {
    this.#tickMs = tickMs;
    this.#deps = dependencies;
    this.#tickedAtMs = dependencies.clock.monotonicMs();
  }

  /** Returns the number of quiet ticks that have passed. Step the core with them before any other input. */
  takePassed(): number {
    const timer = this.#timer;
    if (timer === null || timer.ticks === 1) return 0;
    const passed = Math.floor((this.#deps.clock.monotonicMs() - this.#tickedAtMs) / this.#tickMs);
    const ticks = Math.max(0, Math.min(passed, timer.ticks - 1, this.#deps.quietTicks()));
    timer.ticks -= ticks;
    this.#tickedAtMs += ticks * this.#tickMs;
    return ticks;
  }

  /** Sets the timer for the next tick that matters. Call this at the start, and after every step of the core. */
  schedule(): void {
    const { quietTicks, onDue, clock } = this.#deps;
    const ticks = quietTicks() + 1;
    if (this.#isStopped || ticks === this.#timer?.ticks) return;
    this.#timer?.cancel();
    const nowMs = clock.monotonicMs();
    this.#tickedAtMs = Math.max(this.#tickedAtMs, nowMs - this.#tickMs);
    const cancel = clock.after(Math.ceil(this.#tickedAtMs + ticks * this.#tickMs - nowMs), () => {
      this.#timer = null;
      this.#tickedAtMs = clock.monotonicMs();
      onDue(timer.ticks);
    });
    const timer = { ticks, cancel };
    this.#timer = timer;
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#timer = null;
  }
}
