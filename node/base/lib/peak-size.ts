/** The largest input size of recent calls. Pure. */

export const PEAK_MS = 60_000;

export class PeakSize {
  readonly #periodMs: number;
  #period = 0;
  #current: number | null = null;
  #previous: number | null = null;

  /** A peak is remembered for between one and two periods. */
  constructor(periodMs = PEAK_MS) {
    this.#periodMs = periodMs;
  }

  /** Records a size, if it is known, and returns the peak. The peak is null if no recent size is known. */
  add(size: number | null, nowMs: number): number | null {
    const period = Math.floor(nowMs / this.#periodMs);
    if (period !== this.#period) {
      this.#previous = period === this.#period + 1 ? this.#current : null;
      this.#current = null;
      this.#period = period;
    }
    if (size !== null) this.#current = Math.max(size, this.#current ?? size);
    return this.#previous === null ? this.#current : Math.max(this.#previous, this.#current ?? 0);
  }
}
