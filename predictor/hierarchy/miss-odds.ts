/**
 * The probability that an access misses, by reuse distance, under random page placement: with k ways, a line is
 * evicted once k other lines have entered its set. The number of lines that enter a set has a Poisson distribution.
 *
 * A non-inclusive LLC is a victim cache. An access reaches it only after missing the L2, and competes only with lines
 * that the L2 has evicted. An inclusive LLC evicts lines from the L2 as well, so the L2 saves it no misses.
 */
import type { Hierarchy } from '../../protocols/schema/simulation.ts';
import { LINE_BYTES } from '../cachegrind.ts';
import { poissonTail } from '../onepass/counts.ts';
import type { CacheGeometry } from '../types.ts';

export const BINS_PER_DOUBLING = 16;
const NEAREST_BYTES = 4096;
/** The reuse distance of each bin, up to 32 GiB. */
export const BIN_BYTES = Float64Array.from(
  { length: 23 * BINS_PER_DOUBLING + 1 },
  (_, bin) => NEAREST_BYTES * 2 ** (bin / BINS_PER_DOUBLING),
);
/**
 * The assumed L2 associativity. Servers have 8 to 20 ways. Assuming 8 is conservative, because the fewest ways give
 * the most conflict misses.
 */
const L2_WAYS = 8;
const MAX_TABLES = 256;

/** Returns a fractional bin index, clamped to the range of the bins. */
export const binOf = (bytes: number): number =>
  Math.min(BIN_BYTES.length - 1, Math.log2(Math.max(1, bytes / NEAREST_BYTES)) * BINS_PER_DOUBLING);

/**
 * Fills in the defaults of a cache hierarchy. An LLC of unknown kind is treated as inclusive, so that the ways needed
 * are never underestimated.
 */
export const hierarchyOf = ({ l2Bytes = 0, inclusive = true }: Partial<Hierarchy>): Hierarchy => ({
  l2Bytes,
  inclusive,
});

/** Returns the L2 bytes that a core can use in addition to its LLC ways. */
export function privateBytes(geometry: Partial<Hierarchy>): number {
  const { l2Bytes, inclusive } = hierarchyOf(geometry);
  return inclusive ? 0 : l2Bytes;
}

/**
 * Returns the sum of `counts` weighted by the miss probabilities `odds`, with all distances scaled by 2^`doublings`.
 */
export function weighted(counts: Float64Array, odds: Float64Array, doublings = 0): number {
  const shift = Math.round(doublings * BINS_PER_DOUBLING);
  let sum = 0;
  for (let bin = Math.max(0, -shift); bin < counts.length; bin++)
    sum += (counts[bin] as number) * (bin + shift < odds.length ? (odds[bin + shift] as number) : 1);
  return sum;
}

export class MissOdds {
  static readonly #tables = new Map<string, MissOdds>();
  readonly l2: Float64Array;
  /** Expected competing lines per LLC set. */
  readonly #means: Float64Array;
  readonly #byWays: Float64Array[];
  /**
   * For each bin, the probability that an access misses with the last way count in `#byWays` but hits with one more
   * way.
   */
  readonly #saved: Float64Array;

  static of(geometry: CacheGeometry): MissOdds {
    const key = `${geometry.wayBytes} ${geometry.l2Bytes} ${geometry.inclusive}`;
    const tables = MissOdds.#tables;
    const odds = tables.get(key) ?? new MissOdds(geometry);
    if (tables.size >= MAX_TABLES) tables.clear();
    tables.set(key, odds);
    return odds;
  }

  private constructor(geometry: CacheGeometry) {
    const l2WayBytes = (geometry.l2Bytes ?? 0) / L2_WAYS;
    const isVictim = privateBytes(geometry) > 0;
    const atLeast = (lines: number, bytes: number): number =>
      l2WayBytes < LINE_BYTES ? 1 : poissonTail(lines, bytes / l2WayBytes);
    // The bytes that the L2 evicts over this reuse distance: a set's expected overflow, E[max(0, N - ways)], for all
    // sets.
    const evicted = (bytes: number): number =>
      Math.max(0, bytes * atLeast(L2_WAYS, bytes) - L2_WAYS * l2WayBytes * atLeast(L2_WAYS + 1, bytes));
    this.l2 = BIN_BYTES.map((bytes) => atLeast(L2_WAYS, bytes));
    this.#means = BIN_BYTES.map((bytes) => (isVictim ? evicted(bytes) : bytes) / geometry.wayBytes);
    const reaching = isVictim ? this.l2 : BIN_BYTES.map(() => 1);
    this.#byWays = [reaching];
    this.#saved = this.#means.map((mean, bin) => (reaching[bin] ?? 1) * Math.exp(-mean));
  }

  llc(ways: number): Float64Array {
    const saved = this.#saved;
    for (let next = this.#byWays.length; next <= ways; next++) {
      const odds = (this.#byWays[next - 1] as Float64Array).slice();
      for (let bin = 0; bin < odds.length; bin++) {
        odds[bin] = Math.max(0, (odds[bin] ?? 0) - (saved[bin] ?? 0));
        saved[bin] = ((saved[bin] ?? 0) * (this.#means[bin] ?? 0)) / next;
      }
      this.#byWays.push(odds);
    }
    return this.#byWays[ways] as Float64Array;
  }
}
