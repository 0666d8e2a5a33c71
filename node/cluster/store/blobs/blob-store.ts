/** A content-addressed file store. A blob is named by its SHA-256 and is written atomically. */
import { mkdir, open, readdir, rm, stat, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import pMap from 'p-map';
import type {
  BlobTransferStore,
  IngestFailure,
  IngestOptions,
  WritableBlobStore,
} from '../../../../protocols/blob/index.ts';
import { MAX_OUTPUT_BYTES } from '../../../../protocols/schema/fields.ts';
import type { BlobRef } from '../../../../protocols/schema/files.ts';
import { fail, messageOf, type Outcome, succeed } from '../../../../protocols/schema/outcome.ts';
import { KeyedMutex } from '../../../base/lib/mutex.ts';
import type { Clock, Logger, Random } from '../../../base/lib/ports.ts';
import { NO_TENANT } from '../../../base/lib/tenant-shares.ts';
import { isFull } from '../../../base/os/disk-space.ts';
import { renameDurably, syncDirectory } from '../../../base/os/durable-file.ts';
import { BlobWriteError, isErrno, readContent, SyncQueue, writeTemporary } from './blob-file.ts';
import { HashPool } from './hash-pool.ts';
import { IntactBlobs, type Marks, marksOf } from './intact-blobs.ts';

export interface BlobStoreOptions {
  /** The blob directory. It must contain nothing else. */
  readonly directory: string;
}

export interface BlobStoreDependencies {
  /** Explains why large blobs are refused for lack of disk space, or returns null. @default never refuses */
  readonly shortage?: () => string | null;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

const TEMPORARY_PREFIX = 'incoming-';
/** More would queue for libuv's threads, ahead of the Raft log's next write. */
const STATS_AT_ONCE = 2;

export class BlobStore implements BlobTransferStore, WritableBlobStore, AsyncDisposable {
  readonly #directory: string;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #logger: Logger;
  readonly #shortage: () => string | null;
  readonly #pool: HashPool;
  readonly #intact: IntactBlobs;
  readonly #syncs = new SyncQueue();
  /** The time at which each stored blob was last requested. */
  readonly #askedAtMs = new Map<string, number>();
  /** Orders the lookups, writes and removals of each blob, so that none is reported as stored while it is removed. */
  readonly #locks = new KeyedMutex<string>();
  /** Concurrent callers share one lookup, instead of queueing for the lock. */
  readonly #lookups = new Map<string, Promise<boolean>>();
  #bytes: number | null = null;

  constructor(options: BlobStoreOptions, dependencies: BlobStoreDependencies) {
    this.#directory = options.directory;
    this.#clock = dependencies.clock;
    this.#random = dependencies.random;
    this.#logger = dependencies.logger;
    this.#shortage = dependencies.shortage ?? (() => null);
    this.#pool = new HashPool({}, dependencies);
    this.#intact = new IntactBlobs({ ...dependencies, pool: this.#pool });
  }

  /** Creates the directory and removes partial files left by a crash. Rejects if the directory is unusable. */
  async start(): Promise<void> {
    await mkdir(this.#directory, { recursive: true, mode: 0o700 });
    const names = await readdir(this.#directory);
    const leftovers = names.filter((name) => name.startsWith(TEMPORARY_PREFIX));
    await Promise.all(leftovers.map((name) => rm(join(this.#directory, name), { force: true })));
  }

  async stop(): Promise<void> {
    await this.#pool.stop();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  /** The blob's path, whether or not it exists. Null unless `sha256` is 64 lower-case hexadecimal digits. */
  path(sha256: string): string | null {
    return /^[0-9a-f]{64}$/.test(sha256) ? join(this.#directory, sha256) : null;
  }

  /** A health warning for the operator, or null. */
  get healthWarning(): string | null {
    return this.#intact.healthWarning;
  }

  /** The size of all blobs as of the last `list`, adjusted for later changes. Null until `list` has run. */
  get bytes(): number | null {
    return this.#bytes;
  }

  /** Whether the blob is present and intact (see `intact-blobs.ts`). Marks it as used, which defers its collection. */
  async has(sha256: string): Promise<boolean> {
    const path = this.path(sha256);
    if (path === null) return false;
    const lookup = this.#lookups.get(sha256) ?? this.#locks.take(sha256, () => this.#lookUp(sha256, path));
    this.#lookups.set(sha256, lookup);
    return lookup;
  }

  /** Like `has`, but returns the file's path and size, or null. */
  async locate(sha256: string): Promise<{ readonly path: string; readonly size: number } | null> {
    const path = (await this.has(sha256)) ? this.path(sha256) : null;
    const marks = path === null ? null : await marksOf(path);
    return path === null || marks === null ? null : { path, size: marks.size };
  }

  /** Like `has`, but checks only file metadata and does not mark the blob as used. */
  async looksWhole(sha256: string, size: number): Promise<boolean> {
    const path = this.path(sha256);
    return path !== null && this.#intact.looksWhole(sha256, path, size);
  }

  /**
   * Opens a blob, or returns null if it is missing or corrupt. The caller must read `content` to its end or destroy
   * it.
   */
  async open(sha256: string): Promise<{ readonly size: number; readonly content: Readable } | null> {
    const path = (await this.has(sha256)) ? this.path(sha256) : null;
    const file = path === null ? null : await open(path, 'r').catch(() => null);
    if (file === null) return null;
    const { size } = await file.stat();
    return { size, content: readContent(file) };
  }

  /** Stores `content`. An existing copy is hashed, and replaced only if it is corrupt. */
  async put(
    sha256: string,
    size: number,
    content: AsyncIterable<Uint8Array>,
  ): Promise<Outcome<void, { readonly code: 'MISMATCH' | 'DISK'; readonly message: string }>> {
    const path = this.path(sha256);
    if (path === null)
      return fail({ code: 'MISMATCH', message: 'the name of a blob is 64 hexadecimal digits' });
    // A blob that is small enough to be a run's output may use the reserved disk space, because outputs must be
    // stored.
    const mayUseReserve = size <= MAX_OUTPUT_BYTES;
    const stored = await this.#store(content, size, { mayUseReserve }, (found) => {
      if (found.sha256 === sha256 && found.size === size) return null;
      return `expected ${size} bytes with SHA-256 ${sha256}, got ${found.size} with ${found.sha256}`;
    });
    if (stored.ok) return succeed(undefined);
    return fail({ code: stored.error.code === 'DISK' ? 'DISK' : 'MISMATCH', message: stored.error.message });
  }

  async ingest(
    content: AsyncIterable<Uint8Array>,
    limitBytes: number,
    options: IngestOptions = {},
  ): Promise<Outcome<{ readonly sha256: string; readonly size: number }, IngestFailure>> {
    return this.#store(content, limitBytes, options, () => null);
  }

  /** Every blob, with the time it was last stored or requested, in milliseconds since the Unix epoch. */
  async list(): Promise<{ readonly sha256: string; readonly size: number; readonly usedAtMs: number }[]> {
    const before = this.#bytes ?? 0;
    const names = (await readdir(this.#directory)).filter((name) => this.path(name) !== null);
    const found = await pMap(
      names,
      async (sha256) => {
        const status = await stat(join(this.#directory, sha256)).catch(() => null);
        const askedAtMs = this.#askedAtMs.get(sha256) ?? 0;
        return status && { sha256, size: status.size, usedAtMs: Math.max(status.mtimeMs, askedAtMs) };
      },
      { concurrency: STATS_AT_ONCE },
    );
    const blobs = found.filter((blob) => blob !== null);
    // A blob stored during the listing may be counted twice. At worst, the overestimate causes one extra directory
    // listing.
    this.#bytes = blobs.reduce((sum, { size }) => sum + size, Math.max(0, (this.#bytes ?? 0) - before));
    return blobs;
  }

  /** Hashes the blob even if it was verified before, and removes it if it is corrupt. */
  async verify(sha256: string): Promise<boolean> {
    const path = this.path(sha256);
    return path !== null && this.#intact.verify(sha256, path);
  }

  /** Returns true if the blob was removed. A blob stored or requested after `unlessUsedSinceMs` is retained. */
  async remove(sha256: string, unlessUsedSinceMs = Number.POSITIVE_INFINITY): Promise<boolean> {
    const path = this.path(sha256);
    return path !== null && this.#locks.take(sha256, () => this.#remove(sha256, path, unlessUsedSinceMs));
  }

  async #lookUp(sha256: string, path: string): Promise<boolean> {
    const isIntact = await this.#intact.check(sha256, path).finally(() => this.#lookups.delete(sha256));
    if (isIntact) this.#askedAtMs.set(sha256, this.#clock.nowMs());
    return isIntact;
  }

  async #remove(sha256: string, path: string, unlessUsedSinceMs: number): Promise<boolean> {
    const { size = 0, mtimeMs = 0 } = (await marksOf(path)) ?? {};
    if (Math.max(mtimeMs, this.#askedAtMs.get(sha256) ?? 0) > unlessUsedSinceMs) return false;
    this.#askedAtMs.delete(sha256);
    this.#intact.forget(sha256);
    try {
      await unlink(path);
      if (this.#bytes !== null) this.#bytes -= size;
      return true;
    } catch (error) {
      if (isErrno(error, 'ENOENT')) return false;
      throw error;
    }
  }

  /** Gives a complete temporary file its name. Renaming over an existing copy would hide damage to that copy. */
  async #install(temporary: string, { sha256, size }: BlobRef, marks: Marks | null): Promise<void> {
    const path = join(this.#directory, sha256);
    const isDuplicate = await this.#locks.take(sha256, async () => {
      const isPresent = await this.#intact.verify(sha256, path);
      // A new file needs this too, because its modification time comes from the unguarded system clock.
      this.#askedAtMs.set(sha256, this.#clock.nowMs());
      if (isPresent) return true;
      await renameDurably(temporary, path);
      if (marks !== null) this.#intact.remember(sha256, marks);
      if (this.#bytes !== null) this.#bytes += size;
      return false;
    });
    if (!isDuplicate) return;
    // The writer of the existing copy may have failed before it synced the directory.
    await syncDirectory(this.#directory);
    await unlink(temporary);
  }

  async #store(
    content: AsyncIterable<Uint8Array>,
    limitBytes: number,
    { mayUseReserve = false, tenant = NO_TENANT }: IngestOptions,
    refuse: (found: { sha256: string; size: number }) => string | null,
  ): Promise<Outcome<{ readonly sha256: string; readonly size: number }, IngestFailure>> {
    const temporary = join(this.#directory, `${TEMPORARY_PREFIX}${this.#random.id()}`);
    try {
      const shortage = mayUseReserve ? () => null : this.#shortage;
      const written = await writeTemporary(temporary, content, {
        limitBytes,
        shortage,
        tenant,
        syncs: this.#syncs,
      });
      const marks = await marksOf(temporary);
      const found =
        written.sha256 === null ? await this.#pool.hashFile(temporary, written.size, tenant) : written;
      const refusal = refuse(found);
      if (refusal !== null) throw new BlobWriteError('INTERRUPTED', refusal);
      await this.#install(temporary, found, marks);
      return succeed(found);
    } catch (error) {
      await rm(temporary, { force: true }).catch(() => undefined);
      if (error instanceof BlobWriteError) return fail({ code: error.code, message: error.message });
      const reason = messageOf(error);
      this.#logger.error({ err: error }, 'blob could not be stored');
      const message = isFull(error)
        ? 'the disk of this node is full; nothing was stored, free some space and try again'
        : `the file could not be stored: ${reason}`;
      return fail({ code: 'DISK', message });
    }
  }
}
