/** Prometheus metrics of blob storage. All are read from the backend at scrape time. */
import type { Registry } from 'prom-client';
import type { RestBackend } from './backend.ts';
import { metricFactory, setOrRemove } from './metric-factory.ts';

/** Returns the function that updates the metrics before a scrape. */
export function blobMetrics(registers: Registry[], backend: RestBackend): () => void {
  const { gauge, counter } = metricFactory(registers);
  const local = gauge('blob_local_bytes', "Size of the stored files on this node's disk.");
  const up = gauge('blob_store_up', '1 if this node reaches the S3 store, else 0. Absent without one.');
  const remaining = gauge('blob_migration_remaining_bytes', 'Bytes that the master has yet to migrate.');
  const evictions = counter('blob_evictions_total', "Files evicted from this node's cache.");
  const operations = counter('blob_store_operations_total', 'Operations on the S3 store, after retries.', [
    'operation',
    'outcome',
  ]);
  const bytes = counter('blob_store_bytes_total', 'Bytes moved to and from the S3 store.', ['direction']);

  return () => {
    const { localBytes, isStoreUp, counters, ...statistics } = backend.blobStatistics();
    const migration = backend.authority().kind === 'self' ? backend.blobStorage().migration : null;
    setOrRemove(local, localBytes);
    setOrRemove(up, isStoreUp === null ? null : Number(isStoreUp));
    setOrRemove(remaining, migration && migration.bytes - migration.copiedBytes);
    for (const each of [evictions, operations, bytes]) each.reset();
    evictions.inc(statistics.evictions);
    for (const [direction, count] of Object.entries(counters.bytes)) bytes.inc({ direction }, count);
    for (const [operation, outcomes] of counters.operations)
      for (const [outcome, count] of Object.entries(outcomes)) operations.inc({ operation, outcome }, count);
  };
}
