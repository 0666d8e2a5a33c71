/** Packs the directory of a function for deployment. */
import { existsSync, readdirSync, realpathSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { basename, dirname, join, relative } from 'node:path';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import {
  gitRules,
  IGNORE_FILE,
  listedRules,
  type PathTest,
  parentsOf,
  repositoryOf,
  textOf,
} from './ignore-files.ts';
import { ArchiveError } from './member.ts';
import { enclosingFolder, isMisnamed, isRichText, renameAdvice, shown, someOf } from './misnamed.ts';
import { looksPrivate } from './private-files.ts';
import { type PackProgress, type TarOptions, writeTar } from './write-tar.ts';

const EXCLUDED_NAMES = /^(?:\.git|\.hg|\.svn|\.DS_Store|\.envrc|\.env(?:\..*)?)$/;
/** A virtual environment can have any name, so it is recognized by its content. */
const ENVIRONMENT_MARKERS = ['pyvenv.cfg', 'conda-meta'];

export interface Packed extends PackProgress {
  /** The files and links of the archive. */
  readonly paths: readonly string[];
  /** The files and directories that the ignore rules have left out, without the content of those directories. */
  readonly ignored: readonly string[];
}

export const isVirtualEnvironment = (directory: string): boolean =>
  ENVIRONMENT_MARKERS.some((marker) => existsSync(join(directory, marker)));

/** Whether a file or directory of this name can make `uploadRules` leave out or refuse a path. */
export const affectsUpload = (name: string): boolean =>
  EXCLUDED_NAMES.test(name) ||
  [...ENVIRONMENT_MARKERS, IGNORE_FILE, '.gitignore'].includes(name) ||
  (/ignore/i.test(name) && isMisnamed(name, IGNORE_FILE));

/**
 * Returns the rule for a path, and the ignore file that it belongs in.
 * @param folder the `enclosingFolder` of the files. An archive of that folder has no ignore file above it.
 */
function ruleFor(path: string, folder: string): { readonly line: string; readonly file: string } {
  const prefix = path.startsWith(folder) ? folder : '';
  return { line: `/${path.slice(prefix.length)}`, file: prefix + IGNORE_FILE };
}

/** Names the paths that are left out of something that was made to be deployed whole. */
export function leftOutWarnings(paths: readonly string[], whole: string, folder = ''): string[] {
  if (paths[0] === undefined) return [];
  const { line, file } = ruleFor(paths[0], folder);
  return [
    `left out of ${whole}: ${someOf(paths)}; to include one, add a line such as !${line} to its ${file}`,
  ];
}

/** @param listing the ignore file that marks the paths as local */
export function privateProblem(paths: readonly string[], listing: string, folder = ''): string {
  const { line, file } = ruleFor(paths[0] ?? '', folder);
  return `these files look private, and ${listing} ignores them: ${someOf(paths)}; to leave one out, add a line such as ${line} to ${file}, or !${line} to deploy it`;
}

/** Writes a .tar.gz. A failure leaves no target file. */
export async function packDirectory(
  directory: string,
  targetFile: string,
  onProgress?: TarOptions['onProgress'],
  alsoExcludes?: TarOptions['excludes'],
  isWanted?: (file: string) => boolean,
): Promise<Outcome<Packed, string>> {
  try {
    const root = realpathSync(directory);
    const target = join(realpathSync(dirname(targetFile)), basename(targetFile));
    const refused: string[] = [];
    const isIgnored = uploadRules(root, isWanted, (path) => refused.push(path));
    const paths: string[] = [];
    const ignored: string[] = [];
    const excludes: PathTest = (path, isDirectory) => {
      if (join(root, path) === target || alsoExcludes?.(path, isDirectory)) return true;
      const isLeftOut = isIgnored(path, isDirectory);
      if (isLeftOut) ignored.push(path);
      else if (!isDirectory) paths.push(path);
      return isLeftOut;
    };
    const packed = await writeTar(root, target, { gzipLevel: 3, excludes, onProgress });
    if (refused.length > 0)
      throw new Error(privateProblem(refused, 'Git', enclosingFolder([...paths, ...ignored])));
    if (packed.files === 0) throw new ArchiveError('it has no files, or all of them are excluded');
    return succeed({ ...packed, paths, ignored });
  } catch (error) {
    await rm(targetFile, { force: true }).catch(() => undefined);
    const hint = error instanceof ArchiveError ? ` (${IGNORE_FILE} lists the paths to exclude)` : '';
    return fail(`cannot pack ${directory}: ${(error as Error).message}${hint}`);
  }
}

/** The defaults apply if no ignore file has a matching rule, except to a file that `isWanted`. */
export function ignoreRules(root: string, isWanted?: (file: string) => boolean): PathTest {
  const isListed = listedRules(root);
  return (path, isDirectory) =>
    isListed(path, isDirectory) ??
    (EXCLUDED_NAMES.test(basename(path))
      ? isDirectory || !isWanted?.(path)
      : isVirtualEnvironment(join(root, path)));
}

/**
 * Like `ignoreRules`, but throws `ArchiveError` for a path that only a misnamed ignore file lists. Uploading it could
 * publish it, and leaving it out could break an application that works. The same holds for a file that Git ignores and
 * that looks private, unless the user has included it.
 * @param onPrivate receives such a file, in place of the error
 */
export function uploadRules(
  root: string,
  isWanted?: (file: string) => boolean,
  onPrivate = (file: string): unknown => {
    throw new ArchiveError(privateProblem([file], 'Git'));
  },
): PathTest {
  const isIgnored = ignoreRules(root, isWanted);
  const isPrivate = privateRules(root, isWanted);
  const misnamed = new Map<string, string[]>();
  const isMeant = listedRules(root, (directory) => {
    const names = readdirSync(join(root, directory), { withFileTypes: true })
      .filter((entry) => /ignore/i.test(entry.name) && !entry.isDirectory())
      .map(({ name }) => name)
      .filter((name) => name === IGNORE_FILE || isMisnamed(name, IGNORE_FILE));
    const files = names.map((name) => join(directory, name));
    const rich = files.find((file) => isRichText(textOf(join(root, file))));
    if (rich !== undefined)
      throw new ArchiveError(`${shown(rich)} is rich text: save it as plain text, named ${IGNORE_FILE}`);
    const unread = files.filter((file) => basename(file) !== IGNORE_FILE);
    misnamed.set(directory, unread);
    return unread;
  });
  return (path, isDirectory) => {
    if (isIgnored(path, isDirectory)) return true;
    if (!isDirectory && isPrivate(path)) onPrivate(path);
    if (!isMeant(path, isDirectory)) return false;
    const [file = ''] = parentsOf(path).flatMap((directory) => misnamed.get(directory) ?? []);
    const remedy = existsSync(join(root, dirname(file), IGNORE_FILE))
      ? `move its rules to ${IGNORE_FILE}`
      : renameAdvice(file, IGNORE_FILE);
    throw new ArchiveError(`${shown(path)} would be uploaded, because ${shown(file)} is not read: ${remedy}`);
  };
}

function privateRules(root: string, isWanted?: (file: string) => boolean): (file: string) => boolean {
  const real = realpathSync(root);
  const top = repositoryOf(real) ?? real;
  const prefix = relative(top, real);
  const isLocal = gitRules(top);
  const isListed = listedRules(root);
  const isChosen = (file: string): boolean => isListed(file, false) === false || Boolean(isWanted?.(file));
  return (file) => looksPrivate(top, join(prefix, file)) && isLocal(join(prefix, file)) && !isChosen(file);
}
