/**
 * Runs suites with node:test: `node test/run.ts [--list] [--concurrency N] SUITE...`. Unlike `node --test`, it
 * keeps the start order of `suites.ts`. Test processes inherit Node's options, such as `--import tsx`.
 */
import { spawnSync } from 'node:child_process';
import { delimiter, dirname, join, relative } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { run } from 'node:test';
import { spec } from 'node:test/reporters';
import { parseArgs } from 'node:util';
import { filesOf, SUITES, testsOf } from './suites.ts';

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

async function runFiles(files: readonly string[], concurrency: number): Promise<boolean> {
  // This cache holds type-stripped sources and bytecode for tests and their child processes. Entries are validated by
  // content.
  process.env.NODE_COMPILE_CACHE ??= join(import.meta.dirname, '../node_modules/.cache/tests');
  bypassPythonShim();
  const durations: { file: string; ms: number }[] = [];
  let passed = false;
  const events = run({ files, concurrency }).on('test:summary', ({ file, duration_ms: ms, success }) => {
    if (file === undefined) passed = success;
    else durations.push({ file, ms });
  });
  await pipeline(events, new spec(), process.stdout, { end: false });
  process.stdout.write('\nSlowest files:\n');
  for (const { file, ms } of durations.sort((a, b) => b.ms - a.ms).slice(0, SLOWEST_SHOWN))
    process.stdout.write(`${(ms / 1000).toFixed(0).padStart(5)} s  ${relative('.', file)}\n`);
  return passed;
}

const { values, positionals: suites } = parseArgs({
  allowPositionals: true,
  // Tests often wait for timeouts and disks, so it takes several files to keep a core busy.
  options: { list: { type: 'boolean' }, concurrency: { type: 'string', default: '7' } },
});
if (suites.length === 0 || suites.some((suite) => !SUITES.includes(suite))) {
  process.stderr.write(
    `Expected one or more of the suites ${SUITES.join(', ')}; got "${suites.join(' ')}".\n`,
  );
  process.exitCode = 2;
} else if (values.list) {
  for (const file of testsOf(suites)) process.stdout.write(`${file}\n`);
} else {
  process.env.TEST_SUITES = suites.join(',');
  process.exitCode = (await runFiles(filesOf(suites), Number(values.concurrency))) ? 0 : 1;
}
