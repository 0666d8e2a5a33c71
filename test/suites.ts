/** Derives from a test file's path its suite, and the process in which it runs. */
import { globSync } from 'node:fs';
import { dirname, join, matchesGlob } from 'node:path';

export const ROOT = join(import.meta.dirname, '..');

/** The first pattern that matches decides. The last matches everything, so that no new file is left out. */
export const RULES: readonly (readonly [pattern: string, suite: string | null])[] = [
  // `test:install` and `test:upgrade` run these.
  ['release/{install/routes,compat/*-upgrade}', null],
  ['{**/*.slow,model/**/*}', 'slow'],
  ['{unit/**/*,system/cluster/three-nodes}', 'quick'],
  ['system/long/{python-builds,valgrind/*}', 'toolchains'],
  ['system/long/**/*', 'tools'],
  ['external/*', 'external'],
  ['**/*', 'daemons'],
];

export const SUITES: readonly string[] = RULES.flatMap(([, suite]) => suite ?? []);

/** These files start daemons or change the environment, so each has its own process. */
const ALONE = 'test/{*,{system,release,model}/*}/*.test.ts';

/** These tests name no Python version, so their daemons need not examine every version that pyenv has installed. */
export const WITH_ONE_PYTHON = 'test/system/{cluster,hostile,ui}/!(async-events|projects).test.ts';

/** Returns the test files that match a pattern, relative to the repository. */
export const expand = (pattern: string): string[] =>
  globSync(`test/${pattern}.test.ts`, { cwd: ROOT }).sort();

export function testsOf(suites: readonly (string | null)[]): string[] {
  const suiteOf = new Map(
    RULES.toReversed().flatMap(([pattern, suite]) => expand(pattern).map((file) => [file, suite] as const)),
  );
  return [...suiteOf].flatMap(([file, suite]) => (suites.includes(suite) ? file : [])).sort();
}

/** Groups files by process. A key is the directory of the files, or a file that runs alone. */
export const processesOf = (files: readonly string[]): Map<string, string[]> =>
  Map.groupBy(files, (file) => (matchesGlob(file, ALONE) ? file : dirname(file)));
