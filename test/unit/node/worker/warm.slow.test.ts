/** A program in a pre-warmed process sees the same environment as in a cold start. */
import assert from 'node:assert/strict';
import { randomInt } from 'node:crypto';
import { dirname } from 'node:path';
import { describe, test } from 'node:test';
import { UNLIMITED } from '../../../../node/worker/isolation/types.ts';
import { warmWords } from '../../../../node/worker/warm/shims.ts';
import type { Dispatch } from '../../../../protocols/schema/attempt.ts';
import { eventually, HANG_MS } from '../../../support/eventually.ts';
import { ISOLATION_MODES, rangeOf } from './isolation/machine.ts';
import { LaunchBench, livingOf } from './launch-bench.ts';

const PYTHON = `import json, logging, os, sys
print(json.dumps({
  "file": __file__, "name": __name__, "args": sys.argv[1:], "input": sys.stdin.read(), "cwd": os.getcwd(),
  "again": open("/dev/stdin").read(), "own": sorted(set(globals()) - set(dir(__builtins__))),
  "env": dict(os.environ), "files": os.listdir("."), "path": sys.path[0], "loadedAt": logging._startTime / 1e9 }))`;

const NODE = `const fs = require('node:fs'), os = require('node:os');
console.log(JSON.stringify({
  file: __filename, name: require.main === module, args: process.argv.slice(2), input: fs.readFileSync(0, 'utf8'),
  cwd: process.cwd(), again: fs.readFileSync('/dev/stdin', 'utf8'), own: typeof globalThis.require,
  env: { ...process.env }, files: fs.readdirSync('.'), path: process.argv[1] }));`;

/** Repeats a run until it starts warm. Returns the first cold run and the first warm run. */
async function coldAndWarm(bench: LaunchBench, source: string, changes: Partial<Dispatch>) {
  const taskId = `t${randomInt(2 ** 40)}`;
  const run = () => bench.run(source, { warm: 1, taskId, ...changes });
  const cold = await run();
  assert.equal(cold.result?.warm, false);
  const warm = await eventually('a run that starts warm', async () => {
    const report = await run();
    return report.result?.warm === true && report;
  });
  return { cold, warm };
}

describe('a run in a pre-warmed process', () => {
  for (const [name, isolation, skip] of ISOLATION_MODES) {
    test(`a run in a pre-warmed process sees the same environment as in a cold start, ${name}`, {
      skip,
    }, async () => {
      await using bench = await LaunchBench.create({ isolation: { limits: UNLIMITED, ...isolation() } });
      for (const [fileName, command, source] of [
        ['task.py', 'python3', PYTHON],
        ['task.cjs', process.execPath, NODE],
      ] as const) {
        const changes = { fileName, command, inputSize: 17, parameters: '{"a":1}' };
        const { cold, warm } = await coldAndWarm(bench, source, changes);
        const [expected, seen] = [cold, warm].map(({ stdout, stderr, runId }) => {
          assert.ok(stdout.startsWith('{'), stderr);
          const { loadedAt, ...told } = JSON.parse(stdout.replaceAll(runId, 'RUN'));
          return {
            loadedAt,
            told: JSON.parse(JSON.stringify(told).replaceAll(dirname(told.cwd), 'DIRECTORY')),
          };
        });
        assert.deepEqual(seen?.told, expected?.told);
        assert.deepEqual(
          [seen?.told.args, seen?.told.input, seen?.told.again],
          [['17'], '{"a":1}', '{"a":1}'],
        );
        assert.deepEqual(warm.result?.isolation?.sandbox, cold.result?.isolation?.sandbox);
        const startedAt = (warm.result?.startedAtMs ?? 0) / 1000;
        if (command === 'python3') assert.ok(seen?.loadedAt < startedAt, `${seen?.loadedAt} ${startedAt}`);
      }
    });
  }

  test('a run in a pre-warmed process fails in the same way as in a cold start', async () => {
    await using bench = await LaunchBench.create();
    for (const source of [
      'import sys\ndef f(): raise ValueError("no")\nf()',
      'import sys\nsys.exit(3)',
      'x = (',
    ]) {
      const { cold, warm } = await coldAndWarm(bench, source, { fileName: 'a.py', command: 'python3' });
      const folder = (text: string) => text.replaceAll(/"[^"]*\/(?=a\.py")/g, '"');
      assert.equal(folder(warm.stderr), folder(cold.stderr));
      assert.deepEqual([warm.state, warm.result?.exitStatus], [cold.state, cold.result?.exitStatus]);
    }
  });

  const skip = process.geteuid?.() === 0 ? false : 'only root can give runs users of their own';
  test('an idle pre-warmed process releases its uid when another run needs a uid and none is free', {
    skip,
  }, async () => {
    const { first } = rangeOf(8);
    const isolation = { limits: UNLIMITED, sandbox: 'on' as const, runAs: { first, last: first + 2 } };
    await using bench = await LaunchBench.create({ isolation });
    await coldAndWarm(bench, 'pass', { fileName: 'a.py', command: 'python3' });
    const others = { taskId: 'other', fileName: 'b.py', command: 'python3', timeLimitMs: HANG_MS };
    const runs: string[] = [];
    for (let run = 0; run < 3; run++) runs.push(await bench.start('import time; time.sleep(1000)', others));
    await Promise.all(runs.map((run) => bench.started(run)));
    for (const run of runs) bench.worker.cancel(run, 1);
    for (const run of runs) assert.equal((await bench.reported(run)).state, 'cancelled');
  });

  test('a warm run and its children are killed at the time limit, and the pool stops with the node', async () => {
    await using bench = await LaunchBench.create();
    const source =
      'import os, time\nif os.environ["FSCHED_INPUT_SIZE"] == "1":\n  os.fork()\n  time.sleep(1000)';
    const own = { fileName: 'a.py', command: 'python3', warm: 2 };
    await coldAndWarm(bench, source, { ...own, inputSize: 0 });
    const stopped = await eventually('one that is ended', async () => {
      const report = await bench.run(source, { ...own, inputSize: 1, timeLimitMs: 200 });
      assert.equal(report.state, 'timed_out');
      return report.result?.warm;
    });
    assert.equal(stopped, true);
    await bench[Symbol.asyncDispose]();
    for (let number = 1; number < 20; number++) assert.deepEqual(await livingOf(`warm${number}`), []);
  });
});

test('only known interpreters with harmless options can be pre-warmed', () => {
  const isKnown = (...words: string[]): boolean => warmWords(words, 'f') !== null;
  assert.ok(
    isKnown('python3') && isKnown('/usr/bin/python3.13', '-OO') && isKnown('node', '--max-old-space-size=9'),
  );
  for (const words of [
    ['sh'],
    ['python3', '-m'],
    ['python3', 'other.py'],
    ['node', '--import', 'x'],
    ['python2'],
  ])
    assert.ok(!isKnown(...words), words.join(' '));
  assert.equal(dirname(warmWords(['/a/node'], 'f')?.words[0] ?? ''), '/a');
});
