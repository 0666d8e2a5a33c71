/** Assigns each top-level test file to exactly one suite, and decides the order in which files start. */
import { globSync } from 'node:fs';
import { join, matchesGlob } from 'node:path';

const ROOT = join(import.meta.dirname, '..');

/**
 * Rules that map file patterns to suites. The first match wins. The last rule matches everything, so that the tests in
 * a new directory always belong to a suite.
 */
const RULES: readonly (readonly [pattern: string, suite: string | null])[] = [
  // `test:install` and `test:upgrade` run these.
  ['{install/routes,compat/*-upgrade}', null],
  ['{unit/without-launcher,simulation/cluster,long/{training,gossip}}', 'slow'],
  ['{unit/*,simulation/*,cluster/three-nodes}', 'quick'],
  ['long/{python-builds,valgrind}', 'toolchains'],
  ['long/*', 'tools'],
  ['external/*', 'external'],
  ['*/*', 'daemons'],
];

/** The slowest files start first; otherwise one of them finishes alone while the other cores idle. */
const START_FIRST = [
  'long/cli',
  'cluster/{conformance,lambda,examples,membership,model,join-tokens,api-tokens,triggers}',
  'cluster/{failover,recover,arrays,clients,full-disk,sick-node}',
  '{hostile,ui}/*',
  'unit/{mesh,rest,worker,predictor,isolation,without-launcher}',
  '{cluster/three-nodes,simulation/*,unit/{llc,master,store}}',
];

export const SUITES: readonly string[] = RULES.flatMap(([, suite]) => suite ?? []);

const matches = (file: string, pattern: string): boolean => matchesGlob(file, `test/${pattern}.test.ts`);

/** Returns absolute paths in start order. The top-level file of each module loads the files in its directory. */
export function filesOf(suites: readonly string[]): string[] {
  const files = globSync('test/*/*.test.ts', { cwd: ROOT })
    .filter((file) => suites.includes(RULES.find(([pattern]) => matches(file, pattern))?.[1] ?? ''))
    .sort();
  const first = START_FIRST.flatMap((pattern) => files.filter((file) => matches(file, pattern)));
  return [...new Set([...first, ...files])].map((file) => join(ROOT, file));
}
