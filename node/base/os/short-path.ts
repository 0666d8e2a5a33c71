/** Gives a temporary directory a path below which programs can bind Unix sockets. */
import { randomBytes } from 'node:crypto';
import { basename, dirname, join } from 'node:path';

/** A Unix socket path has at most 107 bytes, and Python's multiprocessing appends 32 to TMPDIR. */
const MAX_TMPDIR_BYTES = 75;

export interface ShortPath {
  /** The symbolic link that the caller must create, and later remove. */
  readonly link: string;
  readonly target: string;
  readonly path: string;
}

export const fitsSockets = (directory: string): boolean => Buffer.byteLength(directory) <= MAX_TMPDIR_BYTES;

/**
 * The link leads to the parent, because tools such as `find` do not follow a link at the end of a path. Unlike a mount,
 * it lets files be renamed to and from the directory. Its name is unpredictable, because /tmp may be shared.
 */
export function shortPathTo(directory: string): ShortPath {
  const link = `/tmp/fsched-${randomBytes(8).toString('hex')}`;
  return { link, target: dirname(directory), path: join(link, basename(directory)) };
}
