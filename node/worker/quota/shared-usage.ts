/**
 * Measures the files that unsandboxed runs store in world-writable directories. The cost depends on what other users
 * store there, so each directory is scanned separately in the background, periodically and when its free space drops.
 */

import type { Clock } from '../../base/lib/ports.ts';
import type { DiskSpace, ReadSpace } from '../../base/os/disk-space.ts';
import { type Bounds, type Count, type DiskUsage, measureShared, type RunOwner } from './disk-usage.ts';

export interface SharedUsageMeterOptions {
  readonly places: readonly string[];
  /** The file limit of a run, or null for none. */
  readonly files: number | null;
  /** A directory is scanned again when its free space has dropped by this much. */
  readonly step: { readonly bytes: number; readonly files: number };
}

export interface SharedUsageMeterDependencies {
  /** Called after each scan. */
  readonly onCounted: () => void;
  readonly readSpace: ReadSpace;
  readonly clock: Clock;
  /** @default runs `find` */
  readonly measure?: typeof measureShared;
}

interface Place {
  readonly path: string;
  counts: ReadonlyMap<string, Count>;
  /** Whether the directory takes too long to scan. */
  isLarge: boolean;
  /** Monotonic times: when the next periodic scan is due, and the earliest time for any scan. */
  dueMs: number;
  earliestMs: number;
  /** The free space at the last scan. */
  space: DiskSpace | null;
}

const EVERY_MS = 10_000;
/** The timeout of a scan, because other users can store any number of files in a shared directory. */
const LIMIT_MS = 10_000;
/** The pause after a scan, as a multiple of the scan's duration. */
const PAUSE_FACTOR = 4;

export class SharedUsageMeter {
  readonly #options: SharedUsageMeterOptions;
  readonly #deps: Required<SharedUsageMeterDependencies>;
  readonly #places: readonly Place[];

  constructor(options: SharedUsageMeterOptions, dependencies: SharedUsageMeterDependencies) {
    this.#options = options;
    this.#deps = { measure: measureShared, ...dependencies };
    this.#places = options.places.map((path) => ({
      path,
      counts: new Map(),
      isLarge: false,
      dueMs: Number.NEGATIVE_INFINITY,
      earliestMs: Number.NEGATIVE_INFINITY,
      space: null,
    }));
  }

  /** A run's usage in all shared directories, as of their last scans. */
  of(name: string): DiskUsage {
    const sum = { bytes: 0, files: 0 };
    for (const { counts } of this.#places) {
      sum.bytes += counts.get(name)?.bytes ?? 0;
      sum.files += counts.get(name)?.files ?? 0;
    }
    return sum;
  }

  /** A health warning for the operator, or null. */
  get healthWarning(): string | null {
    const large = this.#places.filter(({ isLarge }) => isLarge);
    if (large.length === 0) return null;
    return `disk usage of runs in ${large.map(({ path }) => path).join(', ')} is only partly counted, because there are too many files: remove some, or enable the sandbox`;
  }

  /** Starts the disk usage scans that are due, without waiting for them. */
  async poll(owners: readonly RunOwner[]): Promise<void> {
    await Promise.all(this.#places.map((place) => this.#poll(place, owners)));
  }

  async #poll(place: Place, owners: readonly RunOwner[]): Promise<void> {
    const { clock, readSpace } = this.#deps;
    if (owners.length === 0) {
      place.counts = new Map();
      place.isLarge = false;
      return;
    }
    if (clock.monotonicMs() < place.earliestMs) return;
    const space = await readSpace(place.path);
    const nowMs = clock.monotonicMs();
    if (nowMs < place.earliestMs || (nowMs < place.dueMs && !this.#hasDropped(place.space, space))) return;
    place.space = space;
    place.earliestMs = Number.POSITIVE_INFINITY;
    void this.#count(place, owners);
  }

  #hasDropped(before: DiskSpace | null, now: DiskSpace | null): boolean {
    if (before === null || now === null) return false;
    const { bytes, files } = this.#options.step;
    return before.freeBytes - now.freeBytes >= bytes || before.freeFiles - now.freeFiles >= files;
  }

  async #count(place: Place, owners: readonly RunOwner[]): Promise<void> {
    const { clock, measure, onCounted } = this.#deps;
    const begunMs = clock.monotonicMs();
    const bounds: Bounds = { files: this.#options.files, ms: LIMIT_MS };
    const counts = await measure(place.path, owners, bounds);
    const endedMs = clock.monotonicMs();
    // The result of an incomplete scan is still used. If the scan failed, the previous result stays.
    if (counts !== null) {
      place.counts = counts;
      place.isLarge = [...counts.values()].some(({ isComplete }) => !isComplete) && !this.#isExceeded(counts);
    }
    place.earliestMs = endedMs + PAUSE_FACTOR * (endedMs - begunMs);
    place.dueMs = Math.max(place.earliestMs, endedMs + EVERY_MS);
    onCounted();
  }

  /** Whether a run exceeds the file limit, which would explain why the scan stopped early. */
  #isExceeded(counts: ReadonlyMap<string, Count>): boolean {
    const limit = this.#options.files ?? Number.POSITIVE_INFINITY;
    return [...counts.values()].some(({ files }) => files > limit);
  }
}
