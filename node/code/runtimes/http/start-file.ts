/**
 * Finds the file that a server's command starts, or one that stands for it. The search for the dependency declaration,
 * the project and the interpreter's version begins in that file's directory.
 */
import { basename, dirname, join, normalize } from 'node:path';
import { fail, type Outcome, succeed } from '../../../../protocols/schema/outcome.ts';
import { PLAIN_PATH } from '../../../../protocols/schema/text.ts';
import type { BundleFiles } from '../../bundle/types.ts';
import { chooseMember, declaresPackages, readMembers } from '../../manifests/python/workspace-member.ts';
import { SHEBANG_BYTES, shebangOf } from '../shebang.ts';

const VALID_PATH = new RegExp(PLAIN_PATH);
/** The next word is the directory in which the server runs, or from which it imports. */
const DIRECTORY_WORDS = ['cd', '--directory', '--project', '--chdir', '--app-dir', '--pythonpath'];
const MAX_SCRIPT_BYTES = 16 * 1024;

export interface StartFile {
  /** The file that the command names. */
  readonly started: string | undefined;
  readonly file: string;
}

export const wordsOf = (command: string): string[] =>
  command.split(/[\s'";&|()=]+/).filter((word) => word !== '');

const usablePaths = ({ paths }: BundleFiles): Set<string> =>
  new Set(paths.filter((path) => path.length <= 1024 && VALID_PATH.test(path)));

const moduleOf = (word: string): string => word.replace(/:.*/, '').replaceAll('.', '/');

/** Returns the files that a command word can name: the word as a path, or the Python module in `pkg.app:app`. */
const filesNamedBy = (word: string): string[] => [normalize(word), `${moduleOf(word)}.py`];

/** Looks only at the bundle's root, as runtime revisions before 3 do. */
export function findAtRoot(files: BundleFiles, words: readonly string[]): Outcome<StartFile, string> {
  const paths = usablePaths(files);
  const started = words.flatMap(filesNamedBy).find((path) => paths.has(path));
  const file = started ?? paths.values().find((path) => path === basename(path)) ?? [...paths][0];
  return file === undefined ? fail('the bundle has no file with a usable name') : succeed({ started, file });
}

/** The words of a shell script, without its comments. Any other file has none. */
async function scriptWords(files: BundleFiles, path: string): Promise<string[]> {
  const bytes = (await files.read(path, MAX_SCRIPT_BYTES)) ?? new Uint8Array();
  const isScript = path.endsWith('.sh') || /^\S*sh\b/.test(shebangOf(bytes.subarray(0, SHEBANG_BYTES)) ?? '');
  return isScript ? wordsOf(Buffer.from(bytes).toString().replace(/#.*/g, '')) : [];
}

/**
 * Also follows `cd`, and looks for a Python module in `src/` and in the members of a uv workspace.
 * @param isPython whether the command starts Python; undefined if it does not say which language it needs
 */
export async function findInProject(
  files: BundleFiles,
  words: readonly string[],
  isPython: boolean | undefined,
): Promise<Outcome<StartFile, string>> {
  const paths = usablePaths(files);
  const firstOf = (candidates: readonly string[]) => candidates.find((path) => paths.has(path));
  const fileIn = (directory: string) => paths.values().find((path) => dirname(path) === directory);
  const after = (keys: readonly string[]) =>
    words.filter((_, index) => keys.includes(words[index - 1] ?? ''));
  const [entered = '.'] = after(DIRECTORY_WORDS)
    .map((word) => join(word, '.'))
    .filter((directory) => files.paths.some((path) => path.startsWith(`${directory}/`)));
  const members = isPython === false ? [] : await readMembers(files);
  const roots = (entered === '.' ? ['.', ...members.map(({ directory }) => directory)] : [entered]).flatMap(
    (root) => [root, join(root, 'src')],
  );
  const modules =
    isPython === false ? [] : [...after(['-m']), ...words.filter((word) => /^[\w.]+:[a-z_]/i.test(word))];
  const moduleFiles = modules.flatMap((word) =>
    ['.py', '/__init__.py', '/__main__.py'].map((end) => moduleOf(word) + end),
  );
  const started =
    firstOf(words.flatMap(filesNamedBy).map((path) => (path.startsWith('/') ? path : join(entered, path)))) ??
    firstOf(roots.flatMap((root) => moduleFiles.map((path) => join(root, path))));
  const atRoot = findAtRoot(files, words);
  if (!atRoot.ok) return atRoot;
  const found = {
    started: started ?? atRoot.value.started,
    file: started ?? (entered === '.' ? undefined : fileIn(entered)) ?? atRoot.value.file,
  };
  const isInMember = members.some(({ directory }) => found.file.startsWith(`${directory}/`));
  const isSettled = entered !== '.' || members.length === 0 || isInMember;
  if (isSettled || (await declaresPackages(files, found.file))) return succeed(found);
  // The root of a workspace often declares nothing itself.
  const more = found.started === undefined ? [] : await scriptWords(files, found.started);
  const member = chooseMember(
    members,
    [...words, ...more],
    isPython ?? found.started?.endsWith('.py') === true,
  );
  if (!member.ok) return member;
  return succeed({
    ...found,
    file: firstOf(member.value === null ? [] : [join(member.value, 'pyproject.toml')]) ?? found.file,
  });
}
