/** Prometheus metrics of failed events and destinations. Only the master has them, and reads them at scrape time. */
import type { Registry } from 'prom-client';
import { DESTINATION_KEYS } from '../../../protocols/schema/async-event.ts';
import { failedEventCounts } from '../../cluster/store/history/failed-events.ts';
import type { ApiServices } from '../service/services.ts';
import { MASTER_ONLY, metricFactory } from './metric-factory.ts';

/** Returns the function that updates the metrics before a scrape. */
export function asyncEventMetrics(registers: Registry[], { master, stateStore }: ApiServices): () => void {
  const { gauge, counter } = metricFactory(registers, MASTER_ONLY);
  const ofFunction = ['tenant', 'function'];
  const ofDestination = [...ofFunction, 'destination'];
  const failed = gauge('failed_events', 'Failed asynchronous events that await a replay.', ofFunction);
  const pending = gauge(
    'destination_pending_deliveries',
    'Finished events that a destination has yet to get.',
    ofDestination,
  );
  const deliveries = counter('destination_deliveries_total', 'Deliveries to a destination, by outcome.', [
    ...ofDestination,
    'outcome',
  ]);
  return () => {
    for (const metric of [failed, pending, deliveries]) metric.reset();
    if (master.current === null) return;
    for (const { tenant, name, count } of failedEventCounts(stateStore))
      failed.inc({ tenant, function: name }, count);
    const outlets = master.current.asyncEvents.deliveries.statuses();
    for (const { outlet, delivered, dropped, pending: count } of outlets) {
      const { tenant, functionName, kind } = outlet;
      const labels = { tenant, function: functionName, destination: DESTINATION_KEYS[kind] };
      pending.inc(labels, count);
      deliveries.inc({ ...labels, outcome: 'delivered' }, delivered);
      deliveries.inc({ ...labels, outcome: 'dropped' }, dropped);
    }
  };
}
