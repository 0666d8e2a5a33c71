/**
 * Reads what a run has left in its directory. The daemon may be root, so each path component is opened relative to the
 * descriptor of its parent, without following links, and is checked before anything reads it.
 */

import { constants, type Stats } from 'node:fs';
import { type FileHandle, open, opendir } from 'node:fs/promises';
import { printable } from '../../../protocols/schema/text.ts';
import { O_PATH } from '../../base/os/open-files.ts';

const CHUNK_BYTES = 1024 ** 2;

/** A regular file or a directory that the run's user owns. */
export class UntrustedEntry implements AsyncDisposable {
  readonly #handle: FileHandle;
  readonly #stats: Stats;

  private constructor(handle: FileHandle, stats: Stats) {
    this.#handle = handle;
    this.#stats = stats;
  }

  /**
   * Null if the path does not exist.
   * @param directory a path that the run cannot redirect
   * @param path relative, without "." or ".."
   * @throws if a component is a link or a special file, or does not belong to `uid`
   */
  static async open(directory: string, path: string, uid: number): Promise<UntrustedEntry | null> {
    const [name = '', ...rest] = path.split('/');
    const handle = await open(`${directory}/${name}`, O_PATH | constants.O_NOFOLLOW).catch(nullIfMissing);
    if (handle === null) return null;
    await using owned = new AsyncDisposableStack();
    owned.use(handle);
    const stats = await handle.stat();
    const fault = faultOf(stats, uid);
    if (fault !== null) throw new Error(`"${printable(name)}" ${fault}; write a regular file or directory`);
    const entry = new UntrustedEntry(handle, stats);
    if (rest.length > 0) return await entry.child(rest.join('/'));
    owned.move();
    return entry;
  }

  get isDirectory(): boolean {
    return this.#stats.isDirectory();
  }

  /** The apparent size, which includes the holes of a sparse file. */
  get size(): number {
    return this.#stats.size;
  }

  /** A path that the run cannot redirect. It is valid until the entry is disposed. */
  get path(): string {
    return `/proc/self/fd/${this.#handle.fd}`;
  }

  child(path: string): Promise<UntrustedEntry | null> {
    return UntrustedEntry.open(this.path, path, this.#stats.uid);
  }

  async *names(): AsyncGenerator<string> {
    for await (const { name } of await opendir(this.path)) yield name;
  }

  /** Yields exactly `size` bytes, or throws. */
  async *read(signal: AbortSignal): AsyncGenerator<Uint8Array> {
    await using file = await open(this.path);
    for (let left = this.size; left > 0;) {
      signal.throwIfAborted();
      const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(Math.min(left, CHUNK_BYTES)));
      if (bytesRead === 0) throw new Error('the file was truncated while it was read');
      left -= bytesRead;
      yield buffer.subarray(0, bytesRead);
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#handle.close();
  }
}

function faultOf(stats: Stats, uid: number): string | null {
  if (stats.isSymbolicLink()) return 'is a symbolic link';
  if (!stats.isFile() && !stats.isDirectory()) return 'is a FIFO, socket or device';
  // A hard link keeps the owner of its target, which the run may be unable to read.
  return stats.uid === uid ? null : 'belongs to another user';
}

function nullIfMissing(error: NodeJS.ErrnoException): null {
  if (error.code === 'ENOENT' || error.code === 'ENOTDIR') return null;
  throw error;
}
