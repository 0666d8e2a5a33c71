/** Reads the free space of a file system (statfs(2)), and recognises disk-full errors. */
import { statfs } from 'node:fs/promises';

export interface DiskSpace {
  readonly sizeBytes: number;
  /** The space available to unprivileged users. Some file systems reserve more for root. */
  readonly freeBytes: number;
  /** The total number of inodes, or 0 if it is unlimited. */
  readonly files: number;
  readonly freeFiles: number;
}

/** Reads the free space of the file system that contains `path`. Returns null if the space cannot be determined. */
export type ReadSpace = (path: string) => Promise<DiskSpace | null>;

export const readSpace: ReadSpace = async (path) => {
  const found = await statfs(path).catch(() => null);
  if (found === null || found.blocks === 0) return null;
  const { bsize, blocks, bavail, files, ffree } = found;
  return { sizeBytes: blocks * bsize, freeBytes: bavail * bsize, files, freeFiles: ffree };
};

/** Whether a system call failed because the disk, or a quota on it, is used up. */
export const isFull = (error: unknown): boolean =>
  error instanceof Error && 'code' in error && (error.code === 'ENOSPC' || error.code === 'EDQUOT');

export const mebibytes = (bytes: number): string => `${Math.floor(bytes / 1024 ** 2)} MiB`;

/** The status of the file system with the least free space relative to its reserve. */
export interface DiskStatus {
  readonly directory: string;
  readonly freeBytes: number;
  readonly reserveBytes: number;
  readonly isLow: boolean;
}
