/**
 * The interface to the resctrl filesystem, implemented by the real directory and by an emulator. Paths are relative to
 * the mount point, without a leading slash; '' is the root group.
 *
 * The sources for the kernel's behaviour are Documentation/filesystems/resctrl.rst and recorded transcripts.
 */

// biome-ignore format: one name a line would say no more
export const ERRNOS = [
  'EINVAL', 'ENOENT', 'EEXIST', 'ENOSPC', 'EBUSY', 'EPERM', 'ESRCH', 'EACCES',
  'ENODEV', 'EIO', 'ENOTDIR', 'EISDIR', 'ENOTEMPTY', 'ERANGE', 'EOVERFLOW', 'E2BIG',
] as const;
export type Errno = (typeof ERRNOS)[number];

/** A kernel error. Base decisions on the errno, because `lastCmdStatus` is only diagnostic and may be stale. */
export class ResctrlError extends Error {
  override readonly name = 'ResctrlError';
  readonly code: Errno;
  readonly operation: string;
  readonly lastCmdStatus: string | null;

  constructor(code: Errno, operation: string, lastCmdStatus: string | null, cause?: unknown) {
    const why = lastCmdStatus === null ? '' : `: ${lastCmdStatus}`;
    super(`resctrl refused ${operation} with ${code}${why}`, { cause });
    this.code = code;
    this.operation = operation;
    this.lastCmdStatus = lastCmdStatus;
  }
}

export interface ResctrlFs extends AsyncDisposable {
  /**
   * Reads a whole file, including its newlines.
   * @throws ResctrlError
   */
  read(path: string): Promise<string>;
  /**
   * Writes exactly this text in a single write(2).
   * @throws ResctrlError
   */
  write(path: string, text: string): Promise<void>;
  mkdir(path: string): Promise<void>;
  rmdir(path: string): Promise<void>;
  /** Names in a directory, without `.` and `..`. */
  list(path: string): Promise<string[]>;
  /** Runs `work` under this filesystem's lock. See `ResctrlLock.hold`, which also explains `refused`. */
  locked<T>(work: () => Promise<T>, refused?: (cause: unknown) => T): Promise<T>;
}

/** Resolves with the result of `work`, or with null if the kernel fails with one of `codes`. */
export async function nullIf<T>(codes: readonly Errno[], work: Promise<T>): Promise<T | null> {
  try {
    return await work;
  } catch (error) {
    if (error instanceof ResctrlError && codes.includes(error.code)) return null;
    throw error;
  }
}

export const readIfThere = (fs: ResctrlFs, path: string): Promise<string | null> =>
  nullIf(['ENOENT', 'ENOTDIR', 'ENODEV', 'EISDIR'], fs.read(path));

/** Returns the path of a file in a group. The root group has the empty name. */
export const inGroup = (group: string, name: string): string => (group === '' ? name : `${group}/${name}`);
