/** Packs the directory of a function for deployment. */
import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import ignore, { type Ignore } from 'ignore';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { ArchiveError } from './member.ts';
import { decodeText } from './text.ts';
import { type PackProgress, type TarOptions, writeTar } from './write-tar.ts';

const IGNORE_FILE = '.fschedignore';
const EXCLUDED_NAMES = /^(?:\.git|\.hg|\.svn|\.DS_Store|\.envrc|\.env(?:\..*)?)$/;
/** A virtual environment can have any name, so it is recognized by its content. */
const ENVIRONMENT_MARKERS = ['pyvenv.cfg', 'conda-meta'];

/** Writes a .tar.gz, and returns the number of files and their uncompressed size. A failure leaves no target file. */
export async function packDirectory(
  directory: string,
  targetFile: string,
  onProgress?: TarOptions['onProgress'],
  alsoExcludes?: TarOptions['excludes'],
  isWanted?: (file: string) => boolean,
): Promise<Outcome<PackProgress, string>> {
  try {
    const root = realpathSync(directory);
    const target = join(realpathSync(dirname(targetFile)), basename(targetFile));
    const isIgnored = ignoreRules(root, isWanted);
    const excludes = (path: string, isDirectory: boolean) =>
      join(root, path) === target ||
      alsoExcludes?.(path, isDirectory) === true ||
      isIgnored(path, isDirectory);
    const packed = await writeTar(root, target, { gzipLevel: 3, excludes, onProgress });
    if (packed.files === 0) throw new ArchiveError('it has no files, or all of them are excluded');
    return succeed(packed);
  } catch (error) {
    await rm(targetFile, { force: true }).catch(() => undefined);
    const hint = error instanceof ArchiveError ? ` (${IGNORE_FILE} lists the paths to exclude)` : '';
    return fail(`cannot pack ${directory}: ${(error as Error).message}${hint}`);
  }
}

/**
 * As in Git, the nearest ignore file with a matching rule decides. The defaults apply if none has one, except to a
 * file that `isWanted`.
 */
export function ignoreRules(
  root: string,
  isWanted?: (file: string) => boolean,
): (path: string, isDirectory: boolean) => boolean {
  const loaded = new Map<string, Ignore | null>();
  const rulesIn = (directory: string): Ignore | null | undefined => {
    if (!loaded.has(directory)) loaded.set(directory, readRules(join(root, directory, IGNORE_FILE)));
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
    if (EXCLUDED_NAMES.test(basename(path))) return isDirectory || !isWanted?.(path);
    return ENVIRONMENT_MARKERS.some((marker) => existsSync(join(root, path, marker)));
  };
}

function readRules(path: string): Ignore | null {
  if (!existsSync(path)) return null;
  return ignore({ ignorecase: false, allowRelativePaths: true }).add(decodeText(readFileSync(path)));
}
