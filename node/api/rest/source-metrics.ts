/** Prometheus metrics of event sources. Only the master has them, and reads them at scrape time. */
import type { Registry } from 'prom-client';
import type { SourceView } from '../../master/sources/service.ts';
import { MASTER_ONLY, metricFactory } from './metric-factory.ts';

/** Returns the function that updates the metrics before a scrape. */
export function sourceMetrics(registers: Registry[], sources: () => readonly SourceView[]): () => void {
  const { gauge, counter } = metricFactory(registers, MASTER_ONLY);
  const ofSource = ['tenant', 'trigger'];
  const backlog = gauge('trigger_backlog_messages', 'Messages that wait in the broker.', ofSource);
  const failing = gauge('trigger_failing', '1 if the event source is stalled or disconnected.', ofSource);
  const blocked = gauge('trigger_blocked_partitions', 'Kafka partitions whose first record fails.', ofSource);
  const consumers = gauge('trigger_consumers', 'Nodes that consume the event source.', ofSource);
  const messages = counter('trigger_messages_total', 'Messages of an event source, by outcome.', [
    ...ofSource,
    'outcome',
  ]);
  return () => {
    for (const metric of [backlog, failing, blocked, consumers, messages]) metric.reset();
    for (const { source, status } of sources()) {
      if (status === null) continue;
      const labels = { tenant: source.settings.tenant, trigger: source.settings.name };
      if (status.backlog !== null) backlog.set(labels, status.backlog);
      failing.set(labels, Number(status.error !== null));
      blocked.set(labels, status.blockedPartitions.length);
      consumers.set(labels, status.nodes.length);
      const { succeeded, failed, filtered, deadLettered: dead_lettered } = status;
      for (const [outcome, count] of Object.entries({ succeeded, failed, filtered, dead_lettered }))
        messages.inc({ ...labels, outcome }, count);
    }
  };
}
