/**
 * Manages spare directories: empty run directories that the launcher passes from one run to the next
 * (`spare-directory.c`). Their names end like those of run directories, so the cleanup at daemon startup removes any
 * that a crash left behind.
 */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Cancel, Clock } from '../../lib/ports.ts';

/**
 * Spare directories are used only after this many runs in quick succession, because infrequent runs gain nothing from
 * them.
 */
export const MIN_SERIES = 16;
/** A series of runs ends, and its spare directories are removed, when no run has started for this long. */
export const SERIES_GAP_MS = 1000;
const MAX_FREE = 64;

export interface Spare {
  /** The path of the spare directory. The directory does not exist before the first run that uses it. */
  readonly path: string;
  /** Returns the spare directory to the pool. Call this when the launcher has finished with the run. */
  release(): void;
}

export class SpareDirectories {
  readonly #root: string;
  readonly #clock: Pick<Clock, 'after'>;
  readonly #free: { readonly layout: string; readonly path: string }[] = [];
  readonly #removals = new Set<Promise<void>>();
  #series = 0;
  #created = 0;
  #cancelEnd: Cancel | null = null;

  constructor(root: string, clock: Pick<Clock, 'after'>) {
    this.#root = root;
    this.#clock = clock;
  }

  /**
   * Allocates a spare directory, or returns null if the series of runs is still too short.
   * @param layout a key that is equal for runs with the same directory layout
   */
  lend(layout: string): Spare | null {
    this.#cancelEnd?.();
    this.#cancelEnd = this.#clock.after(SERIES_GAP_MS, () => void this.clear());
    if (++this.#series < MIN_SERIES) return null;
    const index = this.#free.findLastIndex((each) => each.layout === layout);
    const [known] = index < 0 ? [] : this.#free.splice(index, 1);
    const path = known?.path ?? join(this.#root, `.spare-${++this.#created}`);
    const release = (): void => {
      if (this.#series >= MIN_SERIES && this.#free.length < MAX_FREE) this.#free.push({ layout, path });
      else this.#remove(path);
    };
    return { path, release };
  }

  /** Ends the series of runs and removes the unused spare directories. Never rejects. */
  async clear(): Promise<void> {
    this.#cancelEnd?.();
    this.#series = 0;
    for (const { path } of this.#free.splice(0)) this.#remove(path);
    await Promise.all(this.#removals);
  }

  /**
   * A spare directory belongs to the daemon's user and contains only empty directories, so the precautions of
   * `removeTree` are unnecessary.
   */
  #remove(path: string): void {
    const removal = rm(path, { recursive: true, force: true })
      .catch(() => undefined)
      .finally(() => this.#removals.delete(removal));
    this.#removals.add(removal);
  }
}
