/** Compares unpacked bundles by content, because their archives differ with every timestamp and compression level. */
import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { lstat, readdir, readlink } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';

/** By relative path: the size of each file, and the target of each symbolic link. */
type Listing = Map<string, number | string>;

/** Whether two directories have the same files and links, apart from the path `ignored`. No link is followed. */
export async function haveSameFiles(one: string, other: string, ignored: string): Promise<boolean> {
  const [left, right] = await Promise.all([list(one), list(other)]);
  left.delete(ignored);
  right.delete(ignored);
  if (!isDeepStrictEqual(left, right)) return false;
  for (const [path, size] of left) {
    if (typeof size !== 'number') continue;
    const [first, second] = await Promise.all([digest(join(one, path)), digest(join(other, path))]);
    if (first !== second) return false;
  }
  return true;
}

/** The sorted paths of the files and links in `directory` that `earlier` lacks or has with other content. */
export async function changedFiles(directory: string, earlier: string | null): Promise<string[]> {
  const own = await list(directory);
  const known: Listing = earlier === null ? new Map() : await list(earlier);
  const changed: string[] = [];
  for (const [path, size] of own) {
    // A special file has no size, and reading it could block.
    const hasContent = typeof size === 'number' && size > 0;
    if (earlier === null || known.get(path) !== size) changed.push(path);
    else if (hasContent && (await digest(join(directory, path))) !== (await digest(join(earlier, path))))
      changed.push(path);
  }
  return changed.sort();
}

async function list(root: string): Promise<Listing> {
  const listing: Listing = new Map();
  const pending = [''];
  for (const parent of pending) {
    for (const entry of await readdir(join(root, parent), { withFileTypes: true })) {
      const path = parent + entry.name;
      if (entry.isDirectory()) pending.push(`${path}/`);
      else if (entry.isSymbolicLink()) listing.set(path, await readlink(join(root, path)));
      else listing.set(path, (await lstat(join(root, path))).size);
    }
  }
  return listing;
}

async function digest(path: string): Promise<string> {
  const hash = createHash('sha256');
  for await (const chunk of createReadStream(path)) hash.update(chunk);
  return hash.digest('hex');
}
