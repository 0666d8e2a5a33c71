/** Prepares the directory from which a Dockerfile is built, so that an image has the exclusions of a bundle. */
import { constants, cpSync, readdirSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { basename, join, relative } from 'node:path';
import { orNull } from '../../node/base/lib/or-null.ts';
import { readerOf } from '../../node/code/bundle/files.ts';
import { ArchiveError } from '../../node/code/bundle/member.ts';
import {
  findMeant,
  isMisnamed,
  isRichText,
  renameAdvice,
  shown,
  someOf,
} from '../../node/code/bundle/misnamed.ts';
import { leftOutWarnings, privateProblem, uploadRules } from '../../node/code/bundle/pack.ts';
import { decodeText } from '../../node/code/bundle/text.ts';
import { encodingOf } from '../../protocols/input/text.ts';
import { CONFIG_FILE } from '../../protocols/schema/function-config.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { dockerignoreRules } from './dockerignore.ts';
import type { Builder } from './image-builder.ts';
import { unfetchedWarnings } from './unfetched.ts';

const DOCKERIGNORE = '.dockerignore';
const CONTAINERIGNORE = '.containerignore';

const isFile = (path: string): boolean => orNull(() => statSync(path).isFile()) ?? false;
const rulesOf = (file: string) => dockerignoreRules(decodeText(readFileSync(file)));

/** Lists the files below `parent`. A directory that `isWhole` is one entry. */
function list(root: string, isWhole: (path: string) => boolean, parent = ''): string[] {
  return (orNull(() => readdirSync(join(root, parent), { withFileTypes: true })) ?? []).flatMap((entry) => {
    const path = parent + entry.name;
    return entry.isDirectory() && !isWhole(path) ? list(root, isWhole, `${path}/`) : path;
  });
}

/** Says why the builder does not apply an ignore file, if that lets a file into the image. */
function unreadProblems(root: string, file: string, applied: string | undefined, builder: Builder): string[] {
  const name = shown(basename(file));
  const bytes = readFileSync(file);
  if (isRichText(decodeText(bytes)))
    return [`${name} is rich text: save it as plain text, named ${DOCKERIGNORE}`];
  if (file === applied && encodingOf(bytes) === 'utf-8') return [];
  const problem =
    file === applied
      ? `cannot read UTF-16: save ${name} as UTF-8`
      : `does not read ${name}: rename it to ${DOCKERIGNORE}`;
  const excludes = rulesOf(file);
  const listed = list(root, excludes).filter(excludes);
  return listed.length === 0
    ? []
    : [`the image could contain ${someOf(listed)}, because ${builder} ${problem}`];
}

/** Returns the ignore file that the builder applies, and those that the user may mean. */
function ignoreFilesOf(root: string, dockerfile: string, builder: Builder) {
  const kinds = builder === 'docker' ? [DOCKERIGNORE] : [CONTAINERIGNORE, DOCKERIGNORE];
  const applied = [dockerfile, `${root}/`].flatMap((start) => kinds.map((kind) => start + kind)).find(isFile);
  const isMeant = (name: string): boolean =>
    name === CONTAINERIGNORE || isMisnamed(name, DOCKERIGNORE) || isMisnamed(name, CONTAINERIGNORE);
  const others = readdirSync(root).filter(isMeant);
  return { applied, meant: applied ? [applied] : others.map((name) => join(root, name)).filter(isFile) };
}

async function misnamedSettings(root: string): Promise<string[]> {
  const files = { paths: readdirSync(root), ...readerOf(realpathSync(root)) };
  const warnings: string[] = [];
  for (const path of files.paths)
    if ((await findMeant(files, '', path))?.name === CONFIG_FILE)
      warnings.push(`${shown(path)} is not read: ${renameAdvice(path, CONFIG_FILE)}`);
  return warnings;
}

/** Applies the rules of a bundle to what the builder's own ignore file leaves. */
function selectFiles(root: string, ignoreFile: string | undefined) {
  const text = ignoreFile === undefined ? '' : decodeText(readFileSync(ignoreFile));
  const isExcluded = dockerignoreRules(text);
  const hasExceptions = /^\s*!/m.test(text);
  const refused: string[] = [];
  const isIgnored = uploadRules(root, undefined, (path) => refused.push(path));
  const files: string[] = [];
  const leftOut: string[] = [];
  const skipped = new Set<string>();
  const visit = (parent: string): void => {
    for (const entry of orNull(() => readdirSync(join(root, parent), { withFileTypes: true })) ?? []) {
      const path = parent + entry.name;
      const isDirectory = entry.isDirectory();
      if (join(root, path) === ignoreFile) continue;
      // An exception can include a file of an excluded directory.
      if (isExcluded(path) && !(isDirectory && hasExceptions)) skipped.add(path);
      else if (isIgnored(path, isDirectory)) leftOut.push(path);
      else if (isDirectory) visit(`${path}/`);
      else if (entry.isFile() || entry.isSymbolicLink()) files.push(path);
      else skipped.add(path);
    }
  };
  visit('');
  if (refused.length > 0) throw new ArchiveError(privateProblem(refused, 'Git'));
  return { files, leftOut, skipped, isExcluded };
}

/**
 * Returns the context for the builder: `root` itself, or a copy without the excluded files. An ignore file would be
 * cheaper, but Docker's legacy builder reads only that of the directory.
 * @param copy a path that does not exist yet
 */
export async function prepareContext(
  root: string,
  {
    dockerfile,
    builder,
    copy,
  }: { readonly dockerfile: string; readonly builder: Builder; readonly copy: string },
): Promise<{ readonly context: string; readonly warnings: string[] }> {
  const real = realpathSync(root);
  const { applied, meant } = ignoreFilesOf(real, dockerfile, builder);
  try {
    const [unread] = meant.flatMap((file) => unreadProblems(real, file, applied, builder));
    if (unread !== undefined) throw new ArchiveError(unread);
    const { files, leftOut, skipped, isExcluded } = selectFiles(real, applied);
    const absent = new Set([...leftOut, ...skipped]);
    if (leftOut.length > 0)
      cpSync(real, copy, {
        recursive: true,
        verbatimSymlinks: true,
        preserveTimestamps: true,
        mode: constants.COPYFILE_FICLONE,
        filter: (source) => !absent.has(relative(real, source)),
      });
    const unexpected = leftOut.filter((path) => !isExcluded(path) && basename(path) !== '.DS_Store');
    const own = files.filter((path) => !/(?:^|\/)node_modules\//.test(path));
    return {
      context: leftOut.length > 0 ? copy : root,
      warnings: [
        ...(await misnamedSettings(root)),
        ...leftOutWarnings(unexpected, 'the build context'),
        ...unfetchedWarnings(root, own, (path) => !isExcluded(path) && !absent.has(path)),
      ],
    };
  } catch (cause) {
    throw CliError.because(EXIT.USAGE, `cannot build ${root}`, cause);
  }
}
