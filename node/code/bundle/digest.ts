/** Hashes the content of an unpacked bundle. */
import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { lstat, readdir, readlink } from 'node:fs/promises';
import { join } from 'node:path';

/**
 * Returns a SHA-256 hash of all names, contents, link targets and executable bits. Times do not count, so a fresh
 * checkout of the same files has the same hash.
 * @param ignored names at the top of the directory
 */
export async function digestDirectory(directory: string, ignored: readonly string[]): Promise<string> {
  const hash = createHash('sha256');
  const pending = (await readdir(directory)).filter((name) => !ignored.includes(name)).sort();
  for (const name of pending) {
    const path = join(directory, name);
    const stats = await lstat(path);
    const link = stats.isSymbolicLink() ? await readlink(path) : null;
    hash.update(JSON.stringify([name, link, stats.isFile() && [stats.size, stats.mode & 0o100]]));
    if (stats.isFile()) for await (const chunk of createReadStream(path)) hash.update(chunk);
    if (stats.isDirectory())
      for (const child of (await readdir(path)).sort()) pending.push(join(name, child));
  }
  return hash.digest('hex');
}
