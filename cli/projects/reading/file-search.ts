/** Checks package patterns against the files around a project. */
import { type Dirent, readdirSync, realpathSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { orNull } from '../../../node/base/lib/or-null.ts';
import { selectedBy } from './patterns.ts';

/** Returns a test of whether a glob matches a file under a directory of `root`. It remembers what it has read. */
export function fileSearch(root: string): (directory: string, glob: string) => boolean {
  const listings = new Map<string, readonly Dirent[]>();
  const results = new Map<string, boolean>();
  const search = (directory: string, glob: string): boolean => {
    const selects = selectedBy([glob]);
    const maxDepth = glob.includes('**') ? Infinity : glob.split('/').length;
    /** @param entered the real paths of the directories above `parent`, to which a link may lead back */
    const visit = (parent: string, entered: readonly string[]): boolean => {
      const real = orNull(() => realpathSync.native(resolve(root, directory, parent)));
      if (real === null || entered.includes(real) || entered.length >= maxDepth) return false;
      const entries = listings.get(real) ?? orNull(() => readdirSync(real, { withFileTypes: true })) ?? [];
      listings.set(real, entries);
      return entries.some((entry) => {
        const path = join(parent, entry.name);
        const target = entry.isSymbolicLink() ? orNull(() => statSync(join(real, entry.name))) : entry;
        return target?.isDirectory() ? selects(path, true) && visit(path, [...entered, real]) : selects(path);
      });
    };
    return visit(/^(?:\.\.?\/)+/.exec(glob)?.[0] ?? '.', []);
  };
  return (directory, glob) => {
    const key = JSON.stringify([directory, glob]);
    const result = results.get(key) ?? search(directory, glob);
    results.set(key, result);
    return result;
  };
}
