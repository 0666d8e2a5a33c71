/** What a node counts about its use of buckets, for metrics. */

export type BucketOperation = 'check' | 'put' | 'get' | 'list' | 'delete';

/** Counters that all buckets of a node share. */
export class BucketCounters {
  /** Each operation counts once, however many requests and retries it took. */
  readonly operations = new Map<BucketOperation, { ok: number; failed: number }>();
  readonly bytes = { uploaded: 0, downloaded: 0 };

  count(operation: BucketOperation, outcome: 'ok' | 'failed'): void {
    const counts = this.operations.get(operation) ?? { ok: 0, failed: 0 };
    counts[outcome] += 1;
    this.operations.set(operation, counts);
  }
}

export interface BlobStatistics {
  /** The size of the blobs on this node's disk. Null until the blobs have been listed. */
  readonly localBytes: number | null;
  readonly evictions: number;
  /** Whether the cluster's object storage bucket is reachable. Null if the cluster uses no bucket. */
  readonly isStoreUp: boolean | null;
  readonly counters: Pick<BucketCounters, 'operations' | 'bytes'>;
}
