/**
 * Runs tests with node:test: `node test/run.ts [OPTION]... SUITE|PATH...`. Unlike `node --test`, it
 * keeps the start order of `suites.ts`. Test processes inherit Node's options, such as `--import tsx`.
 */

import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join, matchesGlob, relative } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { run } from 'node:test';
import { spec } from 'node:test/reporters';
import { Admission } from './admission.ts';
import { readCpuTimes, recordCpuTimes, shardOf } from './cpu-times.ts';
import { processesOf, ROOT, SUITES, testsOf, WITH_ONE_PYTHON } from './suites.ts';
import { readArguments, refuse } from './support/arguments.ts';

const COSTLIEST_SHOWN = 10;

/** Every daemon runs python3 several times, and a version manager's shim takes ten times as long as the interpreter. */
function bypassPythonShim(): void {
  const script = 'import sys; print(sys.executable)';
  const shim = spawnSync('sh', ['-c', 'command -v python3'], { encoding: 'utf8' }).stdout;
  if (!shim.includes('/shims/')) return;
  const real = dirname(spawnSync('python3', ['-c', script], { encoding: 'utf8' }).stdout.trim());
  const directories = (process.env.PATH ?? '').split(delimiter);
  directories.splice(directories.indexOf(dirname(shim.trim())), 1, real);
  process.env.PATH = directories.join(delimiter);
}

/**
 * Generates the file that a test process starts with. The process waits for its admission, and writes its CPU time to
 * FILE.cpu at its exit.
 */
function entryOf(name: string, files: readonly string[], scratch: string): string {
  const entry = join(scratch, `${name.replaceAll('/', '.')}.mjs`);
  const load = (url: string): string => `(await import(${JSON.stringify(url)}))`;
  const meter = load(import.meta.resolve('./cpu-times.ts'));
  const loader = load(import.meta.resolve('./support/test-module.ts'));
  const words = JSON.stringify([name, files.map((file) => join(ROOT, file))]);
  const tests = files.includes(name)
    ? load(import.meta.resolve(`../${name}`))
    : `${loader}.testModule(...${words})`;
  const lines = [
    `${meter}.writeCpuTimeAtExit(${JSON.stringify(`${entry}.cpu`)});`,
    `await ${load(import.meta.resolve('./admission.ts'))}.untilAdmitted(${JSON.stringify(entry)});`,
    matchesGlob(name, WITH_ONE_PYTHON) ? `process.env.PYENV_ROOT = ${JSON.stringify(scratch)};` : '',
    `${tests};`,
  ];
  writeFileSync(entry, lines.join('\n'));
  return entry;
}

async function runFiles(
  files: readonly string[],
  concurrency: number,
  mustRecord: boolean,
): Promise<boolean> {
  // This cache holds type-stripped sources and bytecode for tests and their child processes. Entries are validated by
  // content.
  process.env.NODE_COMPILE_CACHE ??= join(import.meta.dirname, '../node_modules/.cache/tests');
  bypassPythonShim();
  using scratch = mkdtempDisposableSync(join(tmpdir(), 'fsched-entries-'));
  const names = new Map(
    Array.from(processesOf(files), ([name, own]) => [entryOf(name, own, scratch.path), name]),
  );
  let totals = { passed: false, text: 'no totals' };
  using admission = new Admission([...names.keys()], concurrency);
  const events = run({ files: [...names.keys()], concurrency });
  events.on('test:complete', ({ name }) => admission.ended(name));
  events.on('test:summary', ({ file, duration_ms: ms, success, counts }) => {
    const failed = counts.tests - counts.passed - counts.skipped - counts.todo;
    const text = `${counts.passed} passed, ${failed} failed, ${counts.skipped} skipped, in ${Math.round(ms / 1000)} s`;
    if (file === undefined) totals = { passed: success, text };
  });
  await pipeline(events, new spec(), process.stdout, { end: false });
  const costs = Array.from(names, ([entry, name]) => ({
    name,
    cpu: existsSync(`${entry}.cpu`) ? Number(readFileSync(`${entry}.cpu`, 'utf8')) : 0,
    wall: admission.secondsOf(entry),
  })).sort((a, b) => b.cpu - a.cpu);
  const column = (seconds: number): string => `${seconds.toFixed(0).padStart(6)} s`;
  console.log('\n     CPU    Wall  Most expensive, with their child processes');
  for (const { name, cpu, wall } of costs.slice(0, COSTLIEST_SHOWN))
    console.log(`${column(cpu)}${column(wall)}  ${name}`);
  console.log(
    `\n${totals.text} and ${Math.round(costs.reduce((sum, { cpu }) => sum + cpu, 0))} s of CPU time`,
  );
  if (mustRecord) recordCpuTimes(new Map(costs.map(({ name, cpu }) => [name, cpu])));
  return totals.passed;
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
  'npm test -- [--list] [--thorough] [--concurrency N] [--shard I/N] [--record] [SUITE|PATH]...',
  {
    list: { type: 'boolean' },
    thorough: { type: 'boolean' },
    shard: { type: 'string', default: '1/1' },
    record: { type: 'boolean', default: false },
    // The upper limit. Below it, `Admission` starts another process whenever a CPU is idle.
    concurrency: { type: 'string', default: '7' },
  },
);
if (!/^[1-9]\d*$/.test(values.concurrency)) refuse('--concurrency must be a positive whole number');
if (positionals.length === 0) positionals.push('quick');
if (values.thorough) process.env.TEST_THOROUGH = '1';
const [index = 0, count = 0] = /^\d+\/\d+$/.test(values.shard) ? values.shard.split('/').map(Number) : [];
if (index < 1 || index > count) refuse('--shard must be I/N, with I from 1 to N');
const processes = processesOf([...new Set(positionals.flatMap(select))].sort());
const files = shardOf([...processes.keys()], index, count, readCpuTimes())
  .flatMap((name) => processes.get(name) ?? [])
  .sort();
if (values.list) for (const file of files) process.stdout.write(`${file}\n`);
else process.exitCode = (await runFiles(files, Number(values.concurrency), values.record)) ? 0 : 1;
