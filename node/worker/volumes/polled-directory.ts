/**
 * A volume in a plain directory, for nodes that cannot mount an image. The node counts its files whenever the disk has
 * lost enough space. A process that takes the volume beyond its size is killed, and later ones cannot write.
 */
import { BYTES_PER_FILE, type VolumeUsage } from '../../../protocols/schema/volume.ts';
import { formatBytes } from '../../base/lib/format.ts';
import { Mutex } from '../../base/lib/mutex.ts';
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import type { ReadSpace } from '../../base/os/disk-space.ts';
import type { DiskUsage } from '../quota/disk-usage.ts';
import type { Survey, VolumeStorage } from './storage.ts';

export const POLL_MS = 250;
/** Space that others free can hide a volume's growth. */
export const RECOUNT_MS = 60_000;
/** After a count, surveys reuse its result for this many times as long as it took. */
export const SURVEY_REST = 100;
const LEAST_STEP_BYTES = 2 ** 20;

type Counted = DiskUsage & Pick<Survey, 'stamp'>;

export interface PolledDirectoryDependencies {
  /** Resolves with null if the files cannot be counted now. */
  readonly count: () => Promise<Counted | null>;
  readonly readSpace: ReadSpace;
  /** Called when a process that cannot write could do so after a restart. */
  readonly onRoom: () => void;
  readonly clock: Clock;
}

interface Watched {
  readonly sizeBytes: number;
  /** The charge at which the process is killed. */
  readonly limitBytes: number;
  readonly overflow: AbortController;
}

const chargeOf = ({ bytes, files }: DiskUsage): number => Math.max(bytes, files * BYTES_PER_FILE);

export class PolledDirectory implements VolumeStorage {
  readonly source: string;
  readonly #name: string;
  readonly #deps: PolledDirectoryDependencies;
  readonly #watched = new Set<Watched>();
  readonly #checks = new Mutex();
  #used: Counted = { bytes: 0, files: 0, stamp: 0 };
  /** The most that the disk has had free since the last count. */
  #free: DiskUsage = { bytes: 0, files: 0 };
  #countedAtMs = Number.NEGATIVE_INFINITY;
  #countTookMs = 0;
  /** Whether a process had the volume at any time since the last count began. */
  #mayHaveChanged = true;
  #timer: Cancel | null = null;

  constructor(
    { name, source }: Readonly<Record<'name' | 'source', string>>,
    dependencies: PolledDirectoryDependencies,
  ) {
    this.source = source;
    this.#name = name;
    this.#deps = dependencies;
  }

  async usage(sizeBytes: number): Promise<VolumeUsage> {
    await this.#check(sizeBytes, true);
    return { usedBytes: this.#used.bytes, isFull: chargeOf(this.#used) > sizeBytes, isExact: false };
  }

  async survey(sizeBytes: number): Promise<Survey> {
    const hasRested = this.#deps.clock.monotonicMs() - this.#countedAtMs >= SURVEY_REST * this.#countTookMs;
    if (this.#mayHaveChanged && hasRested) await this.#check(sizeBytes, true);
    return { usedShare: chargeOf(this.#used) / sizeBytes, stamp: this.#used.stamp };
  }

  async watch(sizeBytes: number, mayDelete: boolean): ReturnType<VolumeStorage['watch']> {
    await this.#check(sizeBytes, false);
    const charge = chargeOf(this.#used);
    const access = charge <= sizeBytes ? 'write' : mayDelete ? 'delete' : 'read';
    const limitBytes = access === 'read' ? Number.POSITIVE_INFINITY : Math.max(sizeBytes, charge);
    const watched = { sizeBytes, limitBytes, overflow: new AbortController() };
    this.#watched.add(watched);
    this.#mayHaveChanged = true;
    if (this.#timer === null) this.#pollLater();
    const release = (): void => {
      this.#watched.delete(watched);
      if (chargeOf(this.#used) > sizeBytes && access !== 'read') void this.#check(sizeBytes, true);
    };
    return { access, overflow: watched.overflow.signal, release };
  }

  async close(): Promise<void> {
    this.#watched.clear();
    this.#timer?.();
  }

  #pollLater(): void {
    const [first] = this.#watched;
    this.#timer = first
      ? this.#deps.clock.after(
          POLL_MS,
          () => void this.#check(first.sizeBytes, false).then(() => this.#pollLater()),
        )
      : null;
  }

  #check(sizeBytes: number, mustCount: boolean): Promise<void> {
    const { readSpace, count, clock, onRoom } = this.#deps;
    return this.#checks.take(async () => {
      const space = await readSpace(this.source);
      const free = { bytes: space?.freeBytes ?? 0, files: space?.freeFiles ?? 0 };
      this.#free = {
        bytes: Math.max(free.bytes, this.#free.bytes),
        files: Math.max(free.files, this.#free.files),
      };
      const lost = chargeOf({ bytes: this.#free.bytes - free.bytes, files: this.#free.files - free.files });
      const step = Math.max(LEAST_STEP_BYTES, (sizeBytes - chargeOf(this.#used)) / 2);
      const isDue = mustCount || lost >= step || clock.monotonicMs() - this.#countedAtMs >= RECOUNT_MS;
      const beganAtMs = clock.monotonicMs();
      const hadUsers = this.#watched.size > 0;
      const used = isDue ? await count() : null;
      if (used === null) return;
      this.#mayHaveChanged = hadUsers || this.#watched.size > 0;
      this.#countTookMs = clock.monotonicMs() - beganAtMs;
      this.#used = used;
      this.#free = free;
      this.#countedAtMs = clock.monotonicMs();
      const watched = [...this.#watched];
      for (const { overflow } of watched.filter(({ limitBytes }) => chargeOf(used) > limitBytes))
        overflow.abort(
          `the volume ${this.#name} is full, with ${formatBytes(used.bytes)} in ${used.files} files, and is now read-only; delete files that you do not need with "fsched exec", or give --volume a size above ${formatBytes(sizeBytes)}`,
        );
      if (chargeOf(used) <= sizeBytes && watched.some(({ limitBytes }) => !Number.isFinite(limitBytes)))
        onRoom();
    });
  }
}
