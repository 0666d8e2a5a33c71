/** Prometheus metrics of event sources. Only the master has them, and reads them at scrape time. */
import { Counter, Gauge, type Registry } from 'prom-client';
import type { RestBackend } from './backend.ts';

/** Returns the function that updates the metrics before a scrape. */
export function sourceMetrics(registers: Registry[], backend: Pick<RestBackend, 'eventSources'>): () => void {
  const labelNames = ['tenant', 'trigger'];
  const gauge = (name: string, help: string): Gauge =>
    new Gauge({ name: `fsched_trigger_${name}`, help: `${help} Only on the master.`, labelNames, registers });
  const backlog = gauge('backlog_messages', 'Messages that wait in the broker.');
  const failing = gauge('failing', '1 if the event source is stalled or disconnected.');
  const blocked = gauge('blocked_partitions', 'Kafka partitions whose first record fails.');
  const consumers = gauge('consumers', 'Nodes that consume the event source.');
  const messages = new Counter({
    name: 'fsched_trigger_messages_total',
    help: 'Messages of an event source, by outcome. Only on the master.',
    labelNames: [...labelNames, 'outcome'],
    registers,
  });
  return () => {
    for (const metric of [backlog, failing, blocked, consumers, messages]) metric.reset();
    for (const { source, status } of backend.eventSources()) {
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
