/**
 * The ballast is a placeholder file that is deleted to free space when a write to the Raft log finds the disk full.
 * The file is recreated once there is enough free space again.
 */

import { randomBytes } from 'node:crypto';
import { open, rm, stat, unlink } from 'node:fs/promises';
import { dirname } from 'node:path';
import { succeeds } from '../lib/or-null.ts';
import type { Logger } from '../lib/ports.ts';
import type { DiskStatus, ReadSpace } from './disk-space.ts';

/** Enough for LevelDB to rewrite its 4 MiB log as a table when it opens, and to compact tables afterwards. */
export const BALLAST_BYTES = 16 * 1024 ** 2;
const STEP_BYTES = 1024 ** 2;
/** The unit of `st_blocks` in stat(2). */
const BLOCK_BYTES = 512;

export interface BallastDependencies {
  readonly readSpace: ReadSpace;
  readonly logger: Logger;
}

export class Ballast {
  readonly #path: string;
  readonly #bytes: number;
  readonly #deps: BallastDependencies;
  #making: Promise<void> | null = null;
  #exists = false;

  constructor(
    options: { readonly path: string; readonly bytes?: number },
    dependencies: BallastDependencies,
  ) {
    this.#path = options.path;
    this.#bytes = options.bytes ?? BALLAST_BYTES;
    this.#deps = dependencies;
  }

  /**
   * Deletes the ballast (the placeholder file) if the disk is nearly full, because the node must write a few files to
   * start.
   */
  async start(): Promise<void> {
    const found = await stat(this.#path).catch(() => null);
    this.#exists = found !== null && found.blocks * BLOCK_BYTES >= this.#bytes;
    const space = await this.#deps.readSpace(dirname(this.#path));
    if (space !== null && space.freeBytes < this.#bytes) await this.release();
  }

  /**
   * Deletes the ballast (the placeholder file). Returns true if the file existed, which means that space was freed.
   */
  async release(): Promise<boolean> {
    await this.#making;
    const gone = await succeeds(unlink(this.#path));
    this.#exists = false;
    if (gone)
      this.#deps.logger.warn({ path: this.#path }, 'ballast file removed to free disk space for the log');
    return gone;
  }

  /** Recreates a missing ballast file if the disk has space for both the ballast and the disk reserve. */
  restore(room: DiskStatus | null): void {
    if (this.#exists || this.#making !== null || room === null || room.isLow) return;
    if (room.freeBytes < room.reserveBytes + this.#bytes) return;
    this.#making = this.#make().finally(() => {
      this.#making = null;
    });
  }

  /** Prevents the ballast from being recreated, and waits for a write that is in progress. */
  async stop(): Promise<void> {
    this.#exists = true;
    await this.#making;
  }

  async #make(): Promise<void> {
    try {
      await rm(this.#path, { force: true });
      await using file = await open(this.#path, 'wx', 0o600);
      // Write random bytes, because some file systems store zeros without allocating space.
      const step = randomBytes(Math.min(STEP_BYTES, this.#bytes));
      for (let left = this.#bytes; left > 0; left -= step.length) {
        await file.write(step, 0, Math.min(left, step.length));
      }
      this.#exists = true;
    } catch (error) {
      await rm(this.#path, { force: true }).catch(() => undefined);
      this.#deps.logger.debug({ err: error }, 'ballast file could not be created');
    }
  }
}
