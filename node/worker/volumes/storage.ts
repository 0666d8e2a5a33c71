/** What holds the files of a volume. */
import type { VolumeUsage } from '../../../protocols/schema/volume.ts';
import { makeDirectory } from '../isolation/work-directory.ts';
import type { VolumeLease } from '../process/volumes.ts';

/** A tenant's files never belong to root on disk. Only root can reach them, so this user gains nothing. */
const NOBODY = { name: 'nobody', uid: 65_534, gid: 65_534 };

export interface VolumeStorage {
  /** What the launcher mounts. */
  readonly source: string;
  usage(sizeBytes: number): Promise<VolumeUsage>;
  /** Enforces the size for one process. */
  watch(sizeBytes: number, mayDelete: boolean): Promise<Pick<VolumeLease, 'access' | 'overflow' | 'release'>>;
  close(): Promise<void>;
}

export interface Survey {
  /** See `VolumeReport`. It is at least 1 if writes fail. */
  readonly usedShare: number;
  /** Changes when files change. */
  readonly stamp: number;
}

export const isRoot = (): boolean => process.geteuid?.() === 0;
export const fileOwner = () => (isRoot() ? NOBODY : null);
export const makeDataDirectory = (path: string): Promise<void> => makeDirectory(path, fileOwner());
