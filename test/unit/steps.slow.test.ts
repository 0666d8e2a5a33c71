import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, existsSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { test } from 'node:test';
import { runLanes, type Step } from '../steps.ts';
import { ROOT } from '../suites.ts';
import { scratch } from '../support/builders/directories.ts';
import { eventually } from '../support/eventually.ts';
import { blame, hashTree } from '../work-record.ts';

const step = (command: string, limitSeconds = 300): Step => ({ command, limitSeconds });
const run = (records: string, steps: Step[], signal = new AbortController().signal) =>
  runLanes([steps], { records, signal, write: () => {} });

test('a run continues after a failure, and the next one repeats only the steps that have not passed', async () => {
  using files = scratch();
  const log = files.at('log');
  const steps = [
    step(`echo a >> ${log}; exit 3`),
    step(`echo b >> ${log}`),
    step(`echo c >> ${log}; exit 69`),
  ];
  for (const _ of [1, 2]) {
    const failed = (await run(files.path, steps)).map(({ hasFailed }) => hasFailed);
    assert.deepEqual(failed, [true, false, false]);
  }
  assert.equal(readFileSync(log, 'utf8'), 'a\nb\nc\na\nc\n');
});

test('a step in the background fails the run too, and each step lists only its own failed files', async () => {
  using files = scratch();
  const failing = (file: string): Step => step(`echo -${file} >> $TEST_WORK_RECORD; exit 1`);
  const options = { records: files.path, signal: new AbortController().signal, write: () => {} };
  const outcomes = await runLanes([[failing('x'), failing('y')], [failing('z')]], options);
  assert.deepEqual(
    outcomes.map(({ hasFailed, text }) => hasFailed && text.split('\n  ').slice(1).join()),
    ['x', 'y', 'z'],
  );
});

test('a failed test that a helper defines may belong to any file of its process', () => {
  assert.deepEqual(blame(['a', 'b'], ['a', 'helper']), ['a', 'b']);
});

for (const [title, body, blamed] of [
  ['a failed test is repeated without the other files of its process', 'throw new Error()', ['b']],
  ['all files of a process that crashed are repeated', 'process.exit(1)', ['a', 'b']],
] as const)
  test(title, async () => {
    const source = (code: string): string => `import { test } from 'node:test';
      import { appendFileSync } from 'node:fs';
      appendFileSync(import.meta.filename + '.loads', '.');
      test('it', (t) => t.test('inner', () => { ${code} }));`;
    using files = scratch({
      'a.test.ts': source(''),
      'b.test.ts': source(body),
      'own/c.test.ts': source(''),
    });
    const names = ['a', 'b', 'own/c'];
    const pathOf = (name: string): string => files.at(`${name}.test.ts`);
    const runner = `env -u NODE_TEST_CONTEXT ${process.execPath} test/run.ts ${names.map(pathOf).join(' ')}`;
    writeFileSync(files.at('script'), runner);
    for (const _ of [1, 2]) {
      const [outcome] = await run(files.path, [step(`sh ${files.at('script')}`)]);
      const listed = outcome?.text.split('\n  ').slice(1);
      assert.deepEqual(
        listed,
        blamed.map((name) => relative(ROOT, pathOf(name))),
      );
    }
    assert.deepEqual(
      names.filter((name) => readFileSync(`${pathOf(name)}.loads`, 'utf8') === '..'),
      blamed,
    );
  });

test('the hash of a tree follows contents, modes, names and new files, but not ignored ones', () => {
  using files = scratch({ '.gitignore': 'ignored', tracked: '1' });
  for (const words of [['init'], ['add', '.']])
    execFileSync('git', words, { cwd: files.path, stdio: 'ignore' });
  const hashes = [
    () => {},
    () => writeFileSync(files.at('tracked'), '2'),
    () => chmodSync(files.at('tracked'), 0o755),
    () => writeFileSync(files.at('new'), ''),
    () => renameSync(files.at('new'), files.at('renamed')),
    () => rmSync(files.at('tracked')),
  ].map((change) => {
    change();
    return hashTree(files.path);
  });
  assert.equal(new Set(hashes).size, hashes.length);
  writeFileSync(files.at('ignored'), '');
  assert.equal(hashTree(files.path), hashes.at(-1));
});

/** Starts an orphan that has its own session and no environment, and writes its id to a file. */
const orphan = (file: string, trap = ''): string =>
  `(setsid env -i sh -c '${trap}echo $$ > ${file}; exec sleep 600' &); until [ -s ${file} ]; do sleep 0.1; done`;
const pidIn = (file: string): Promise<number> =>
  eventually('the orphan', () => Number(readFileSync(file, 'utf8')) || null);

test('a step at its time limit leaves no process, even if that ignores SIGTERM', async () => {
  using files = scratch();
  const late = { ...step('sleep 600', 3), prepare: orphan(files.at('pid'), 'trap "" TERM; ') };
  const [outcome] = await run(files.path, [late]);
  assert.match(outcome?.text ?? '', /time limit/);
  assert.equal(existsSync(`/proc/${await pidIn(files.at('pid'))}`), false);
});

test('an interruption ends the processes of the step, and starts no other step', async () => {
  using files = scratch();
  const interruption = new AbortController();
  const steps = [{ ...step('sleep 600'), prepare: orphan(files.at('pid')) }, step('true')];
  const outcomes = run(files.path, steps, interruption.signal);
  const pid = await pidIn(files.at('pid'));
  interruption.abort();
  assert.deepEqual(
    (await outcomes).map(({ hasFailed }) => hasFailed),
    [true, true],
  );
  assert.equal(existsSync(`/proc/${pid}`), false);
});

for (const [title, signal, sign] of [
  ['Ctrl-C', 'SIGINT', -1],
  ['the death of the runner', 'SIGKILL', 1],
] as const)
  test(`${title} leaves no process of a step`, async () => {
    using files = scratch();
    const words = [join(ROOT, '.ci/contain'), '300', 'sh', '-c', `${orphan(files.at('pid'))}; sleep 600`];
    const runner = spawn('sh', ['-c', '"$@"; true', 'sh', ...words], { detached: true });
    const pid = await pidIn(files.at('pid'));
    process.kill(sign * (runner.pid ?? assert.fail()), signal);
    await once(runner, 'close');
    assert.equal(existsSync(`/proc/${pid}`), false);
  });
