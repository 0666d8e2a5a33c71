/**
 * Whether stored files still are what was stored: disks damage them, and so does whoever writes to the data directory.
 * A file is hashed at its first use after a start of the node, and again when it has another size, time of modification
 * or inode than when it was found whole; else a look at these is enough. A damaged one is removed, so that it is fetched
 * again from a member that has it whole.
 */
import { createHash } from 'node:crypto';
import type { Stats } from 'node:fs';
import { readFile, rm, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { Clock, Logger } from '../lib/ports.ts';
import { INLINE_HASH_BYTES } from './blob-file.ts';
import { HashError, type HashPool } from './hash-pool.ts';

/** For so long the operator is told of a damaged file. */
const TOLD_MS = 24 * 3_600_000;

export interface IntactBlobsDependencies {
  readonly pool: Pick<HashPool, 'hashFile'>;
  readonly clock: Clock;
  readonly logger: Logger;
}

type Marks = Pick<Stats, 'size' | 'mtimeMs' | 'ino'>;

export class IntactBlobs {
  readonly #deps: IntactBlobsDependencies;
  /** As the files were when they were found whole. */
  readonly #marks = new Map<string, Marks>();
  readonly #checks = new Map<string, Promise<boolean>>();
  #damaged: { readonly count: number; readonly path: string; readonly atMs: number } | null = null;

  constructor(dependencies: IntactBlobsDependencies) {
    this.#deps = dependencies;
  }

  /** What the operator should see to; null: nothing. */
  get trouble(): string | null {
    const damaged = this.#damaged;
    if (damaged === null || this.#deps.clock.nowMs() - damaged.atMs > TOLD_MS) return null;
    const { count, path, atMs } = damaged;
    const files = count === 1 ? 'a stored file was' : `${count} stored files were`;
    return `${files} damaged and dropped, last at ${new Date(atMs).toISOString()}: check what writes to ${dirname(path)}, and whether its disk is healthy`;
  }

  /** The file was just written, and its bytes have this hash. */
  remember(sha256: string, marks: Marks): void {
    this.#marks.set(sha256, marks);
  }

  forget(sha256: string): void {
    this.#marks.delete(sha256);
  }

  /** Whether it is there and whole. */
  async check(sha256: string, path: string): Promise<boolean> {
    const found = await marksOf(path);
    if (found === null) return false;
    const known = this.#marks.get(sha256);
    return (known !== undefined && isSame(known, found)) || this.verify(sha256, path);
  }

  /** What a look at it can tell, without reading it: false when it is missing, cut off or not the same any more. */
  async looksWhole(sha256: string, path: string, size: number): Promise<boolean> {
    const found = await marksOf(path);
    const known = this.#marks.get(sha256) ?? found;
    return found !== null && known !== null && found.size === size && isSame(known, found);
  }

  /** Hashes it, whatever is known of it. Those who ask at the same time wait for one answer. */
  verify(sha256: string, path: string): Promise<boolean> {
    const underWay = this.#checks.get(sha256);
    if (underWay !== undefined) return underWay;
    const check = this.#verify(sha256, path).finally(() => this.#checks.delete(sha256));
    this.#checks.set(sha256, check);
    return check;
  }

  async #verify(sha256: string, path: string): Promise<boolean> {
    // Before it is read: what is written to it meanwhile gives it another time.
    const marks = await marksOf(path);
    if (marks === null) return false;
    const found = await this.#hash(path, marks.size);
    if (found === sha256) {
      this.#marks.set(sha256, marks);
      return true;
    }
    const now = await marksOf(path);
    if (found === null || now === null) return false;
    // Another one was put in its place while it was read.
    if (!isSame(marks, now)) return this.#verify(sha256, path);
    await this.#drop(sha256, path);
    return false;
  }

  async #drop(sha256: string, path: string): Promise<void> {
    const { clock, logger } = this.#deps;
    this.#marks.delete(sha256);
    this.#damaged = { count: (this.#damaged?.count ?? 0) + 1, path, atMs: clock.nowMs() };
    logger.warn({ sha256 }, 'blob is damaged and removed');
    // Where that fails it is still not used, and a whole one takes its place.
    await rm(path, { force: true }).catch((error: unknown) => {
      logger.error({ err: error, path }, 'damaged blob could not be removed');
    });
  }

  /** Null when it can't be read. */
  async #hash(path: string, size: number): Promise<string | null> {
    try {
      if (size > INLINE_HASH_BYTES) return (await this.#deps.pool.hashFile(path)).sha256;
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

/** Null when there is no such file. */
export async function marksOf(path: string): Promise<Marks | null> {
  const found = await stat(path).catch(() => null);
  return found?.isFile() ? { size: found.size, mtimeMs: found.mtimeMs, ino: found.ino } : null;
}

const isSame = (left: Marks, right: Marks): boolean =>
  left.size === right.size && left.mtimeMs === right.mtimeMs && left.ino === right.ino;
