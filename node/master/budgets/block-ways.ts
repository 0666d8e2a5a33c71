/** Sizes the cache need of a function with a slowdown target, and counts it against the tenant's quota of ways. Pure. */

/** A peak of the input size is remembered for between one and two of these periods. */
export const PEAK_MS = 60_000;

/** The largest input size of recent calls. */
export class PeakSize {
  #period = 0;
  #current: number | null = null;
  #previous: number | null = null;

  /** Records a size, if it is known, and returns the peak. The peak is null if no recent size is known. */
  add(size: number | null, nowMs: number): number | null {
    const period = Math.floor(nowMs / PEAK_MS);
    if (period !== this.#period) {
      this.#previous = period === this.#period + 1 ? this.#current : null;
      this.#current = null;
      this.#period = period;
    }
    if (size !== null) this.#current = Math.max(size, this.#current ?? size);
    return this.#previous === null ? this.#current : Math.max(this.#previous, this.#current ?? 0);
  }
}

/**
 * Returns the ways that each process of a new block counts as. A node never gives a limited tenant's function more
 * exclusive ways than its blocks there count as. A process that counts as one way still serves calls, so only the first
 * block may use more than half of the limit.
 * @param room the tenant's limit on ways and its unused part; null without a limit
 */
export function countedWays(
  needed: number,
  room: { readonly limit: number; readonly free: number } | null,
  isFirst: boolean,
): number {
  return room === null || room.free - needed >= (isFirst ? 0 : room.limit / 2) ? needed : 1;
}
