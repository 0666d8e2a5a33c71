/**
 * Transfers one blob, identified by its SHA-256, over a dedicated stream.
 *
 *     push:   Push ->  <- Proceed   bytes ->  <- Stored | Failure     (Stored at once if the receiver has it)
 *     fetch:  Fetch -> <- Proceed { size }, bytes | Failure
 *
 * A push announces the hash and size first, and the receiver reads no content until its `PushGate` has agreed. The
 * receiver sends `Stored` only once the blob is durable on its disk.
 */
import type { Readable } from 'node:stream';
import type { BlobReply } from '../schema/messages.ts';
import type { Outcome } from '../schema/outcome.ts';

export const BLOB_PROTOCOL = '/fsched/blob/1.0.0';
export const MAX_FRAME_BYTES = 4096;
/** A transfer, including the final sync to disk, is aborted if it makes no progress for this long. */
export const IDLE_LIMIT_MS = 30_000;
/** An unfinished transfer counts as stalled if it moves fewer bytes than this within `IDLE_LIMIT_MS`. */
export const MIN_PROGRESS_BYTES = 4 * 1024 ** 2;

/** The part of a node's blob store that transfers use. */
export interface BlobTransferStore {
  has(sha256: string): Promise<boolean>;
  /** Opens a blob for reading. Returns null if this node does not store the blob. */
  open(sha256: string): Promise<{ readonly size: number; readonly content: Readable } | null>;
  /** Stores the blob and syncs it to disk. Stores nothing if the content does not match `sha256` and `size`. */
  put(
    sha256: string,
    size: number,
    content: AsyncIterable<Uint8Array>,
  ): Promise<Outcome<void, { readonly code: 'MISMATCH' | 'DISK'; readonly message: string }>>;
}

/** Decides which pushes this node accepts. */
export interface PushGate {
  /**
   * Returns the reason to refuse a push, or null to accept it. After an accepted push, the caller must call `settle`
   * exactly once to report whether the blob was stored.
   */
  refuse(from: string, sha256: string, size: number): Promise<BlobFailure | null>;
  settle(sha256: string, stored: boolean): void;
}

export interface IngestOptions {
  /** Allows use of the node's disk reserve, for data that cannot be stored elsewhere, such as a run's output. */
  readonly mayUseReserve?: boolean;
  /** The tenant in whose turns the blob is synced and hashed. All blobs without one share a turn. */
  readonly tenant?: string;
}

/** A store for the blobs that this node creates. */
export interface WritableBlobStore extends Pick<BlobTransferStore, 'open'> {
  /**
   * Stores content whose hash is not known yet. If the content exceeds `limitBytes`, `content` is closed (a Readable
   * is destroyed).
   */
  ingest(
    content: AsyncIterable<Uint8Array>,
    limitBytes: number,
    options?: IngestOptions,
  ): Promise<Outcome<{ readonly sha256: string; readonly size: number }, IngestFailure>>;
}

/** The node's local store, in which each blob is a file. */
export interface LocalBlobStore extends WritableBlobStore {
  /** Returns the path of the blob's file, or null if `sha256` is not a valid hash. */
  path(sha256: string): string | null;
}

/** `INTERRUPTED` means that the sender stopped before the end of the content. */
export interface IngestFailure {
  readonly code: 'TOO_LARGE' | 'DISK' | 'INTERRUPTED';
  readonly message: string;
}

/** Why a transfer failed without a protocol error. */
export type BlobFailure = Omit<Extract<BlobReply, { readonly type: 'failure' }>, 'type'>;
export type BlobOutcome = { readonly ok: true } | { readonly ok: false; readonly error: BlobFailure };
