/**
 * The paths through which the launcher passes empty run directories from one run to the next (`spare-directory.c`).
 * Their names end like those of run directories, so the next start removes what a crash leaves.
 */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Cancel, Clock } from '../../lib/ports.ts';

/** Only a series of runs gains anything, so a node with sparse runs keeps no directories. */
export const MIN_SERIES = 16;
/** A series ends, and its directories are removed, when no run has started for this long. */
export const SERIES_GAP_MS = 1000;
const MAX_FREE = 64;

export interface Spare {
  /** It does not exist before its first run. */
  readonly path: string;
  /** Call it once the launcher is done with the run. */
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

  /** @param layout equal for runs that have the same directories */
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

  /** Ends the series. Never rejects. */
  async clear(): Promise<void> {
    this.#cancelEnd?.();
    this.#series = 0;
    for (const { path } of this.#free.splice(0)) this.#remove(path);
    await Promise.all(this.#removals);
  }

  /**
   * A spare belongs to the daemon's user and has only empty directories, so it needs none of the care of `removeTree`.
   */
  #remove(path: string): void {
    const removal = rm(path, { recursive: true, force: true })
      .catch(() => undefined)
      .finally(() => this.#removals.delete(removal));
    this.#removals.add(removal);
  }
}
