/**
 * Runs the tests that the changes since a commit affect, including changes that are not committed:
 *
 *     npm test -- affected [COMMIT] [--system] [--list]
 *
 * Any change of the product can affect any test of real daemons, so such a change selects those only with `--system`.
 */
import { spawnSync } from 'node:child_process';
import { basename, dirname } from 'node:path';
import { importsOf, PRODUCT, PRODUCT_FOLDERS, readSources } from './import-graph.ts';
import { ROOT, testsOf } from './suites.ts';
import { readArguments, refuse } from './support/arguments.ts';

export const isModule = (file: string): boolean => /\.(tsx?|mjs)$/.test(file);
export const isProduct = (file: string): boolean =>
  PRODUCT_FOLDERS.includes(file.split('/')[0] ?? '') && !file.endsWith('.md');
/** Threads and child processes are started by name. Those of the sandbox get another extension when they are built. */
const PROGRAM = /^(.+-(?:worker|program|host)\.)ts$/;
/** Every test depends on these files without importing them. */
const GLOBAL = ['package-lock.json', 'test/run.ts', 'test/support/test-module.ts'];

export const readModules = (): Map<string, string> =>
  readSources(PRODUCT, 'test/**/*.{ts,mjs}', '{site,packaging}/*.{ts,mjs}');

/** Returns a function that lists the modules which load or name a file directly. */
export function findUsers(
  changed: readonly string[],
  sources: ReadonlyMap<string, string>,
): (path: string) => string[] {
  const files = [...sources.keys()];
  const imports = [...sources].flatMap(([file, text]) =>
    importsOf(file, text).map((each) => ({ file, ...each })),
  );
  const importers = Map.groupBy(
    imports.filter(({ isTypeOnly }) => !isTypeOnly),
    ({ target }) => target,
  );
  const naming = (name: string): string[] => files.filter((file) => sources.get(file)?.includes(name));
  const quoting = (path: string): string[] =>
    changed.includes(path) ? [...naming(`'${path}'`), ...naming(`'./${path}'`)] : [];
  const nearest = (path: string): string[] => {
    const beside = files.filter((file) => dirname(file) === dirname(path));
    return beside.length > 0 || path === '.' ? beside : nearest(dirname(path));
  };
  const readersOf = (path: string): string[] => {
    const name = basename(path);
    const program = PROGRAM.exec(name)?.[1];
    if (program !== undefined) return naming(program);
    if (isModule(path)) return path.endsWith('.mjs') ? naming(name) : quoting(path);
    if (path.endsWith('.md')) return [...naming(path), ...naming('*.md')].filter((file) => !isProduct(file));
    // Data and programs in other languages are often read by directory, unless a module beside them names them.
    const folder = path.split('/').slice(-3, -1).join('/');
    const readers = naming(name.includes('.') ? name : path);
    const beside = readers.some((file) => dirname(file) === dirname(path)) ? [] : nearest(path);
    return [...readers, ...beside, ...(folder === '' ? [] : naming(`${folder}/'`))];
  };
  const users = new Map<string, string[]>();
  return (path) => {
    if (!users.has(path))
      users.set(path, [...(importers.get(path) ?? []).map(({ file }) => file), ...readersOf(path)]);
    return users.get(path) ?? [];
  };
}

/** Returns the files and their users, direct or not. */
export function withUsers(files: readonly string[], usersOf: (path: string) => string[]): Set<string> {
  const found = new Set(files);
  for (const path of found) for (const user of usersOf(path)) found.add(user);
  return found;
}

export const affectedBy = (changed: readonly string[], sources: ReadonlyMap<string, string>): Set<string> =>
  changed.some((file) => GLOBAL.includes(file))
    ? new Set(sources.keys())
    : withUsers(changed, findUsers(changed, sources));

/** Runs a git command that lists files, and returns null if it fails. */
export function listFiles(words: readonly string[], cwd = ROOT): string[] | null {
  const { status, stdout } = spawnSync('git', words, { cwd, encoding: 'utf8', maxBuffer: Infinity });
  return status === 0 ? stdout.split('\0').filter(Boolean) : null;
}

/** Includes changes that are not committed. Returns null if git or the commit is missing. */
export function changedSince(commit: string): string[] | null {
  const tracked = listFiles(['diff', '-z', '--name-only', '--no-renames', commit, '--']);
  const untracked = listFiles(['ls-files', '-z', '--others', '--exclude-standard']);
  return tracked && untracked && [...tracked, ...untracked];
}

if (import.meta.main) {
  const { values, positionals } = readArguments('npm test -- affected [COMMIT] [--system] [--list]', {
    system: { type: 'boolean' },
    list: { type: 'boolean' },
  });
  const [commit = 'HEAD'] = positionals;
  const changed = changedSince(commit) ?? refuse(`git cannot list the changes since ${commit}`);
  const sources = readModules();
  const byAny = affectedBy(changed, sources);
  const byOthers = affectedBy(
    changed.filter((file) => !isProduct(file)),
    sources,
  );
  const system = testsOf(['daemons', 'tools']);
  const hasProduct = changed.some(isProduct);
  const tests = [
    ...testsOf(['quick', 'slow']).filter(
      (file) => byAny.has(file) || (hasProduct && file.includes('three-nodes')),
    ),
    ...system.filter((file) => byOthers.has(file) || (hasProduct && values.system)),
    ...testsOf(['toolchains', 'external']).filter((file) => changed.includes(file)),
  ];
  console.error(`changed files: ${changed.length}, affected test files: ${tests.length}`);
  if (hasProduct && !values.system) console.error('--system adds all tests of real daemons and of the CLI');
  const words = ['test/run.ts', ...(values.list ? ['--list'] : []), ...tests];
  if (tests.length > 0)
    process.exitCode = spawnSync(process.execPath, words, { cwd: ROOT, stdio: 'inherit' }).status ?? 1;
}
