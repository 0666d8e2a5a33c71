/** Finds the members of an npm, pnpm or uv workspace from its patterns. */
import { basename, dirname, join, relative } from 'node:path';
import { DependencyError } from './inputs.ts';

const MAX_PATTERNS = 256;
const MAX_PATTERN_LENGTH = 256;
const MAX_CANDIDATES = 2000;

/** Returns the relative path between two directories of a bundle. */
export const between = (from: string, to: string): string => relative(`/${from}`, `/${to}`) || '.';

export const isWithin = (path: string, directory: string): boolean =>
  directory === '.' || path === directory || path.startsWith(`${directory}/`);

/**
 * Wildcard matching with a single backtracking point. This bounds the time that the master spends on untrusted
 * patterns.
 */
function matches(
  pattern: readonly string[],
  subject: readonly string[],
  wildcard: string,
  accepts: (part: string, item: string) => boolean,
): boolean {
  let at = 0;
  let index = 0;
  let star = -1;
  let resume = 0;
  while (index < subject.length) {
    const part = pattern[at];
    if (part === wildcard) [star, resume] = [at++, index];
    else if (part !== undefined && accepts(part, subject[index] ?? '')) [at, index] = [at + 1, index + 1];
    else if (star < 0) return false;
    else [at, index] = [star + 1, ++resume];
  }
  return pattern.slice(at).every((part) => part === wildcard);
}

const matchesName = (pattern: string, name: string): boolean =>
  matches([...pattern], [...name], '*', (part, character) => part === '?' || part === character);

/** Supports `*`, `**`, `?`, one `{a,b}` and a leading `!`. Returns a test for directories relative to the root. */
export function memberTest(source: string, patterns: readonly unknown[]): (directory: string) => boolean {
  const expanded = patterns.map(String).flatMap((pattern) => {
    const [braces, choices = ''] = /\{([^{}]*)\}/.exec(pattern.slice(0, MAX_PATTERN_LENGTH)) ?? [];
    return braces ? choices.split(',').map((choice) => pattern.replace(braces, () => choice)) : pattern;
  });
  const odd = expanded.find(
    (pattern, index) => /[[{(]/.test(pattern) || pattern.length > MAX_PATTERN_LENGTH || index >= MAX_PATTERNS,
  );
  if (odd !== undefined)
    throw new DependencyError(
      `${source} has the workspace pattern "${odd.slice(0, 64)}": use at most ${MAX_PATTERNS} short patterns with *, **, ? and !`,
    );
  const rules = expanded.map((pattern) => ({
    isExcluded: pattern.startsWith('!'),
    parts: join(pattern.replace(/^!?\/?/, '').replaceAll('\\', '/'), '.').split('/'),
  }));
  return (directory) => {
    const matching = rules.filter(({ parts }) => matches(parts, directory.split('/'), '**', matchesName));
    return matching.length > 0 && !matching.some(({ isExcluded }) => isExcluded);
  };
}

/** The directories below the file `source` that have a file called `manifest` and match the patterns. */
export function findMembers(
  paths: readonly string[],
  source: string,
  manifest: string,
  patterns: readonly unknown[],
): string[] {
  const root = dirname(source);
  const isMember = memberTest(source, patterns);
  const candidates = paths
    .filter((path) => path.endsWith(manifest) && basename(path) === manifest)
    .map((path) => dirname(path))
    .filter((directory) => directory !== root && isWithin(directory, root))
    .filter(
      (directory) => !/(?:^|\/)(?:node_modules|site-packages|\.[^/]+)(?:\/|$)/.test(between(root, directory)),
    );
  if (candidates.length > MAX_CANDIDATES)
    throw new DependencyError(`the workspace of ${source} has more than ${MAX_CANDIDATES} ${manifest} files`);
  return candidates.filter((directory) => isMember(between(root, directory)));
}
