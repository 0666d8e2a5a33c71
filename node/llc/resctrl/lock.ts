/**
 * The lock of a resctrl filesystem. A node reads the current allocation, decides, creates a group and writes masks.
 * That sequence is correct only without concurrent changes. Operations in this process are serialized in FIFO order.
 * Other programs are excluded by flock(2) on the mount point, as the kernel documentation requires
 * (filesystems/resctrl.rst, "Locking between applications"). This lock provides both kinds of exclusion.
 */
import { Mutex } from '../../base/lib/mutex.ts';

/** The lock that excludes other programs. */
export interface OuterLock {
  /** Acquires the lock. This is never called twice without a `release` in between. */
  acquire(): Promise<void>;
  release(): Promise<void>;
}

export class ResctrlLock {
  readonly #outer: OuterLock | null;
  readonly #mutex = new Mutex();

  /** @param outer null if no other program can access the filesystem */
  constructor(outer: OuterLock | null = null) {
    this.#outer = outer;
  }

  /**
   * Runs `work` under the lock, which is not reentrant. If the outer lock cannot be acquired, `refused` runs instead,
   * still serialized within this process. Rejects if either callback throws, or if the lock was lost meanwhile.
   */
  hold<T>(work: () => Promise<T>, refused: (cause: unknown) => T = rethrow): Promise<T> {
    return this.#mutex.take(async () => {
      try {
        await this.#outer?.acquire();
      } catch (cause) {
        return refused(cause);
      }
      try {
        return await work();
      } finally {
        await this.#outer?.release();
      }
    });
  }
}

function rethrow(cause: unknown): never {
  throw cause;
}
