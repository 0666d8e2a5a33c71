import { mkdir, stat } from 'node:fs/promises';
import { dirname } from 'node:path';

/**
 * Creates a directory and its parents with mode 0700. Node's recursive `mkdir` loops forever on file systems such as
 * /proc, which return ENOENT although the parent exists.
 * @throws the error of mkdir(2)
 */
export async function makeDirectory(path: string): Promise<void> {
  const missing: string[] = [];
  for (let at = path; await isMissing(at); at = dirname(at)) missing.push(at);
  for (const directory of missing.reverse()) await mkdir(directory, { mode: 0o700 }).catch(unlessExists);
}

async function isMissing(path: string): Promise<boolean> {
  return stat(path).then(
    () => false,
    (error: NodeJS.ErrnoException) => error.code === 'ENOENT' && dirname(path) !== path,
  );
}

/** Ignores a directory that another process created concurrently. */
function unlessExists(error: NodeJS.ErrnoException): void {
  if (error.code !== 'EEXIST') throw error;
}
