/**
 * Measures how late the event loop handles an event, either because the loop was busy or because it got no CPU time.
 */
import type { Clock } from '../lib/ports.ts';

/**
 * The time between probes. It is short at first and after a late probe. A punctual event loop is probed rarely, because
 * the probes would be most of its wake-ups.
 */
const PROBE_MS = { short: 20, long: 100 };
/** A probe that is this late shortens the intervals for `MEMORY_MS`. */
const LATE_MS = 3;
/** Timers are rounded to whole milliseconds. */
const ROUNDING_MS = 1;
/** The time over which an old delay measurement loses its weight in the moving average. */
const MEMORY_MS = 1000;
/** Probing stops this long after the last call of `readMs`, so that the probe timer does not wake an idle node. */
const LINGER_MS = 1000;

/** The longest single stall that a mean delay of `LoopDelay` can contain. */
export const longestStallMs = (meanDelayMs: number): number => Math.sqrt(2 * MEMORY_MS * meanDelayMs);

export class LoopDelay {
  readonly #clock: Pick<Clock, 'after' | 'monotonicMs'>;
  /** Each probe is weighted by the time that it covers, because a long stall delays more events than a short one. */
  #weighted = { delayMs: 0, weight: 0 };
  #readAtMs = 0;
  #watchfulUntilMs = 0;
  /** The pending probe timer, or null while the delay is not being measured. */
  #probe: { readonly waitMs: number; readonly dueAtMs: number; readonly cancel: () => void } | null = null;

  constructor(clock: Pick<Clock, 'after' | 'monotonicMs'>) {
    this.#clock = clock;
  }

  /**
   * Returns the recent mean delay, including a stall that is in progress.
   * @param keepsMeasuring whether to start or prolong the measurement, without which the delay is 0
   */
  readMs(keepsMeasuring = true): number {
    if (keepsMeasuring) this.#readAtMs = this.#clock.monotonicMs();
    else if (this.#probe === null) return 0;
    if (this.#probe === null) {
      this.#weighted = { delayMs: 0, weight: 0 };
      this.#watchfulUntilMs = this.#readAtMs + MEMORY_MS;
      this.#schedule();
    }
    const { delayMs, weight } = this.#withProbe();
    return delayMs / weight;
  }

  stop(): void {
    this.#probe?.cancel();
    this.#probe = null;
  }

  #schedule(): void {
    const nowMs = this.#clock.monotonicMs();
    const waitMs = PROBE_MS[nowMs < this.#watchfulUntilMs ? 'short' : 'long'];
    const dueAtMs = nowMs + waitMs;
    const cancel = this.#clock.after(waitMs, () => {
      const firedAtMs = this.#clock.monotonicMs();
      if (firedAtMs - dueAtMs >= LATE_MS) this.#watchfulUntilMs = firedAtMs + MEMORY_MS;
      this.#weighted = this.#withProbe();
      this.#probe = null;
      // A stall delays the readers too, so it must not end the measurement before they have seen it.
      if (dueAtMs - this.#readAtMs < LINGER_MS) this.#schedule();
    });
    this.#probe = { waitMs, dueAtMs, cancel };
  }

  #withProbe(): { delayMs: number; weight: number } {
    const nowMs = this.#clock.monotonicMs();
    const lateMs = Math.max(0, nowMs - (this.#probe?.dueAtMs ?? nowMs) - ROUNDING_MS);
    const coveredMs = (this.#probe?.waitMs ?? 0) + lateMs;
    const kept = Math.exp(-coveredMs / MEMORY_MS);
    const { delayMs, weight } = this.#weighted;
    // An event that arrives during a stall waits for half of the stall on average.
    return { delayMs: delayMs * kept + (lateMs * lateMs) / 2, weight: weight * kept + coveredMs };
  }
}
