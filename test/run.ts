/**
 * Runs tests with node:test: `node test/run.ts [--list] [--concurrency N] SUITE|PATH...`. Unlike `node --test`, it
 * keeps the start order of `suites.ts`. Test processes inherit Node's options, such as `--import tsx`.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join, relative } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { run } from 'node:test';
import { spec } from 'node:test/reporters';
import { processesOf, ROOT, SUITES, testsOf } from './suites.ts';
import { readArguments, refuse } from './support/arguments.ts';

const SLOWEST_SHOWN = 10;

/** Every daemon runs python3 several times, and a version manager's shim takes ten times as long as the interpreter. */
function bypassPythonShim(): void {
  const script = 'import sys; print(sys.executable)';
  const shim = spawnSync('sh', ['-c', 'command -v python3'], { encoding: 'utf8' }).stdout;
  if (!shim.includes('/shims/')) return;
  const real = dirname(spawnSync('python3', ['-c', script], { encoding: 'utf8' }).stdout.trim());
  const directories = (process.env.PATH ?? '').split(delimiter);
  directories.splice(directories.indexOf(dirname(shim.trim())), 0, real);
  process.env.PATH = directories.join(delimiter);
}

/** Returns the file that a test process starts with. That of a directory is generated in `scratch`. */
function entryOf(name: string, files: readonly string[], scratch: string): string {
  if (files.includes(name)) return join(ROOT, name);
  const entry = join(scratch, `${name.replaceAll('/', '.')}.mjs`);
  const loader = JSON.stringify(import.meta.resolve('./support/test-module.ts'));
  const words = JSON.stringify([name, files.map((file) => join(ROOT, file))]);
  writeFileSync(entry, `import { testModule } from ${loader};\ntestModule(...${words});\n`);
  return entry;
}

async function runFiles(files: readonly string[], concurrency: number): Promise<boolean> {
  // This cache holds type-stripped sources and bytecode for tests and their child processes. Entries are validated by
  // content.
  process.env.NODE_COMPILE_CACHE ??= join(import.meta.dirname, '../node_modules/.cache/tests');
  bypassPythonShim();
  using scratch = mkdtempDisposableSync(join(tmpdir(), 'fsched-entries-'));
  const names = new Map(
    Array.from(processesOf(files), ([name, own]) => [entryOf(name, own, scratch.path), name]),
  );
  const durations: { file: string; ms: number }[] = [];
  let passed = false;
  const events = run({ files: [...names.keys()], concurrency });
  events.on('test:summary', ({ file, duration_ms: ms, success }) => {
    if (file === undefined) passed = success;
    else durations.push({ file, ms });
  });
  await pipeline(events, new spec(), process.stdout, { end: false });
  process.stdout.write('\nSlowest files:\n');
  for (const { file, ms } of durations.sort((a, b) => b.ms - a.ms).slice(0, SLOWEST_SHOWN))
    process.stdout.write(`${(ms / 1000).toFixed(0).padStart(5)} s  ${names.get(file)}\n`);
  return passed;
}

/** Returns the files of a suite, a test file itself, or the test files under a directory. */
function select(name: string): string[] {
  if (SUITES.includes(name)) return testsOf([name]);
  const path = relative(ROOT, name);
  if (path.endsWith('.test.ts') && existsSync(name)) return [path];
  const files = testsOf(SUITES).filter((file) => file.startsWith(`${path}/`));
  return files.length > 0
    ? files
    : refuse(
        `"${name}" is neither a suite (${SUITES.join(', ')}) nor a path with tests of one; see npm test -- --help`,
      );
}

const { values, positionals } = readArguments(
  'npm test -- [--list] [--thorough] [--concurrency N] [SUITE|PATH]...',
  {
    list: { type: 'boolean' },
    thorough: { type: 'boolean' },
    // Tests often wait for timeouts and disks, so it takes several files to keep a core busy.
    concurrency: { type: 'string', default: '7' },
  },
);
if (!/^[1-9]\d*$/.test(values.concurrency)) refuse('--concurrency must be a positive whole number');
if (positionals.length === 0) positionals.push('quick');
if (values.thorough) process.env.TEST_THOROUGH = '1';
const files = [...new Set(positionals.flatMap(select))].sort();
if (values.list) for (const file of files) process.stdout.write(`${file}\n`);
else process.exitCode = (await runFiles(files, Number(values.concurrency))) ? 0 : 1;
