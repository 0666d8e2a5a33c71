/** The Serverless Framework's `package.patterns`. */
import { posix } from 'node:path';

/**
 * Dependency manifests are never excluded. The framework packs installed dependencies, but fsched installs them from
 * these files.
 */
const MANIFEST =
  /^(?:package(?:-lock)?\.json|npm-shrinkwrap\.json|yarn\.lock|\.npmrc|tsconfig.*\.json|requirements.*\.txt|pyproject\.toml|(?:uv|poetry)\.lock)$/;

/**
 * Replaces the leading dot of each path component with a look-alike character. The Serverless Framework's wildcards
 * match names that start with a dot, but Node's wildcards do not.
 */
const undotted = (path: string): string => path.replace(/^(?:\.\/)+/, '').replace(/(^|[/{,])\./g, '$1\u2024');

/**
 * Returns a predicate for excluded files. A file is excluded if the last pattern that matches the file or one of its
 * parent directories starts with `!`.
 */
export function excludedBy(patterns: readonly string[]): (file: string) => boolean {
  const rules = patterns.map((pattern) => ({
    excludes: pattern.startsWith('!'),
    glob: undotted(pattern.replace(/^!/, '').replace(/\/$/, '')),
  }));
  return (file) => {
    if (MANIFEST.test(file)) return false;
    const path = undotted(file);
    const matches = (glob: string): boolean =>
      posix.matchesGlob(path, glob) || (!glob.endsWith('*') && posix.matchesGlob(path, `${glob}/**`));
    return rules.findLast(({ glob }) => matches(glob))?.excludes ?? false;
  };
}
