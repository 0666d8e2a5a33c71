/**
 * Detects blobs that were corrupted by the disk or by another writer to the data directory.
 *
 * A blob is hashed on its first use after the node starts, and again whenever its size, modification time or inode has
 * changed since it was verified. Otherwise, comparing that metadata is enough. A corrupt blob is removed, so that it
 * is fetched again from a member with an intact copy.
 */
import { createHash } from 'node:crypto';
import type { Stats } from 'node:fs';
import { readFile, rm, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { Clock, Logger } from '../../../base/lib/ports.ts';
import { INLINE_HASH_BYTES } from './blob-file.ts';
import { HashError, type HashPool } from './hash-pool.ts';

/** How long the health warning about a corrupt blob lasts. */
const TOLD_MS = 24 * 3_600_000;

export interface IntactBlobsDependencies {
  readonly pool: Pick<HashPool, 'hashFile'>;
  readonly clock: Clock;
  readonly logger: Logger;
}

export type Marks = Pick<Stats, 'size' | 'mtimeMs' | 'ino'>;

export class IntactBlobs {
  readonly #deps: IntactBlobsDependencies;
  /** The metadata of each file when it was last verified. */
  readonly #marks = new Map<string, Marks>();
  readonly #checks = new Map<string, Promise<boolean>>();
  #damaged: { readonly count: number; readonly path: string; readonly atMs: number } | null = null;

  constructor(dependencies: IntactBlobsDependencies) {
    this.#deps = dependencies;
  }

  /** A health warning for the operator, or null. */
  get healthWarning(): string | null {
    const damaged = this.#damaged;
    if (damaged === null || this.#deps.clock.nowMs() - damaged.atMs > TOLD_MS) return null;
    const { count, path, atMs } = damaged;
    const files = count === 1 ? 'a stored file was' : `${count} stored files were`;
    return `${files} damaged and dropped, last at ${new Date(atMs).toISOString()}: check what writes to ${dirname(path)}, and whether its disk is healthy`;
  }

  /** Records a newly written file as verified. */
  remember(sha256: string, marks: Marks): void {
    this.#marks.set(sha256, marks);
  }

  forget(sha256: string): void {
    this.#marks.delete(sha256);
  }

  /** Whether the file exists and is intact. */
  async check(sha256: string, path: string): Promise<boolean> {
    const found = await marksOf(path);
    if (found === null) return false;
    const known = this.#marks.get(sha256);
    return (known !== undefined && isSame(known, found)) || this.verify(sha256, path);
  }

  /**
   * Checks metadata only. Returns false if the file is missing, has the wrong size or changed since it was verified.
   */
  async looksWhole(sha256: string, path: string, size: number): Promise<boolean> {
    const found = await marksOf(path);
    const known = this.#marks.get(sha256) ?? found;
    return found !== null && known !== null && found.size === size && isSame(known, found);
  }

  /** Hashes the file even if it was verified before. Concurrent callers share one check. */
  verify(sha256: string, path: string): Promise<boolean> {
    const underWay = this.#checks.get(sha256);
    if (underWay !== undefined) return underWay;
    const check = this.#verify(sha256, path).finally(() => this.#checks.delete(sha256));
    this.#checks.set(sha256, check);
    return check;
  }

  async #verify(sha256: string, path: string): Promise<boolean> {
    // Take the metadata before reading, so that a write during the read shows as a different modification time.
    const marks = await marksOf(path);
    if (marks === null) return false;
    const found = await this.#hash(path, marks.size);
    if (found === sha256) {
      this.#marks.set(sha256, marks);
      return true;
    }
    const now = await marksOf(path);
    if (found === null || now === null) return false;
    // The file was replaced while it was being read.
    if (!isSame(marks, now)) return this.#verify(sha256, path);
    await this.#drop(sha256, path);
    return false;
  }

  async #drop(sha256: string, path: string): Promise<void> {
    const { clock, logger } = this.#deps;
    this.#marks.delete(sha256);
    this.#damaged = { count: (this.#damaged?.count ?? 0) + 1, path, atMs: clock.nowMs() };
    logger.warn({ sha256 }, 'blob is damaged and removed');
    // If the removal fails, the file is still never used, and an intact copy will overwrite it.
    await rm(path, { force: true }).catch((error: unknown) => {
      logger.error({ err: error, path }, 'damaged blob could not be removed');
    });
  }

  /** Returns the file's SHA-256, or null if the file cannot be read. */
  async #hash(path: string, size: number): Promise<string | null> {
    try {
      if (size > INLINE_HASH_BYTES) return (await this.#deps.pool.hashFile(path, size)).sha256;
      return createHash('sha256')
        .update(await readFile(path))
        .digest('hex');
    } catch (error) {
      if (!(error instanceof HashError && error.code === 'STOPPED'))
        this.#deps.logger.error({ err: error, path }, 'blob could not be read');
      return null;
    }
  }
}

/** Returns the file's metadata, or null if the file does not exist. */
export async function marksOf(path: string): Promise<Marks | null> {
  const found = await stat(path).catch(() => null);
  return found?.isFile() ? { size: found.size, mtimeMs: found.mtimeMs, ino: found.ino } : null;
}

const isSame = (left: Marks, right: Marks): boolean =>
  left.size === right.size && left.mtimeMs === right.mtimeMs && left.ino === right.ino;
