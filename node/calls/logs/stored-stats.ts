/**
 * Statistics on disk. A record covers the calls of one version in all or part of one interval. Readers sum the
 * records.
 */
import { TIMING_SUMS, TimingSums } from '../../../protocols/schema/call-timing.ts';
import { isValid } from '../../../protocols/schema/check.ts';
import {
  CacheCount,
  CallInterval,
  GuaranteeCounts,
  type LogGap,
  MAX_LISTED_VERSIONS,
  type NodeStats,
  type StatsRange,
} from '../../../protocols/schema/function-activity.ts';
import {
  addInterval,
  emptyInterval,
  type Interval,
  toCallInterval,
  totalsOf,
} from '../routing/call-interval.ts';
import { sumTimings } from '../routing/latency-split.ts';
import { type ScanPace, type ScanRange, scan } from './scan.ts';
import type { Position, Series } from './series.ts';

export interface StatsRecord {
  readonly taskId: string;
  readonly interval: Interval;
}

export function fieldsOfStats({ taskId, interval }: StatsRecord): unknown[] {
  const { calls, errors, rejected, coldStarts, guarantee, cache, latency, timings } = interval;
  return [
    taskId,
    [
      calls,
      errors,
      rejected,
      coldStarts,
      guarantee.enforced,
      guarantee.emulated,
      guarantee.missed,
      guarantee.timeShared,
    ],
    cache.list().map((each) => [each.class, each.ways, each.enforcement, each.calls]),
    [...latency],
    TIMING_SUMS.map((key) => Number(timings[key].toFixed(3))),
  ];
}

const isTable = (value: unknown): value is unknown[][] => Array.isArray(value) && value.every(Array.isArray);

/** Records of older releases have neither the sums of timings nor a count of time-shared calls. */
function decode(
  { atMs }: Position,
  [taskId, counts, caches, buckets, sums = []]: unknown[],
): StatsRecord | null {
  if (typeof taskId !== 'string' || !Array.isArray(counts) || !isTable(caches) || !isTable(buckets))
    return null;
  const [calls, errors, rejected, coldStarts, enforced, emulated, missed, timeShared = 0] = counts;
  const guarantee = { enforced, emulated, missed, timeShared };
  const timings: unknown =
    Array.isArray(sums) && Object.fromEntries(TIMING_SUMS.map((key, at) => [key, sums[at] ?? 0]));
  if (!isValid(TimingSums, timings)) return null;
  const latency = buckets.map(([bucket, count]) => ({ bucket, count }));
  const plain = { atMs, calls, errors, rejected, coldStarts };
  if (!isValid(CallInterval, { ...plain, latency }) || !isValid(GuaranteeCounts, guarantee)) return null;
  const interval = {
    ...emptyInterval(atMs),
    ...plain,
    guarantee,
    timings: sumTimings([timings]),
    latency: new Map(buckets as [number, number][]),
  };
  for (const [cacheClass, ways, enforcement, count] of caches) {
    const cache: unknown = { class: cacheClass, ways, enforcement, calls: count };
    if (!isValid(CacheCount, cache)) return null;
    interval.cache.add(cache, cache.calls);
  }
  return { taskId, interval };
}

/** Visits the records, newest first. */
export async function scanStats(
  series: Series,
  range: Omit<ScanRange, 'after'>,
  visit: (record: StatsRecord) => void,
  pace: ScanPace,
): Promise<LogGap[]> {
  const { gaps } = await scan(series, {
    ...range,
    after: 0,
    isForward: false,
    pace,
    decode,
    take: (record) => {
      visit(record);
      return true;
    },
  });
  return gaps;
}

function sumAt<K>(sums: Map<K, Interval>, key: K, atMs: number): Interval {
  const sum = sums.get(key) ?? emptyInterval(atMs);
  sums.set(key, sum);
  return sum;
}

/**
 * Sums the stored statistics of a time range.
 * @param only the task ids to include; undefined includes all
 */
export async function readStats(
  series: Series,
  range: StatsRange,
  only: readonly string[] | undefined,
  pace: ScanPace,
): Promise<NodeStats> {
  const total = emptyInterval(0);
  const steps = new Map<number, Interval>();
  const versions = new Map<string, Interval>();
  const add = ({ taskId, interval }: StatsRecord): void => {
    if (only !== undefined && !only.includes(taskId)) return;
    const stepMs = interval.atMs - ((interval.atMs - range.sinceMs) % range.stepMs);
    for (const sum of [total, sumAt(steps, stepMs, stepMs), sumAt(versions, taskId, interval.atMs)])
      addInterval(sum, interval);
  };
  const gaps = await scanStats(series, range, add, pace);
  return {
    intervals: [...steps.values()].map(toCallInterval).sort((a, b) => a.atMs - b.atMs),
    versions: [...versions]
      .slice(0, MAX_LISTED_VERSIONS)
      .map(([taskId, sum]) => ({ taskId, sum: toCallInterval(sum) })),
    ...totalsOf(total),
    gaps,
  };
}
