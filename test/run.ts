/**
 * Runs tests with node:test: `node test/run.ts [OPTION]... SUITE|PATH...`. Unlike `node --test`, it
 * starts the most expensive ones first. Test processes inherit Node's options, such as `--import tsx`.
 */

import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, delimiter, dirname, join, matchesGlob, relative } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { run } from 'node:test';
import { spec } from 'node:test/reporters';
import manifest from '../package.json' with { type: 'json' };
import { Admission } from './admission.ts';
import { changedSince, readModules } from './affected.ts';
import { AREAS } from './areas.ts';
import { readCpuTimes, recordCpuTimes, shardOf } from './cpu-times.ts';
import { LAST_RELEASE } from './release/compat/releases.ts';
import { doubtOf, leftOut } from './selection.ts';
import { processesOf, ROOT, SUITES, testsOf, WITH_ONE_PYTHON } from './suites.ts';
import { readArguments, refuse } from './support/arguments.ts';
import { blame, WorkRecord } from './work-record.ts';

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
  work: WorkRecord | null,
): Promise<boolean> {
  // This cache holds type-stripped sources and bytecode for tests and their child processes. Entries are validated by
  // content.
  process.env.NODE_COMPILE_CACHE ??= join(import.meta.dirname, '../node_modules/.cache/tests');
  bypassPythonShim();
  using scratch = mkdtempDisposableSync(join(tmpdir(), 'fsched-entries-'));
  const processes = processesOf(files);
  const names = new Map(Array.from(processes, ([name, own]) => [entryOf(name, own, scratch.path), name]));
  /** The files that passed in a process that failed. */
  const innocent: string[] = [];
  let totals = { passed: false, text: 'no totals' };
  using admission = new Admission([...names.keys()], concurrency);
  const events = run({ files: [...names.keys()], concurrency });
  const filesOf = (entry = ''): string[] => processes.get(names.get(entry) ?? '') ?? [];
  events.on('test:complete', ({ name, details }) => {
    admission.ended(name);
    for (const file of filesOf(name)) work?.add(file, details.passed);
  });
  // These two events come in the order of the processes, and a process that crashes sends no summary.
  const places: string[] = [];
  events.on('test:fail', ({ name, file = '', details }) => {
    if (names.has(name)) places.length = 0;
    else if (Reflect.get(details.error, 'failureType') !== 'subtestsFailed')
      places.push(relative(ROOT, file));
  });
  events.on('test:summary', ({ file, duration_ms: ms, success, counts }) => {
    const blamed = blame(filesOf(file), places.splice(0));
    if (!success) for (const each of filesOf(file)) if (!blamed.includes(each)) innocent.push(each);
    const failed = counts.tests - counts.passed - counts.skipped - counts.todo;
    const text = `${counts.passed} passed, ${failed} failed, ${counts.skipped} skipped, in ${Math.round(ms / 1000)} s`;
    if (file === undefined) totals = { passed: success, text };
  });
  await pipeline(events, new spec(), process.stdout, { end: false });
  for (const file of innocent) work?.add(file, true);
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

/** Returns the tests whose area is unchanged since the last release, and a text that lists them. */
function findUnchanged(): { files: string[]; text: string } {
  const tree = {
    version: manifest.version,
    releasedVersion: LAST_RELEASE.name,
    changed: changedSince(LAST_RELEASE.commit),
    modules: readModules(),
    tests: testsOf(['quick', 'slow', 'daemons', 'tools']),
  };
  const areas = leftOut(AREAS, tree);
  const doubt = doubtOf(tree);
  const lines = [
    doubt ? `Nothing is left out, because ${doubt}` : `Left out, as unchanged since ${LAST_RELEASE.name}:`,
    ...Array.from(
      areas,
      ([name, files]) => `  ${name}: ${files.map((file) => basename(file).split('.')[0]).join(' ')}`,
    ),
  ];
  return { files: [...areas.values()].flat(), text: `${lines.join('\n')}\n` };
}

const { values, positionals } = readArguments(
  'npm test -- [--list] [--select] [--thorough] [--concurrency N] [--shard I/N] [--record] [SUITE|PATH]...',
  {
    list: { type: 'boolean' },
    select: { type: 'boolean' },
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
const unchanged = values.select ? findUnchanged() : { files: [], text: '' };
const processes = processesOf(
  [...new Set(positionals.flatMap(select))].filter((file) => !unchanged.files.includes(file)).sort(),
);
// `.ci/run` names the record of its step, which is not meant for a runner that a test starts.
const work = process.env.TEST_WORK_RECORD ? new WorkRecord(process.env.TEST_WORK_RECORD) : null;
delete process.env.TEST_WORK_RECORD;
const passed = work?.passed() ?? [];
const files = shardOf([...processes.keys()], index, count, readCpuTimes())
  .flatMap((name) => processes.get(name) ?? [])
  .filter((file) => !passed.includes(file));
if (values.list) for (const file of files) process.stdout.write(`${file}\n`);
else if (files.length > 0)
  process.exitCode = (await runFiles(files, Number(values.concurrency), values.record, work)) ? 0 : 1;
if (passed.length > 0)
  console.error(`Not repeated: ${passed.length} test files that have passed on this tree`);
process.stderr.write(unchanged.text);
