/** Finds the files that a deploy of the source uploads, but that a build of its Dockerfile would leave out. */

import { readdirSync, readFileSync, statSync } from 'node:fs';
import { basename, join, posix } from 'node:path';
import picomatch from 'picomatch';
import { listedRules } from '../../node/code/bundle/ignore-files.ts';
import { ignoreRules, privateProblem } from '../../node/code/bundle/pack.ts';
import { looksPrivate } from '../../node/code/bundle/private-files.ts';
import { decodeText } from '../../node/code/bundle/text.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { isScratch } from './source-watcher.ts';

type PathTest = (path: string) => boolean;

const MAX_NAMED = 30;
/** These are named last, because they rarely change how an application behaves. */
const HARMLESS = /^\.|\.(?:md|rst)$|^(?:docker|containerfile|licen[cs]e)/i;
const GO_SYNTAX = { dot: true, nobrace: true, noextglob: true, nonegate: true, strictSlashes: true };

function matcherOf(pattern: string): PathTest {
  const glob = posix
    .normalize(pattern)
    .replace(/^\/|\/$/g, '')
    .replace(/\\.|[()|"+$]/g, (found) => (found.length === 1 ? `\\${found}` : found))
    .replace(/(^|\/)\*\*(?=[^/])/g, '$1**/*');
  if (glob === '') return () => false;
  // picomatch's own matcher also accepts a path that equals the pattern, such as [id].
  const expression = picomatch.makeRe(glob, { ...GO_SYNTAX, literalBrackets: false });
  return (path) => expression.test(path);
}

/** Unlike in Git, patterns start at the root, and an exception also applies inside an excluded directory. */
export function dockerignoreRules(text: string): PathTest {
  const rules = text
    .split('\n')
    .filter((line) => !line.startsWith('#') && line.trim() !== '')
    .map((line) => line.trim())
    .map((line) => ({ excludes: !line.startsWith('!'), matches: matcherOf(line.replace(/^!\s*/, '')) }));
  return (path) => {
    const lineage = path.split('/').map((_, index, names) => names.slice(0, index + 1).join('/'));
    return rules.findLast(({ matches }) => lineage.some((each) => matches(each)))?.excludes ?? false;
  };
}

/** Lists the uploaded files that match. A directory in which all of them match is one entry. */
function listUploaded(root: string, matches: PathTest, excludes?: PathTest) {
  const files: string[] = [];
  const isIgnored = ignoreRules(root);
  let others = 0;
  const walk = (parent: string): string[] =>
    readdirSync(join(root, parent), { withFileTypes: true }).flatMap((entry) => {
      const path = parent + entry.name;
      if (isScratch(path) || excludes?.(path) || isIgnored(path, entry.isDirectory())) return [];
      if (entry.isDirectory()) {
        const before = others;
        const inside = walk(`${path}/`);
        return others === before && inside.length > 1 ? [`${path}/`] : inside;
      }
      if (!matches(path)) {
        others++;
        return [];
      }
      files.push(path);
      return [path];
    });
  return { entries: walk('').sort(), files };
}

/**
 * @param excludes what the upload leaves out besides the ignored files
 * @throws CliError if one of the files looks private, and the user has not included it
 */
export function dockerignoreWarnings(root: string, dockerfile: string, excludes?: PathTest): string[] {
  const candidates = [
    `${dockerfile}.dockerignore`,
    join(root, '.dockerignore'),
    join(root, '.containerignore'),
  ];
  const file = candidates.find((each) => statSync(each, { throwIfNoEntry: false })?.isFile());
  if (file === undefined) return [];
  let text: string;
  try {
    text = decodeText(readFileSync(file));
  } catch (cause) {
    throw CliError.because(EXIT.USAGE, `cannot read ${basename(file)}`, cause);
  }
  const { entries, files } = listUploaded(root, dockerignoreRules(text), excludes);
  const isListed = listedRules(root);
  const refused = files.filter((path) => looksPrivate(root, path) && isListed(path, false) !== false);
  if (refused.length > 0) throw new CliError(EXIT.USAGE, privateProblem(refused, basename(file)));
  const paths = entries
    .filter((path) => path !== basename(file) && path !== basename(dockerfile))
    .sort((a, b) => Number(HARMLESS.test(a)) - Number(HARMLESS.test(b)));
  if (paths.length === 0) return [];
  const more = paths.length > MAX_NAMED ? ` and ${paths.length - MAX_NAMED} more` : '';
  return [
    `${basename(file)} does not apply, so these are deployed: ${paths.slice(0, MAX_NAMED).join(', ')}${more}; to leave them out, list them in .fschedignore`,
  ];
}
