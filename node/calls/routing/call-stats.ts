/**
 * Counts and latencies of the calls that this node received from clients. The statistics are stored in intervals that
 * can be summed across nodes. Pure.
 */

import type { NodeOverview } from '../../../protocols/schema/call-overview.ts';
import type { LogSelection, NodeLog, StatsRange } from '../../../protocols/schema/function-activity.ts';
import {
  type CallInterval,
  type CallSummary,
  INTERVAL_MS,
  KEPT_INTERVALS,
  LATENCY_BUCKETS,
  MAX_LISTED_VERSIONS,
  type NodeStats,
} from '../../../protocols/schema/function-activity.ts';
import type { RequestPart, RequestSelection } from '../../../protocols/schema/request-log.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { isWithin, tenantOf } from '../../../protocols/schema/tenant.ts';
import { TenantLru } from '../../base/lib/tenant-shares.ts';
import { type FunctionKey, keyOfFunction } from '../../cluster/state/task-versions.ts';
import type { LogWriter } from '../host/types.ts';
import { sumByInterval, sumCounts, sumGuarantees } from './call-counts.ts';
import {
  addInterval,
  countCall,
  emptyInterval,
  type Interval,
  latencyOf,
  sumIntervals,
  toCallInterval,
  totalsOf,
} from './call-interval.ts';
import type { DroppedLogs, FinishedCall, RequestBatch } from './types.ts';

/** The maximum number of functions whose recent statistics a node keeps in memory. */
export const MAX_FUNCTIONS = 1024;

/** The call rate is computed over the current interval and this many earlier intervals. */
const RATE_INTERVALS = 5;

interface History {
  readonly tenant: string;
  readonly name: string;
  /** Intervals by task id. */
  readonly versions: Map<string, Interval[]>;
  lastRejectedAtMs: number | null;
}

const retained = (intervals: readonly Interval[], nowMs: number): readonly Interval[] =>
  intervals.filter(({ atMs }) => atMs > nowMs - KEPT_INTERVALS * INTERVAL_MS);

export class CallStats {
  readonly #functions = new TenantLru<FunctionKey, History>(MAX_FUNCTIONS);

  record(call: FinishedCall, nowMs: number): void {
    const history = this.#historyOf(call.task);
    countCall(intervalAt(intervalsOf(history, call.task.id, nowMs), nowMs - (nowMs % INTERVAL_MS)), call);
    if (!call.answer.ok) history.lastRejectedAtMs = nowMs;
  }

  /** Adds calls from before a restart, oldest first. */
  restore(owner: Pick<Task, 'name' | 'tenant'>, taskId: string, saved: Interval): void {
    const history = this.#historyOf(owner);
    addInterval(intervalAt(intervalsOf(history, taskId, saved.atMs), saved.atMs), saved);
    if (saved.rejected > 0) history.lastRejectedAtMs = saved.atMs;
  }

  /** @param only the task ids to include; undefined includes all */
  read(key: FunctionKey, nowMs: number, only?: readonly string[]): NodeStats {
    const stored = this.#functions.peek(key)?.versions ?? new Map<string, Interval[]>();
    const versions = (only ?? [...stored.keys()])
      .map((taskId) => ({ taskId, intervals: retained(stored.get(taskId) ?? [], nowMs) }))
      .filter(({ intervals }) => intervals.length > 0);
    const all = versions.flatMap(({ intervals }) => intervals);
    return {
      intervals: [...Map.groupBy(all, ({ atMs }) => atMs).values()]
        .map((same) => toCallInterval(sumIntervals(same)))
        .sort((a, b) => a.atMs - b.atMs)
        .slice(-KEPT_INTERVALS),
      versions: versions
        .map(({ taskId, intervals }) => ({ taskId, sum: toCallInterval(sumIntervals(intervals)) }))
        .sort((a, b) => a.sum.atMs - b.sum.atMs)
        .slice(-MAX_LISTED_VERSIONS),
      ...totalsOf(sumIntervals(all)),
    };
  }

  /**
   * Returns this node's part of the call overview.
   * @param within the tenant whose functions are included, together with its sub-tenants; null for all tenants
   */
  overview(within: string | null, nowMs: number): Pick<NodeOverview, 'intervals' | 'functions'> {
    const spanMs = RATE_INTERVALS * INTERVAL_MS + (nowMs % INTERVAL_MS);
    const visible = this.recent(within, nowMs);
    return {
      // If the wall clock has stepped back, there can be more than KEPT_INTERVALS intervals.
      intervals: sumByInterval(visible.flatMap(({ intervals }) => intervals)).slice(-KEPT_INTERVALS),
      functions: visible.map(({ intervals, lastRejectedAtMs, ...named }) => {
        const counts = sumCounts(intervals);
        const recent = sumCounts(intervals.filter(({ atMs }) => atMs >= nowMs - spanMs));
        return {
          ...named,
          ...counts,
          callsPerSecond: (1000 * recent.calls) / spanMs,
          lastRejectedAtMs: counts.rejected > 0 ? lastRejectedAtMs : null,
          guarantee: sumGuarantees(intervals.map(({ guarantee }) => guarantee)),
        };
      }),
    };
  }

  /** Returns the intervals of each function that has had calls. */
  recent(
    within: string | null,
    nowMs: number,
  ): (Omit<History, 'versions'> & { readonly intervals: readonly Interval[] })[] {
    return this.#functions
      .values()
      .filter(({ tenant }) => within === null || isWithin(tenant, within))
      .map(({ versions, ...history }) => ({
        ...history,
        intervals: retained([...versions.values()].flat(), nowMs),
      }))
      .filter(({ intervals }) => intervals.length > 0);
  }

  /** Returns the intervals of these versions, unsorted. A staged version has a key of its own. */
  intervalsOf(key: FunctionKey, taskIds: readonly string[], nowMs: number): readonly Interval[] {
    const versions = this.#functions.peek(key)?.versions;
    return retained(
      taskIds.flatMap((id) => versions?.get(id) ?? []),
      nowMs,
    );
  }

  forget(key: FunctionKey): void {
    this.#functions.delete(key);
  }

  #historyOf(task: Pick<Task, 'name' | 'tenant'>): History {
    const key = keyOfFunction(task);
    let history = this.#functions.get(key);
    if (history === undefined) {
      history = { tenant: tenantOf(task), name: task.name, versions: new Map(), lastRejectedAtMs: null };
      this.#functions.set(history.tenant, key, history);
    }
    return history;
  }
}

/** Returns the intervals of a version. Adding a new version drops the versions that have no recent calls. */
function intervalsOf({ versions }: History, taskId: string, nowMs: number): Interval[] {
  const known = versions.get(taskId);
  if (known !== undefined) return known;
  for (const [id, earlier] of versions) if (retained(earlier, nowMs).length === 0) versions.delete(id);
  const intervals: Interval[] = [];
  versions.set(taskId, intervals);
  return intervals;
}

/** Returns the interval that starts at `atMs`. A new interval is appended unless the last one starts at that time. */
function intervalAt(intervals: Interval[], atMs: number): Interval {
  const last = intervals.at(-1);
  if (last?.atMs === atMs) return last;
  const counts = emptyInterval(atMs);
  if (intervals.push(counts) > KEPT_INTERVALS) intervals.shift();
  return counts;
}

export function summarize(intervals: readonly CallInterval[]): CallSummary {
  const counts = sumCounts(intervals);
  const histogram = new Array<number>(LATENCY_BUCKETS).fill(0);
  for (const { latency } of intervals)
    for (const { bucket, count } of latency) histogram[bucket] = (histogram[bucket] ?? 0) + count;
  const percentile = (share: number): number | null => {
    let seen = 0;
    for (const [bucket, count] of histogram.entries()) {
      seen += count;
      if (count > 0 && seen >= share * counts.calls) return latencyOf(bucket);
    }
    return null;
  };
  return {
    ...counts,
    coldStarts: intervals.reduce((sum, { coldStarts }) => sum + coldStarts, 0),
    p50Ms: percentile(0.5),
    p95Ms: percentile(0.95),
    p99Ms: percentile(0.99),
  };
}

/** This node's stored logs and statistics. Recording never blocks. Queries for an unknown task return no data. */
export interface CallHistory {
  /**
   * The statistics of the last 15 minutes, including calls before a restart. The caller adds new calls to these
   * statistics.
   */
  readonly recent: CallStats;
  readonly dropped: DroppedLogs;
  writerFor(task: Task): LogWriter;
  record(call: FinishedCall, nowMs: number): void;
  recordRequests(task: Task, batch: RequestBatch): void;
  /** Brings `recent` up to date with the functions that still exist after a restart or a snapshot. */
  confirm(): void;
  logs(task: Task | undefined, selection: LogSelection): Promise<NodeLog>;
  requests(task: Task | undefined, selection: RequestSelection): Promise<RequestPart[]>;
  stats(task: Task | undefined, range: StatsRange, only?: readonly string[]): Promise<NodeStats>;
}
