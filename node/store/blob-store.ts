/** Content-addressed files: a blob's name is the SHA-256 of its bytes, and it is on disk whole or not at all. */
import { mkdir, open, readdir, rm, stat, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import type { BlobShelf, IngestFailure, WritableShelf } from '../../protocols/blob/index.ts';
import { MAX_OUTPUT_BYTES } from '../../protocols/schema/fields.ts';
import { fail, type Outcome, succeed } from '../../protocols/schema/outcome.ts';
import { isFull } from '../disk/space.ts';
import type { Clock, Logger, Random } from '../lib/ports.ts';
import { renameDurably } from '../os/durable-file.ts';
import { BlobWriteError, isErrno, writeTemporary } from './blob-file.ts';
import { HashPool } from './hash-pool.ts';
import { IntactBlobs, marksOf } from './intact-blobs.ts';

export interface BlobStoreOptions {
  /** Directory of the blobs; nothing else lives there. */
  readonly directory: string;
}

export interface BlobStoreDependencies {
  /** Why nothing large is taken now for want of room on the disk; null: there is room. @default null, always */
  readonly shortage?: () => string | null;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

const TEMPORARY_PREFIX = 'incoming-';

export class BlobStore implements BlobShelf, WritableShelf, AsyncDisposable {
  readonly #directory: string;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #logger: Logger;
  readonly #shortage: () => string | null;
  readonly #pool: HashPool;
  readonly #intact: IntactBlobs;
  /** When somebody last wanted a blob that is here. */
  readonly #askedAtMs = new Map<string, number>();

  constructor(options: BlobStoreOptions, dependencies: BlobStoreDependencies) {
    this.#directory = options.directory;
    this.#clock = dependencies.clock;
    this.#random = dependencies.random;
    this.#logger = dependencies.logger;
    this.#shortage = dependencies.shortage ?? (() => null);
    this.#pool = new HashPool({}, dependencies);
    this.#intact = new IntactBlobs({ ...dependencies, pool: this.#pool });
  }

  /** Makes the directory and removes what a crash left half-written. Rejects when the directory can't be used. */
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

  /** Where the blob is, or would be; null for anything but 64 lower-case hexadecimal digits. */
  path(sha256: string): string | null {
    return /^[0-9a-f]{64}$/.test(sha256) ? join(this.#directory, sha256) : null;
  }

  /** What its operator should see to; null: nothing. */
  get trouble(): string | null {
    return this.#intact.trouble;
  }

  /** Whether it is here whole, by the rule of `intact-blobs.ts`. Who asks may count on it for a while, see `list`. */
  async has(sha256: string): Promise<boolean> {
    const path = this.path(sha256);
    if (path === null || !(await this.#intact.check(sha256, path))) return false;
    this.#askedAtMs.set(sha256, this.#clock.nowMs());
    return true;
  }

  /** The same without reading it, and nobody counts on the answer. */
  async looksWhole(sha256: string, size: number): Promise<boolean> {
    const path = this.path(sha256);
    return path !== null && this.#intact.looksWhole(sha256, path, size);
  }

  /** The caller reads `content` to its end or destroys it. Null when it isn't here whole. */
  async open(sha256: string): Promise<{ readonly size: number; readonly content: Readable } | null> {
    const path = (await this.has(sha256)) ? this.path(sha256) : null;
    const file = path === null ? null : await open(path, 'r').catch(() => null);
    if (file === null) return null;
    const { size } = await file.stat();
    return { size, content: file.createReadStream({ highWaterMark: 256 * 1024 }) };
  }

  /** Reads `content` to its end, also when the blob is here already: then a damaged one is mended. */
  async put(
    sha256: string,
    size: number,
    content: AsyncIterable<Uint8Array>,
  ): Promise<Outcome<void, { readonly code: 'MISMATCH' | 'DISK'; readonly message: string }>> {
    const path = this.path(sha256);
    if (path === null)
      return fail({ code: 'MISMATCH', message: 'the name of a blob is 64 hexadecimal digits' });
    // As large as what a run may put out: that must go somewhere.
    const mayUseReserve = size <= MAX_OUTPUT_BYTES;
    const stored = await this.#store(content, { limitBytes: size, mayUseReserve }, (found) => {
      if (found.sha256 === sha256 && found.size === size) return null;
      return `expected ${size} bytes with SHA-256 ${sha256}, got ${found.size} with ${found.sha256}`;
    });
    if (stored.ok) return succeed(undefined);
    return fail({ code: stored.error.code === 'DISK' ? 'DISK' : 'MISMATCH', message: stored.error.message });
  }

  async ingest(
    content: AsyncIterable<Uint8Array>,
    limitBytes: number,
    { mayUseReserve = false }: { readonly mayUseReserve?: boolean } = {},
  ): Promise<Outcome<{ readonly sha256: string; readonly size: number }, IngestFailure>> {
    return this.#store(content, { limitBytes, mayUseReserve }, () => null);
  }

  /** Every blob, and when it was last stored or asked for (milliseconds since the Unix epoch). */
  async list(): Promise<{ readonly sha256: string; readonly usedAtMs: number }[]> {
    const names = (await readdir(this.#directory)).filter((name) => this.path(name) !== null);
    const found = await Promise.all(
      names.map(async (sha256) => {
        const status = await stat(join(this.#directory, sha256)).catch(() => null);
        return status && { sha256, usedAtMs: Math.max(status.mtimeMs, this.#askedAtMs.get(sha256) ?? 0) };
      }),
    );
    return found.filter((blob) => blob !== null);
  }

  /** Hashes it, whatever is known of it; a damaged one is removed. */
  async verify(sha256: string): Promise<boolean> {
    const path = this.path(sha256);
    return path !== null && this.#intact.verify(sha256, path);
  }

  /** True when it was here. One that was asked for after `unlessAskedSinceMs` stays. */
  async remove(sha256: string, unlessAskedSinceMs = Number.POSITIVE_INFINITY): Promise<boolean> {
    const path = this.path(sha256);
    if (path === null || (this.#askedAtMs.get(sha256) ?? 0) > unlessAskedSinceMs) return false;
    this.#askedAtMs.delete(sha256);
    this.#intact.forget(sha256);
    try {
      await unlink(path);
      return true;
    } catch (error) {
      if (isErrno(error, 'ENOENT')) return false;
      throw error;
    }
  }

  async #store(
    content: AsyncIterable<Uint8Array>,
    { limitBytes, mayUseReserve }: { readonly limitBytes: number; readonly mayUseReserve: boolean },
    refuse: (found: { sha256: string; size: number }) => string | null,
  ): Promise<Outcome<{ readonly sha256: string; readonly size: number }, IngestFailure>> {
    const temporary = join(this.#directory, `${TEMPORARY_PREFIX}${this.#random.id()}`);
    try {
      const shortage = mayUseReserve ? () => null : this.#shortage;
      const written = await writeTemporary(temporary, content, { limitBytes, shortage });
      const marks = await marksOf(temporary);
      const found = written.sha256 === null ? await this.#pool.hashFile(temporary) : written;
      const refusal = refuse(found);
      if (refusal !== null) throw new BlobWriteError('INTERRUPTED', refusal);
      await renameDurably(temporary, join(this.#directory, found.sha256));
      if (marks !== null) this.#intact.remember(found.sha256, marks);
      return succeed(found);
    } catch (error) {
      await rm(temporary, { force: true }).catch(() => undefined);
      if (error instanceof BlobWriteError) return fail({ code: error.code, message: error.message });
      const reason = error instanceof Error ? error.message : String(error);
      this.#logger.error({ err: error }, 'blob could not be stored');
      const message = isFull(error)
        ? 'the disk of this node is full; nothing was stored, free some space and try again'
        : `the file could not be stored: ${reason}`;
      return fail({ code: 'DISK', message });
    }
  }
}
