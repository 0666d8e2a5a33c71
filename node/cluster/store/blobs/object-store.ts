/**
 * The interface to one bucket of an S3-compatible store. Keys are relative to the bucket. A failed operation rejects.
 */

export interface StoredObject {
  readonly key: string;
  readonly size: number;
}

export interface UnfinishedUpload {
  readonly key: string;
  readonly id: string;
}

export interface ObjectStore {
  /** Writes an object atomically. */
  put(key: string, content: Uint8Array | { readonly path: string }, signal?: AbortSignal): Promise<void>;
  /** The content from `offset` on, or null if there is no such object. Reading rejects if the transfer breaks. */
  get(key: string, offset: number, signal?: AbortSignal): Promise<AsyncIterable<Uint8Array> | null>;
  list(prefix: string, signal?: AbortSignal): AsyncIterable<StoredObject>;
  delete(key: string, signal?: AbortSignal): Promise<void>;
  /** Multipart uploads that were neither completed nor aborted. Their parts occupy space. */
  unfinishedUploads(prefix: string): AsyncIterable<UnfinishedUpload>;
  abortUpload(upload: UnfinishedUpload): Promise<void>;
  /** Fails the requests in progress. */
  close(): void;
}

export interface ObjectStoreAddress {
  readonly bucket: string;
  /** The store's endpoint, or null for the default of the AWS SDK. */
  readonly endpoint: string | null;
  readonly region: string | null;
}

export type ConnectObjectStore = (address: ObjectStoreAddress) => Promise<ObjectStore>;
