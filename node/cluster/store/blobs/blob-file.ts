/** Reads and writes a blob's file. It is written under a temporary name, so that a crash never leaves a partial blob. */
import { createHash } from 'node:crypto';
import { type FileHandle, open } from 'node:fs/promises';
import type { Readable } from 'node:stream';
import pLimit from 'p-limit';
import { CodedError } from '../../../../protocols/schema/outcome.ts';
import { TenantMutex } from '../../../base/lib/tenant-shares.ts';
import { collectBuffers } from '../../../base/os/collect-buffers.ts';
import type { FileHash } from './hash-pool.ts';

/** Content up to this size is hashed on the event loop, which is faster than a round trip to the hashing thread. */
export const INLINE_HASH_BYTES = 64 * 1024;

/** Small chunks are buffered up to this size, to avoid one system call per chunk. */
const GATHER_BYTES = 256 * 1024;

/** A large blob is synced after each piece of this size, because the Raft log may have to wait for one sync. */
export const FLUSH_BYTES = 8 * 1024 ** 2;
/** A sync of up to this many bytes takes about as long as any other. */
const SMALL_SYNC_BYTES = 1024 ** 2;

/**
 * A sync holds one of libuv's four threads, and a master whose log waits for a thread steps down. So blobs wait here
 * instead of in libuv's queue.
 */
export class SyncQueue {
  readonly #small = pLimit(2);
  readonly #large = new TenantMutex();

  take(tenant: string, bytes: number, sync: () => Promise<void>): Promise<void> {
    return bytes <= SMALL_SYNC_BYTES ? this.#small(sync) : this.#large.take(tenant, sync);
  }
}

interface WriteOptions {
  readonly limitBytes: number;
  readonly shortage: () => string | null;
  readonly tenant: string;
  readonly syncs: SyncQueue;
}

/**
 * - `TOO_LARGE`: the content exceeds the limit.
 * - `INTERRUPTED`: the source failed, or its content differs from what it announced.
 * - `DISK`: there is not enough free disk space.
 */
export class BlobWriteError extends CodedError<'TOO_LARGE' | 'INTERRUPTED' | 'DISK'> {
  override readonly name = 'BlobWriteError';
}

/**
 * Writes `content` to a new file and syncs it. `sha256` is null if the content is too large to hash inline. Rejects
 * with a `BlobWriteError` or a file system error, after which the caller must remove the file.
 */
export async function writeTemporary(
  path: string,
  content: AsyncIterable<Uint8Array>,
  { limitBytes, shortage, tenant, syncs }: WriteOptions,
): Promise<FileHash | { readonly size: number; readonly sha256: null }> {
  const hash = createHash('sha256');
  let size = 0;
  const checkRoom = () => {
    const why = shortage();
    if (why !== null) throw new BlobWriteError('DISK', why);
  };
  checkRoom();
  await using file = await open(path, 'wx', 0o400);
  const see = (chunk: Uint8Array) => {
    checkRoom();
    collectBuffers();
    size += chunk.length;
    if (size > limitBytes)
      throw new BlobWriteError('TOO_LARGE', `the file is larger than ${limitBytes} bytes`);
    if (size <= INLINE_HASH_BYTES) hash.update(chunk);
  };
  let syncedBytes = 0;
  // One piece is synced while the next is written.
  let syncing = Promise.resolve();
  for await (const chunk of gathered(content, see)) {
    await file.writeFile(chunk);
    if (size - syncedBytes < FLUSH_BYTES) continue;
    await syncing;
    syncing = syncs.take(tenant, size - syncedBytes, () => file.datasync());
    // Its failure is thrown when it is awaited, unless the write has failed before.
    syncing.catch(() => {});
    syncedBytes = size;
  }
  await syncing;
  await syncs.take(tenant, size - syncedBytes, () => file.sync());
  return { size, sha256: size > INLINE_HASH_BYTES ? null : hash.digest('hex') };
}

/** The stream closes the file. */
export function readContent(file: FileHandle): Readable {
  const content = file.createReadStream({ highWaterMark: GATHER_BYTES });
  const read = content._read.bind(content);
  content._read = (size) => {
    collectBuffers();
    read(size);
  };
  return content;
}

export function isErrno(error: unknown, code: string): boolean {
  return error instanceof Error && 'code' in error && error.code === code;
}

/**
 * Merges small chunks into larger ones, and calls `see` on each source chunk as it arrives. Source errors become
 * `BlobWriteError`s, which distinguishes them from disk errors.
 */
async function* gathered(
  content: AsyncIterable<Uint8Array>,
  see: (chunk: Uint8Array) => void,
): AsyncGenerator<Uint8Array> {
  let chunks: Uint8Array[] = [];
  let bytes = 0;
  try {
    for await (const chunk of content) {
      see(chunk);
      chunks.push(chunk);
      bytes += chunk.length;
      if (bytes < GATHER_BYTES) continue;
      yield Buffer.concat(chunks);
      chunks = [];
      bytes = 0;
    }
  } catch (cause) {
    if (cause instanceof BlobWriteError) throw cause;
    const reason = cause instanceof Error ? cause.message : String(cause);
    throw new BlobWriteError('INTERRUPTED', `the sender stopped before the end: ${reason}`, { cause });
  }
  if (bytes > 0) yield Buffer.concat(chunks);
}
