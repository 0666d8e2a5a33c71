/** Prometheus metrics of blob storage. All are read from the backend at scrape time. */
import { Counter, Gauge, type Registry } from 'prom-client';
import type { RestBackend } from './backend.ts';

/** Returns the function that updates the metrics before a scrape. */
export function blobMetrics(registers: Registry[], backend: RestBackend): () => void {
  const gauge = (name: string, help: string) => new Gauge({ name: `fsched_blob_${name}`, help, registers });
  const counter = (name: string, help: string, labelNames: string[] = []) =>
    new Counter({ name: `fsched_blob_${name}_total`, help, labelNames, registers });
  const local = gauge('local_bytes', "Size of the stored files on this node's disk.");
  const up = gauge('store_up', '1 if this node reaches the S3 store, else 0. Absent without one.');
  const remaining = gauge('migration_remaining_bytes', 'Bytes that the master has yet to migrate.');
  const evictions = counter('evictions', "Files evicted from this node's cache.");
  const operations = counter('store_operations', 'Operations on the S3 store, after retries.', [
    'operation',
    'outcome',
  ]);
  const bytes = counter('store_bytes', 'Bytes moved to and from the S3 store.', ['direction']);
  const set = (metric: Gauge, value: number | null) =>
    value === null ? metric.remove({}) : metric.set(value);

  return () => {
    const { localBytes, isStoreUp, counters, ...statistics } = backend.blobStatistics();
    const migration = backend.authority().kind === 'self' ? backend.blobStorage().migration : null;
    set(local, localBytes);
    set(up, isStoreUp === null ? null : Number(isStoreUp));
    set(remaining, migration && migration.bytes - migration.copiedBytes);
    for (const each of [evictions, operations, bytes]) each.reset();
    evictions.inc(statistics.evictions);
    for (const [direction, count] of Object.entries(counters.bytes)) bytes.inc({ direction }, count);
    for (const [operation, outcomes] of counters.operations)
      for (const [outcome, count] of Object.entries(outcomes)) operations.inc({ operation, outcome }, count);
  };
}
