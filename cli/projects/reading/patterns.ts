/** The Serverless Framework's `package.patterns`, matched with the library that the framework uses. */
import { posix } from 'node:path';
import picomatch from 'picomatch';

/**
 * Matches the files from which fsched installs dependencies. Patterns never exclude them, because the framework packs
 * installed dependencies instead.
 */
export const MANIFEST =
  /^(?:package(?:-lock)?\.json|npm-shrinkwrap\.json|pnpm-(?:lock|workspace)\.yaml|\.npmrc|tsconfig.*\.json|requirements.*\.txt|(?:pyproject|pylock|uv)\.toml|Pipfile|(?:yarn|uv|poetry|pdm|Pipfile)\.lock)$/;

/**
 * Returns the decision of the last pattern that matches a file: false if it starts with `!`, true if it does not, and
 * undefined if none matches. For a directory, false means that every file in it is excluded.
 */
export function selectedBy(patterns: readonly string[]) {
  const rules = patterns.flatMap((pattern) => {
    const glob = pattern.replace(/^!?(?:\.\/)*/, '');
    if (glob === '') return [];
    const includes = !pattern.startsWith('!');
    const matches = picomatch(glob, { dot: true });
    const { base } = picomatch.scan(glob);
    const decides = (directory: string): boolean =>
      includes
        ? base === '' || `${base}/`.startsWith(`${directory}/`) || directory.startsWith(`${base}/`)
        : /(?:^|\/)\*\*$/.test(glob) && matches(directory);
    return [{ includes, matches, decides }];
  });
  return (path: string, isDirectory = false): boolean | undefined =>
    rules.findLast(({ matches, decides }) => (isDirectory ? decides(path) : matches(path)))?.includes;
}

/** Returns a test for the files that are included by their name, and not only by wildcards such as `src/**`. */
export function namedBy(patterns: readonly string[]): (path: string) => boolean {
  const selects = selectedBy(patterns);
  const names = selectedBy(
    patterns.filter((each) => !each.startsWith('!') && /\w/.test(posix.basename(each))),
  );
  return (path) => selects(path) === true && names(path) === true;
}

/**
 * The framework also searches for files with these patterns. Returns patterns that include the effects of that search:
 * it starts with `**`, and does not enter a directory that an exclusion names without a wildcard, unless an earlier
 * pattern starts inside it.
 */
export function withSearchEffects(patterns: readonly string[]): string[] {
  const result = patterns.includes('**') ? ['**'] : [];
  for (const pattern of patterns.filter((each) => each !== '**')) {
    result.push(pattern);
    const name = posix.basename(pattern.slice(1)).replace(/[{}]/g, '');
    if (!/^!.*[^/]$/.test(pattern) || picomatch.scan(name).isGlob) continue;
    const selects = selectedBy([`${pattern}/**`]);
    const inside = result.findIndex((each) => {
      const { base, isGlob, negated } = picomatch.scan(each);
      return !negated && selects(isGlob ? base : posix.dirname(base), true) === false;
    });
    result.splice(inside < 0 ? result.length : inside, 0, `${pattern}/**`);
  }
  return result;
}
