/**
 * Reserves disk space for the node's Raft log. When free space falls below the reserve, the node accepts no runs or
 * uploads, but serves direct calls until the space is critical. Free space is polled, because programs and other users
 * also write to the disk.
 */

import type { Cancel, Clock, Logger } from '../lib/ports.ts';
import type { Ballast } from './disk-ballast.ts';
import { type DiskSpace, type DiskStatus, mebibytes, type ReadSpace } from './disk-space.ts';

export interface ReserveSize {
  /** The reserve as a fraction of the file system's size, from 0 to 1. */
  readonly share: number;
  /** The minimum size of the reserve. */
  readonly bytes: number;
}

export interface DiskReserveDependencies {
  /**
   * The ballast: a placeholder file that is deleted when the disk is full, and recreated when there is enough free
   * space.
   */
  readonly ballast: Pick<Ballast, 'restore' | 'stop'>;
  readonly readSpace: ReadSpace;
  /** Called when the node starts or stops accepting runs. */
  readonly onChange: () => void;
  readonly clock: Clock;
  readonly logger: Logger;
}

const PERIOD_MS = 1_000;
/** Inodes are reserved as well as bytes, because the Raft log creates files. */
const RESERVED_FILES = 1_024;
/**
 * After space has run low, the node accepts runs again only when this multiple of the reserve is free, so that the
 * status does not flap.
 */
const HYSTERESIS = 1.1;
/** Direct calls, which write next to nothing, stop when less than half of the reserve and less than this is free. */
const CRITICAL_BYTES = 1024 ** 3;

/** Whether the disk is too full even for direct calls. A disk that is low although it has the bytes lacks inodes. */
export const isCritical = ({ isLow, freeBytes, reserveBytes }: DiskStatus): boolean =>
  isLow && (freeBytes < Math.min(reserveBytes / 2, CRITICAL_BYTES) || freeBytes >= reserveBytes * HYSTERESIS);

export class DiskReserve {
  readonly #size: ReserveSize;
  readonly #deps: DiskReserveDependencies;
  readonly #directories: Set<string>;
  #status: DiskStatus | null = null;
  #all: readonly DiskStatus[] = [];
  #looking: Promise<void> | null = null;
  #stop: Cancel | null = null;

  constructor(
    options: { readonly directory: string; readonly size: ReserveSize },
    dependencies: DiskReserveDependencies,
  ) {
    this.#size = options.size;
    this.#deps = dependencies;
    this.#directories = new Set([options.directory]);
  }

  async start(): Promise<void> {
    await this.check();
    this.#stop = this.#deps.clock.every(PERIOD_MS, () => {
      void this.check();
      this.#deps.ballast.restore(this.#status);
    });
  }

  async stop(): Promise<void> {
    this.#stop?.();
    await this.#deps.ballast.stop();
  }

  /** Also monitors this directory, which may be on another file system. */
  include(directory: string): void {
    this.#directories.add(directory);
  }

  /** The latest disk status, or null until the disk has been measured. */
  get status(): DiskStatus | null {
    return this.#status;
  }

  /** Like `status`, but for one directory instead of the one with the least space. */
  statusOf(directory: string): DiskStatus | null {
    return this.#all.find((each) => each.directory === directory) ?? null;
  }

  /** Why the node accepts no runs or uploads, with the remedy. Null if there is enough space. */
  get shortage(): string | null {
    if (this.#status?.isLow !== true) return null;
    const { directory, freeBytes, reserveBytes } = this.#status;
    const free = freeBytes < reserveBytes ? `${mebibytes(freeBytes)} are free` : 'almost no inodes are free';
    return `the disk of ${directory} is full: ${free}, and this node reserves ${mebibytes(reserveBytes)} for its log; it accepts no runs or uploads until you free some space`;
  }

  check(): Promise<void> {
    this.#looking ??= this.#look().finally(() => {
      this.#looking = null;
    });
    return this.#looking;
  }

  async #look(): Promise<void> {
    const judge = async (directory: string): Promise<DiskStatus[]> => {
      const space = await this.#deps.readSpace(directory);
      return space === null ? [] : [this.#judge(directory, space)];
    };
    const rooms = (await Promise.all(Array.from(this.#directories, judge))).flat();
    const tightest = rooms.toSorted((left, right) => spare(left) - spare(right));
    const status = tightest.find(({ isLow }) => isLow) ?? tightest[0] ?? null;
    const wasLow = this.#status?.isLow === true;
    this.#status = status;
    this.#all = rooms;
    if (wasLow === (status?.isLow === true)) return;
    if (wasLow) this.#deps.logger.info({ ...status }, 'disk has free space again');
    else this.#deps.logger.error({ ...status }, this.shortage ?? 'disk is full');
    this.#deps.onChange();
  }

  #judge(directory: string, space: DiskSpace): DiskStatus {
    return { directory, ...assessDisk(space, this.#size, this.#status?.isLow === true ? HYSTERESIS : 1) };
  }
}

/**
 * Compares a file system's free space and inodes with the reserve.
 * @param factor the multiple of the reserve that must be free. @default 1
 */
export function assessDisk(
  { sizeBytes, freeBytes, files, freeFiles }: DiskSpace,
  size: ReserveSize,
  factor = 1,
): Omit<DiskStatus, 'directory'> {
  const reserveBytes = Math.max(size.bytes, Math.floor(size.share * sizeBytes));
  const lacksFiles = files > 0 && freeFiles < RESERVED_FILES * factor;
  return { freeBytes, reserveBytes, isLow: freeBytes < reserveBytes * factor || lacksFiles };
}

const spare = ({ freeBytes, reserveBytes }: DiskStatus): number => freeBytes - reserveBytes;
