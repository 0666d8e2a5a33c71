/** Turns the sparse call statistics of a function into rates and chart series. Pure. */
import type { FunctionStats } from '../../../client/index.ts';
import type * as Activity from '../../../protocols/schema/function-activity.ts';

/**
 * Importing `Activity.INTERVAL_MS` would add the schema library to the page. The type annotation keeps this copy equal
 * to the original.
 */
const INTERVAL_MS: typeof Activity.INTERVAL_MS = 10_000;
const MIN_SLOTS = 12;
const RATE_SLOTS = 6;

export type Interval = FunctionStats['intervals'][number];

export type Counts = Pick<Interval, 'at' | 'calls' | 'errors' | 'rejected'>;

export interface Slot<T> {
  readonly atMs: number;
  /** The statistics of this slot's interval, or undefined if it had no calls. */
  readonly interval: T | undefined;
}

/** Returns a chart slot for every interval from the first call until now. The slots cover at least two minutes. */
export function slotsOf<T extends Counts>(intervals: readonly T[], nowMs: number): readonly Slot<T>[] {
  const maxSlots: typeof Activity.KEPT_INTERVALS = 90;
  const byTime = new Map(intervals.map((interval) => [Date.parse(interval.at), interval]));
  const lastMs = Math.max(nowMs - (nowMs % INTERVAL_MS), ...byTime.keys());
  const used = (lastMs - Math.min(lastMs, ...byTime.keys())) / INTERVAL_MS + 1;
  const length = Math.min(maxSlots, Math.max(MIN_SLOTS, used));
  return Array.from({ length }, (_, index) => {
    const atMs = lastMs - (length - 1 - index) * INTERVAL_MS;
    return { atMs, interval: byTime.get(atMs) };
  });
}

/** Calls per second in about the last minute. The current interval counts only as far as it has elapsed. */
export function callRate(intervals: readonly Interval[], nowMs: number): number {
  const spanMs = (RATE_SLOTS - 1) * INTERVAL_MS + (nowMs % INTERVAL_MS);
  const recent = intervals.filter(({ at }) => Date.parse(at) >= nowMs - spanMs);
  return (1000 * recent.reduce((sum, { calls }) => sum + calls, 0)) / spanMs;
}
