/** Prometheus metrics of background workers. Only the master has them, and reads them at scrape time. */
import type { Registry } from 'prom-client';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { ApiServices } from '../service/services.ts';
import { MASTER_ONLY, metricFactory } from './metric-factory.ts';

const COUNTS = [
  ['wanted', 'Background workers that the scale asks for.'],
  ['running', 'Background workers that are up and in no crash loop.'],
  ['outdated', 'Background workers that a deploy has yet to replace.'],
  ['failing', 'Background workers that keep exiting or cannot start.'],
] as const;

/** Returns the function that updates the metrics before a scrape. */
export function workerMetrics(registers: Registry[], { master }: ApiServices): () => void {
  const { gauge } = metricFactory(registers, MASTER_ONLY);
  const gauges = COUNTS.map(
    ([count, help]) => [count, gauge(`workers_${count}`, help, ['tenant', 'function', 'type'])] as const,
  );
  return () => {
    const statuses = master.current?.budgets.workers.statuses() ?? [];
    for (const [count, metric] of gauges) {
      metric.reset();
      for (const each of statuses)
        metric.set({ tenant: tenantOf(each.task), function: each.task.name, type: each.type }, each[count]);
    }
  };
}
