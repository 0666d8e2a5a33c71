/** Retry delays ("Exponential Backoff and Jitter", AWS Architecture Blog, 2015). */
import type { Random } from './ports.ts';

export interface BackOffRange {
  readonly firstMs: number;
  readonly longestMs: number;
}

/**
 * The delay in milliseconds after `failures` earlier failures in a row. The delay doubles with each failure, up to
 * `longestMs`.
 */
export function backOff({ firstMs, longestMs }: BackOffRange, failures: number): number {
  return Math.min(longestMs, firstMs * 2 ** failures);
}

/** Adds jitter: returns between half and all of the delay, so that many nodes do not retry at the same moment. */
export function withJitter(delayMs: number, random: Random): number {
  return delayMs * (0.5 + random.next() / 2);
}
