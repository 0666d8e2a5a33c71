/**
 * Prometheus metrics of the direct invocations that enter at this node. Their labels name the functions of all
 * tenants.
 */
import { Counter, Registry } from 'prom-client';
import { MISS_CAUSES, PHASES, type TimingSums } from '../../../protocols/schema/call-timing.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { TenantLru } from '../../base/lib/tenant-shares.ts';
import { CacheCounts } from '../../calls/routing/call-counts.ts';
import { addTiming, NO_TIMINGS } from '../../calls/routing/latency-split.ts';
import type { FinishedCall } from '../../calls/routing/types.ts';
import { WeightedHistogram } from './weighted-histogram.ts';

/** Bounds the number of series. */
export const MAX_METRIC_FUNCTIONS = 500;
const OUTCOMES = ['success', 'error', 'rejected'] as const;
const PHASE_LABELS = {
  platformMs: 'platform',
  queueMs: 'queue',
  coldStartMs: 'cold_start',
  cpuWaitMs: 'cpu_wait',
  computeMs: 'compute',
  ownWaitMs: 'own_wait',
  unknownMs: 'unknown',
};

interface FunctionSeries {
  readonly labels: Record<'tenant' | 'function', string>;
  readonly cache: CacheCounts;
  timings: TimingSums;
  timeShared: number;
}

type Row = readonly [labels: Record<string, string | number>, value: number];

export class InvocationMetrics {
  readonly registry = new Registry();
  readonly #latency = new WeightedHistogram(
    {
      name: 'fsched_invocation_duration_seconds',
      help: 'Latency of direct invocations, including queueing and cold starts. The outcome is success, error or rejected.',
      labelNames: ['tenant', 'function', 'outcome'],
      buckets: [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 1, 2.5, 10, 60],
    },
    this.registry,
  );
  readonly #coldStarts = new Counter({
    name: 'fsched_invocation_cold_starts_total',
    help: 'Direct invocations that waited for their process to start.',
    labelNames: ['tenant', 'function'],
    registers: [this.registry],
  });
  readonly #functions = new TenantLru<string, FunctionSeries>(MAX_METRIC_FUNCTIONS, ({ labels }) => {
    this.#coldStarts.remove(labels);
    for (const outcome of OUTCOMES) this.#latency.remove({ ...labels, outcome });
  });

  constructor() {
    this.#addCounter(
      'fsched_invocation_cache_total',
      'Direct invocations by the cache class, number of ways and enforcement that they had.',
      ['class', 'ways', 'enforcement'],
      ({ cache }) => cache.list().map(({ calls, ...had }) => [had, calls]),
    );
    this.#addCounter(
      'fsched_invocation_time_shared_total',
      'Direct invocations that had cache time sharing.',
      [],
      ({ timeShared }) => (timeShared === 0 ? [] : [[{}, timeShared]]),
    );
    this.#addCounter(
      'fsched_invocation_phase_seconds_total',
      'Latency of direct invocations by phase, estimated from weighted samples.',
      ['phase'],
      ({ timings }) =>
        timings.samples === 0
          ? []
          : PHASES.map((phase) => [{ phase: PHASE_LABELS[phase] }, timings[phase] / 1000]),
    );
    this.#addCounter(
      'fsched_invocation_target_total',
      'Direct invocations by whether queue, cold start and waiting for a CPU left them within their slowdown target, estimated from weighted samples. Cache contention is not seen.',
      ['outcome', 'cause'],
      ({ timings }) =>
        timings.judged === 0
          ? []
          : [
              [{ outcome: 'kept' }, timings.kept],
              [{ outcome: 'unknown' }, timings.unknown],
              ...MISS_CAUSES.map((cause): Row => [{ outcome: 'missed', cause }, timings[cause]]),
            ],
    );
  }

  observe({ task, answer, latencyMs, count = 1 }: FinishedCall): void {
    const tenant = tenantOf(task);
    const labels = { tenant, function: task.name };
    const key = `${tenant} ${task.name}`;
    let series = this.#functions.get(key);
    if (series === undefined) {
      series = { labels, cache: new CacheCounts(), timings: NO_TIMINGS, timeShared: 0 };
      this.#functions.set(tenant, key, series);
      // Start the series at zero. A verified deployment may have no cold start, but a rate query needs the series to
      // exist.
      this.#coldStarts.inc(labels, 0);
    }
    if (answer.ok && answer.value.cache !== undefined) series.cache.add(answer.value.cache, count);
    if (answer.ok && answer.value.cache?.timeShared) series.timeShared += count;
    if (answer.ok && answer.value.timing)
      series.timings = addTiming(series.timings, answer.value.timing, latencyMs, task.settings?.maxSlowdown);
    const outcome = !answer.ok ? 'rejected' : answer.value.type === 'value' ? 'success' : 'error';
    this.#latency.observe({ tenant, function: task.name, outcome }, latencyMs / 1000, count);
    if (answer.ok && answer.value.coldStartMs !== undefined) this.#coldStarts.inc(labels, count);
  }

  /** Adds a counter that is filled at scrape time, which is cheaper than hashing its labels for every call. */
  #addCounter(
    name: string,
    help: string,
    labelNames: readonly string[],
    rowsOf: (series: FunctionSeries) => readonly Row[],
  ): void {
    const counter: Counter = new Counter({
      name,
      help,
      labelNames: ['tenant', 'function', ...labelNames],
      registers: [this.registry],
      collect: () => {
        counter.reset();
        for (const series of this.#functions.values())
          for (const [labels, value] of rowsOf(series)) counter.inc({ ...series.labels, ...labels }, value);
      },
    });
  }
}
