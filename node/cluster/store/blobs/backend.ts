/**
 * The interface to durable blob storage. Every blob passes through the node's own `BlobStore`: a blob is written to
 * that store before `persist`, and `fetch` copies blobs into that store. The replicated state says which backend is in
 * use (`protocols/schema/blob-storage.ts`).
 */
import type { Answer } from '../../../../protocols/schema/outcome.ts';

/** Grace period for an unreferenced blob, because a blob is stored before the entry that refers to it is committed. */
export const UNREFERENCED_MS = 3_600_000;

/** `missing` means that every place that could have the blob was checked. After `unavailable`, a retry may succeed. */
export type FetchResult = 'fetched' | 'missing' | 'unavailable';

export interface BlobBackend {
  /**
   * Makes a local blob durable. Only the master calls this, and it does so before committing a reference to the blob.
   */
  persist(sha256: string): Promise<Answer<void>>;
  /** Copies a blob into the local store, which verifies its hash. */
  fetch(sha256: string, size?: number): Promise<FetchResult>;
  /** Deletes the blobs that are not in `live` and whose grace period is over. */
  collect(live: ReadonlySet<string>): Promise<void>;
}
