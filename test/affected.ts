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

const isModule = (file: string): boolean => /\.(tsx?|mjs)$/.test(file);
const isProduct = (file: string): boolean =>
  PRODUCT_FOLDERS.includes(file.split('/')[0] ?? '') && !file.endsWith('.md');
/** Threads and child processes are started by name. Those of the sandbox get another extension when they are built. */
const PROGRAM = /^(.+-(?:worker|program|host)\.)ts$/;
/** Every test depends on these files without importing them. */
const GLOBAL = ['package-lock.json', 'test/run.ts', 'test/support/test-module.ts'];

/** Returns the changed files, and the modules that load or name one of them, directly or not. */
export function affectedBy(changed: readonly string[], sources: ReadonlyMap<string, string>): Set<string> {
  if (changed.some((file) => GLOBAL.includes(file))) return new Set(sources.keys());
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
    // Data and programs in other languages are often read by directory.
    const folder = path.split('/').slice(-3, -1).join('/');
    return [...naming(name), ...nearest(path), ...(folder === '' ? [] : naming(`${folder}/'`))];
  };
  const affected = new Set(changed);
  for (const path of affected) {
    for (const { file } of importers.get(path) ?? []) affected.add(file);
    for (const file of readersOf(path)) affected.add(file);
  }
  return affected;
}

function listFiles(...words: string[]): string[] {
  const { status, stdout, stderr } = spawnSync('git', words, { cwd: ROOT, encoding: 'utf8' });
  if (status === 0) return stdout.split('\0').filter(Boolean);
  return refuse(`git cannot list the changes: ${stderr}`);
}

if (import.meta.main) {
  const { values, positionals } = readArguments('npm test -- affected [COMMIT] [--system] [--list]', {
    system: { type: 'boolean' },
    list: { type: 'boolean' },
  });
  const changed = [
    ...listFiles(
      'diff',
      '-z',
      '--name-only',
      '--no-renames',
      ...(positionals.length > 0 ? positionals : ['HEAD']),
      '--',
    ),
    ...listFiles('ls-files', '-z', '--others', '--exclude-standard'),
  ];
  const sources = readSources(PRODUCT, 'test/**/*.{ts,mjs}', '{site,packaging}/*.{ts,mjs}');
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
