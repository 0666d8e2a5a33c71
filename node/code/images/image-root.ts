/**
 * Reads the unpacked root file system of an image from the host. Its symbolic links are untrusted, so this module
 * resolves the links itself instead of letting the kernel follow them.
 */
import { lstatSync, readFileSync, readlinkSync, statSync } from 'node:fs';
import { join, posix } from 'node:path';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { orNull } from '../../base/lib/or-null.ts';
import { MAX_LINK_HOPS, partsOf } from './tree.ts';

const MAX_ACCOUNTS_BYTES = 256 * 1024;
/**
 * Path lookups are synchronous, which is faster for cached inodes. The number of lookups is limited because they block
 * the event loop.
 */
const MAX_LOOKUPS = 512;

/** Searches the image for the executable `name` as execvp(3) does. The path found is as seen from inside the image. */
export function findProgram(
  root: string,
  name: string,
  { searchPath, workingDirectory }: { readonly searchPath: string; readonly workingDirectory: string },
): Outcome<string, string> {
  const candidates = (
    name.includes('/') ? [name] : searchPath.split(':').map((entry) => posix.join(entry, name))
  )
    // The path is not normalized, because `..` after a symbolic link leads to the parent of the link's target.
    .map((path) => (path.startsWith('/') ? path : `${workingDirectory.replace(/\/$/, '')}/${path}`));
  const budget = { lookups: MAX_LOOKUPS };
  let isPresent = false;
  for (const path of candidates) {
    const mode = modeOf(root, path, budget);
    if (mode !== null && (mode & 0o111) !== 0) return succeed(path);
    isPresent ||= mode !== null;
  }
  const shown = JSON.stringify(name.slice(0, 200));
  return fail(
    isPresent
      ? `the program ${shown} in the image is not executable; add "RUN chmod +x" for it to the Dockerfile`
      : `the image has no program ${shown}; correct its ENTRYPOINT or CMD`,
  );
}

/** Returns the mode of the regular file that `path` resolves to, or null if it resolves to no regular file. */
function modeOf(root: string, path: string, budget: { lookups: number }): number | null {
  const pending = partsOf(path).reverse();
  const trail: string[] = [];
  for (let name = pending.pop(), hops = 0; name !== undefined && budget.lookups-- > 0; name = pending.pop()) {
    if (name === '..') {
      trail.pop();
      continue;
    }
    const place = join(root, ...trail, name);
    const found = orNull(() => lstatSync(place, { throwIfNoEntry: false }));
    if (found?.isDirectory()) trail.push(name);
    else if (found?.isSymbolicLink() && ++hops <= MAX_LINK_HOPS) {
      const target = readlinkSync(place);
      if (target.startsWith('/')) trail.length = 0;
      pending.push(...partsOf(target).reverse());
    } else return found?.isFile() && pending.length === 0 ? found.mode : null;
  }
  return null;
}

/** Reads the image's /etc/passwd and /etc/group. Both are mount points, so their paths contain no symbolic link. */
export function readImageAccounts(root: string): { readonly passwd: string; readonly group: string } {
  const read = (path: string): string =>
    statSync(path).size > MAX_ACCOUNTS_BYTES ? '' : readFileSync(path, 'utf8');
  return { passwd: read(join(root, 'etc/passwd')), group: read(join(root, 'etc/group')) };
}
