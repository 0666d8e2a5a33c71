/** Reads ignore files in Git's syntax: those of fsched, and Git's own. */
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import ignore, { type Ignore } from 'ignore';
import { orNull } from '../../base/lib/or-null.ts';
import { decodeText } from './text.ts';

export const IGNORE_FILE = '.fschedignore';

export type PathTest<T = boolean> = (path: string, isDirectory: boolean) => T;

/** Returns the directories above a path, nearest first. The root is the empty string. */
export const parentsOf = (path: string): string[] =>
  path
    .split('/')
    .map((_, depth, names) => names.slice(0, depth).join('/'))
    .reverse();

/**
 * As in Git, the nearest ignore file with a matching rule decides. The result is undefined if none has one.
 * @param filesIn returns the ignore files of a directory
 */
export function listedRules(
  root: string,
  filesIn = (directory: string): string[] => [join(directory, IGNORE_FILE)],
): PathTest<boolean | undefined> {
  const loaded = new Map<string, Ignore | null>();
  const rulesIn = (directory: string): Ignore | null | undefined => {
    if (!loaded.has(directory))
      loaded.set(
        directory,
        rulesOf(
          filesIn(directory)
            .map((file) => textOf(join(root, file)))
            .join('\n'),
        ),
      );
    return loaded.get(directory);
  };
  return (path, isDirectory) => {
    const names = path.split('/');
    for (let depth = names.length - 1; depth >= 0; depth--) {
      const rules = rulesIn(names.slice(0, depth).join('/'));
      const match = rules?.test(names.slice(depth).join('/') + (isDirectory ? '/' : ''));
      if (match?.ignored) return true;
      if (!match?.unignored) continue;
      // Add a rule for the re-included directory to the ignore rules of its ancestors, which would otherwise still
      // exclude the directory's content.
      for (let outer = 0; isDirectory && outer < depth; outer++) {
        const literal = names
          .slice(outer)
          .join('/')
          .replace(/[*?[\]]/g, '\\$&');
        rulesIn(names.slice(0, outer).join('/'))?.add(`!/${literal}/`);
      }
      return false;
    }
    return undefined;
  };
}

export const textOf = (path: string): string => (existsSync(path) ? decodeText(readFileSync(path)) : '');

const rulesOf = (text: string): Ignore | null =>
  text === '' ? null : ignore({ ignorecase: false, allowRelativePaths: true }).add(text);

/** Returns the top of the Git repository that contains a directory, or null. */
export function repositoryOf(directory: string): string | null {
  if (existsSync(join(directory, '.git'))) return directory;
  return dirname(directory) === directory ? null : repositoryOf(dirname(directory));
}

/**
 * Returns a test for the files that Git ignores, by their paths from `top`. It does not run Git, which may be missing,
 * and would run the commands in the configuration of an archive's repository.
 */
export function gitRules(top: string): (file: string) => boolean {
  const isListed = listedRules(top, (directory) => [
    relative(top, join(gitDirectoryOf(join(top, directory)), 'info/exclude')),
    join(directory, '.gitignore'),
  ]);
  return (file) =>
    parentsOf(file)
      .toReversed()
      .some((parent) => parent !== '' && isListed(parent, true)) || isListed(file, false) === true;
}

/** In a submodule or a worktree, .git is a file that names the real directory. */
function gitDirectoryOf(directory: string): string {
  const link = orNull(() => textOf(join(directory, '.git'))) ?? '';
  const own = resolve(directory, /^gitdir: (.+)/.exec(link)?.[1] ?? '.git');
  return resolve(own, textOf(join(own, 'commondir')).trim());
}
