/** Read access to an unpacked bundle. */
import { open, readdir, realpath, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { BundleFiles } from './types.ts';

const NOT_FOUND: readonly unknown[] = ['ENOENT', 'ENOTDIR', 'ELOOP', 'ENAMETOOLONG', 'ERR_INVALID_ARG_VALUE'];

/**
 * Opens a bundle for reading. `paths` is sorted and includes links to files. `read` also follows links to directories,
 * but never out of the bundle.
 */
export async function openBundleFiles(directory: string): Promise<BundleFiles> {
  const root = await realpath(directory);
  const paths: string[] = [];
  const pending = [''];
  for (const parent of pending) {
    for (const entry of await readdir(join(root, parent), { withFileTypes: true })) {
      const path = parent + entry.name;
      if (entry.isDirectory()) pending.push(`${path}/`);
      else if (entry.isFile() || (await locate(root, path)) !== null) paths.push(path);
    }
  }
  return { paths: paths.sort(), ...readerOf(root) };
}

/**
 * Reads files of a bundle without listing it.
 * @param root an absolute path without symbolic links
 */
export const readerOf = (root: string): Pick<BundleFiles, 'read'> => ({
  async read(path, maxBytes, offset = 0) {
    const found = await locate(root, path);
    if (found === null) return null;
    await using file = await open(found.path);
    const buffer = Buffer.alloc(Math.min(found.size, maxBytes));
    const { bytesRead } = await file.read(buffer, { position: offset });
    return buffer.subarray(0, bytesRead);
  },
});

async function locate(root: string, relativePath: string): Promise<{ path: string; size: number } | null> {
  try {
    const path = await realpath(join(root, relativePath));
    if (!path.startsWith(`${root}/`)) return null;
    const stats = await stat(path);
    return stats.isFile() ? { path, size: stats.size } : null;
  } catch (error) {
    if (NOT_FOUND.includes((error as NodeJS.ErrnoException).code)) return null;
    throw error;
  }
}
