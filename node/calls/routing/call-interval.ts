/** The counts and the latency histogram of one interval. Pure. */
import type { TimingSums } from '../../../protocols/schema/call-timing.ts';
import {
  type CallInterval,
  type GuaranteeCounts,
  INTERVAL_MS,
  KEPT_INTERVALS,
  LATENCY_BUCKETS,
  type NodeStats,
  type StatsRange,
} from '../../../protocols/schema/function-activity.ts';
import type { CallCache } from '../../../protocols/schema/invocation.ts';
import { CacheCounts, sumGuarantees } from './call-counts.ts';
import { addTiming, NO_TIMINGS, sumTimings } from './latency-split.ts';
import type { FinishedCall, TimeRange } from './types.ts';

/** The histogram has eight buckets per doubling of latency, which keeps the error of a percentile within 5 %. */
const STEPS = 8;
const SMALLEST_MS = 1 / 32;

const bucketOf = (latencyMs: number): number =>
  Math.max(0, Math.min(LATENCY_BUCKETS - 1, Math.round(STEPS * Math.log2(latencyMs / SMALLEST_MS))));

export const latencyOf = (bucket: number): number =>
  Number((SMALLEST_MS * 2 ** (bucket / STEPS)).toPrecision(3));

export interface Interval extends Record<Exclude<keyof CallInterval, 'latency'>, number> {
  readonly latency: Map<number, number>;
  readonly cache: CacheCounts;
  readonly guarantee: Record<keyof GuaranteeCounts, number>;
  timings: TimingSums;
}

export const emptyInterval = (atMs: number): Interval => ({
  atMs,
  calls: 0,
  errors: 0,
  rejected: 0,
  coldStarts: 0,
  latency: new Map(),
  cache: new CacheCounts(),
  guarantee: { enforced: 0, emulated: 0, missed: 0, timeShared: 0 },
  timings: NO_TIMINGS,
});

const guaranteeOutcome = ({ class: cacheClass, enforcement }: CallCache): keyof GuaranteeCounts =>
  cacheClass === 'guaranteed' && (enforcement === 'enforced' || enforcement === 'emulated')
    ? enforcement
    : 'missed';

export function countCall(counts: Interval, { task, answer, latencyMs, count = 1 }: FinishedCall): void {
  if (!answer.ok) {
    counts.rejected += count;
    return;
  }
  const { type, coldStartMs, cache, timing } = answer.value;
  counts.calls += count;
  if (type === 'error') counts.errors += count;
  if (coldStartMs !== undefined) counts.coldStarts += count;
  const bucket = bucketOf(latencyMs);
  counts.latency.set(bucket, (counts.latency.get(bucket) ?? 0) + count);
  const maxSlowdown = task.settings?.maxSlowdown;
  if (timing) counts.timings = addTiming(counts.timings, timing, latencyMs, maxSlowdown);
  if (cache === undefined) return;
  counts.cache.add(cache, count);
  if (maxSlowdown === undefined) return;
  counts.guarantee[guaranteeOutcome(cache)] += count;
  if (cache.timeShared) counts.guarantee.timeShared += count;
}

export function addInterval(sum: Interval, part: Interval): void {
  for (const key of ['calls', 'errors', 'rejected', 'coldStarts'] as const) sum[key] += part[key];
  for (const key of ['enforced', 'emulated', 'missed', 'timeShared'] as const)
    sum.guarantee[key] += part.guarantee[key];
  for (const [bucket, count] of part.latency) sum.latency.set(bucket, (sum.latency.get(bucket) ?? 0) + count);
  for (const cache of part.cache.list()) sum.cache.add(cache, cache.calls);
  sum.timings = sumTimings([sum.timings, part.timings]);
}

/** Sums several intervals. The result has the timestamp of the latest interval. */
export function sumIntervals(intervals: readonly Interval[]): Interval {
  const sum = emptyInterval(intervals.reduce((latest, { atMs }) => Math.max(latest, atMs), 0));
  for (const part of intervals) addInterval(sum, part);
  return sum;
}

/** Returns an interval as nodes send it to each other. */
export function toCallInterval({
  atMs,
  calls,
  errors,
  rejected,
  coldStarts,
  latency,
}: Interval): CallInterval {
  const buckets = Array.from(latency, ([bucket, count]) => ({ bucket, count }));
  return { atMs, calls, errors, rejected, coldStarts, latency: buckets };
}

/** Returns the statistics that a node reports only for a whole time range. */
export const totalsOf = (total: Interval): Pick<NodeStats, 'cache' | 'guarantee' | 'timings'> => ({
  cache: total.cache.list(),
  guarantee: sumGuarantees([total.guarantee]),
  timings: total.timings,
});

/** Widens the range to whole intervals, and divides it into at most KEPT_INTERVALS steps. */
export function statsRangeOf(asked: TimeRange, nowMs: number): StatsRange | undefined {
  if (asked.sinceMs === undefined && asked.untilMs === undefined) return undefined;
  const untilMs = Math.ceil((asked.untilMs ?? nowMs + 1) / INTERVAL_MS) * INTERVAL_MS;
  const startMs = Math.max(0, asked.sinceMs ?? untilMs - KEPT_INTERVALS * INTERVAL_MS);
  const sinceMs = startMs - (startMs % INTERVAL_MS);
  const stepMs = Math.max(1, Math.ceil((untilMs - sinceMs) / KEPT_INTERVALS / INTERVAL_MS)) * INTERVAL_MS;
  return { sinceMs, untilMs, stepMs };
}
