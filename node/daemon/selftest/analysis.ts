/** The statistics of the cache self-test. Pure. */
import type { Interval } from '../../../protocols/schema/interference.ts';
import type { LatencyPoint, Verdict } from './types.ts';

/** The fewest samples whose range covers the median with 95 % confidence. */
export const MIN_ROUNDS = 6;
/** Memory latency must be at least this multiple of the last-level cache's latency to count as a step in the curve. */
const MIN_STEP = 1.5;

/** Returns the latency for a working set of `bytes`, interpolated linearly and constant beyond the curve's ends. */
export function latencyAt(curve: readonly LatencyPoint[], bytes: number): number {
  const above = curve.find((point) => point.bytes >= bytes);
  const below = curve.findLast((point) => point.bytes < bytes);
  if (above === undefined || below === undefined) return (above ?? below)?.nanoseconds ?? Number.NaN;
  const share = (bytes - below.bytes) / (above.bytes - below.bytes);
  return below.nanoseconds + share * (above.nanoseconds - below.nanoseconds);
}

/** Returns the largest working set whose latency is closer to that of the last-level cache than to that of memory. */
export function usableCache(curve: readonly LatencyPoint[], l2Bytes: number): number | null {
  const cache = latencyAt(curve, 2 * l2Bytes);
  const memory = latencyAt(curve, Infinity);
  if (memory < MIN_STEP * cache) return null;
  return curve.findLast(({ nanoseconds }) => nanoseconds <= (cache + memory) / 2)?.bytes ?? null;
}

export function isWithin(measured: Interval | null, limit: number): Verdict {
  if (measured === null) return 'not-measured';
  if (measured.high <= limit) return 'yes';
  return measured.low > limit ? 'no' : 'inconclusive';
}
