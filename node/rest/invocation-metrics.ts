/**
 * Prometheus metrics of the direct invocations that enter at this node. Their labels name the functions of all
 * tenants.
 */
import { LRUCache } from 'lru-cache';
import { Counter, Registry } from 'prom-client';
import { tenantOf } from '../../protocols/schema/tenant.ts';
import { CacheCounts } from '../invoke/call-counts.ts';
import type { FinishedCall } from '../invoke/types.ts';
import { WeightedHistogram } from './weighted-histogram.ts';

/** Bounds the number of series. At this limit, the series of the least recently called function are dropped. */
const MAX_FUNCTIONS = 500;
const OUTCOMES = ['success', 'error', 'rejected'] as const;

interface FunctionSeries {
  readonly labels: Record<'tenant' | 'function', string>;
  readonly cache: CacheCounts;
}

export class InvocationMetrics {
  readonly registry = new Registry();
  readonly #latency = new WeightedHistogram<'tenant' | 'function' | 'outcome'>(
    {
      name: 'fsched_invocation_duration_seconds',
      help: 'Latency of direct invocations, including queueing and cold starts.',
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
  readonly #cache = new Counter({
    name: 'fsched_invocation_cache_total',
    help: 'Direct invocations by the cache class, number of ways and enforcement that they had.',
    labelNames: ['tenant', 'function', 'class', 'ways', 'enforcement'],
    registers: [this.registry],
    collect: () => this.#collectCache(),
  });
  readonly #functions = new LRUCache<string, FunctionSeries>({
    max: MAX_FUNCTIONS,
    dispose: ({ labels }) => {
      this.#coldStarts.remove(labels);
      for (const outcome of OUTCOMES) this.#latency.remove({ ...labels, outcome });
    },
  });

  observe({ task, answer, latencyMs, count = 1 }: FinishedCall): void {
    const tenant = tenantOf(task);
    const labels = { tenant, function: task.name };
    const key = `${tenant} ${task.name}`;
    let series = this.#functions.get(key);
    if (series === undefined) {
      series = { labels, cache: new CacheCounts() };
      this.#functions.set(key, series);
      // Start the series at zero. A verified deployment may have no cold start, but a rate query needs the series to
      // exist.
      this.#coldStarts.inc(labels, 0);
    }
    if (answer.ok && answer.value.cache !== undefined) series.cache.add(answer.value.cache, count);
    const outcome = !answer.ok ? 'rejected' : answer.value.type === 'value' ? 'success' : 'error';
    this.#latency.observe({ tenant, function: task.name, outcome }, latencyMs / 1000, count);
    if (answer.ok && answer.value.coldStartMs !== undefined) this.#coldStarts.inc(labels, count);
  }

  /**
   * Copies the number of calls for each cache allocation into the metric at scrape time. This is cheaper than hashing
   * five labels for every call.
   */
  #collectCache(): void {
    this.#cache.reset();
    for (const { labels, cache } of this.#functions.values())
      for (const { calls, ...had } of cache.list()) this.#cache.inc({ ...labels, ...had }, calls);
  }
}
