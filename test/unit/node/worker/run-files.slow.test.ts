import assert from 'node:assert/strict';
import { test } from 'node:test';
import { UNLIMITED } from '../../../../node/worker/isolation/types.ts';
import { UntrustedEntry } from '../../../../node/worker/workspace/untrusted-entry.ts';
import { settled } from '../../../support/fake-clock.ts';
import { functionBench, sandboxed } from './function-bench.ts';
import { NO_SANDBOX } from './isolation/machine.ts';
import { WorkerBench } from './worker-bench.ts';

const MIB = 1024 ** 2;
const isolation = NO_SANDBOX ? {} : sandboxed();

test('a run changes only its copy of an input, and its output files and directories are stored', async () => {
  await using node = await functionBench({ isolation });
  const blob = await node.store('in');
  const { error, result } = await node.sh(
    'printf put >> a/b; cp a/b x/y; mkdir -p d/e; : > d/e/f; ln x/y d/g',
    {
      inputs: [{ name: 'a/b', ...blob }],
      outputs: ['x/y', 'd', 'd/g'],
    },
  );
  assert.equal(error, null);
  const files = await Promise.all(
    (result?.files ?? []).map(async (file) => [file.name, await node.read(file)]),
  );
  assert.deepEqual(files, [
    ['d/e/f', ''],
    ['d/g', 'input'],
    ['x/y', 'input'],
  ]);
  assert.equal(await node.read(blob), 'in');
});

test('an output that cannot be collected fails the run with the cause', async () => {
  const limits = { ...UNLIMITED, fileBytes: MIB };
  await using node = await functionBench({ isolation: { ...isolation, limits } }, { maxFileBytes: MIB });
  for (const [script, cause] of [
    [':', /"d\/out" does not exist/],
    [': > real; ln -s ../real d/out', /"out" is a symbolic link/],
    [': > d/out; mv d e; ln -s e d', /"d" is a symbolic link/],
    ['mkdir d/out; ln -s .. d/out/up', /"up" is a symbolic link/],
    ['mkfifo d/out', /FIFO/],
    ['head -c 2000000 /dev/zero > d/out; true', /larger than 1 MiB/],
    ['mkdir d/out; cd d/out; truncate -s 1M a; ln a b; ln a c', /total more than 2 MiB/],
    ['mkdir d/out; : > "d/out/$(printf "\\377")"', /not UTF-8/],
    ['exit 3', /exit status 3/],
  ] as const) {
    const report = await node.sh(script, { outputs: ['d/out'] });
    assert.equal(report.state, 'failed', script);
    assert.match(report.error ?? '', cause);
  }
  await assert.rejects(UntrustedEntry.open(node.bench.directory, 'blobs', 54_321), /another user/);
});

test('conflicting input names fail the run, and a missing blob counts as a fault of the node', async () => {
  await using node = await functionBench({}, { blobPath: async () => null });
  const blob = await node.store('');
  for (const [names, cause, elsewhere] of [
    [['a', 'a/b'], /two inputs use the name "a"/, undefined],
    [['task.sh'], /task's own file/, undefined],
    [['é'.repeat(200)], /255 bytes/, undefined],
    [['a'], /"a" is not available/, true],
  ] as const) {
    const report = await node.sh(':', {
      fileName: 'task.sh',
      inputs: names.map((name) => ({ name, ...blob })),
    });
    assert.match(report.error ?? '', cause);
    assert.equal(report.elsewhere, elsewhere);
  }
});

test("a run's disk limit is raised to allow for its inputs and declared outputs", async () => {
  await using node = await functionBench({ disk: { bytes: MIB, files: 100 } }, { maxFileBytes: 2 * MIB });
  const inputs = [{ name: 'in', ...(await node.store('x'.repeat(4 * MIB))) }];
  const report = await node.sh('cp in out; sleep 1000', { inputs, outputs: ['out'] });
  assert.match(report.error ?? '', /more than 7(\.0)? MiB/);
});

test('a run can be cancelled while its input is being fetched', async () => {
  const fetching = Promise.withResolvers<void>();
  await using node = await functionBench({}, { blobPath: () => new Promise(() => fetching.resolve()) });
  const runId = await node.bench.start('', { inputs: [{ name: 'in', ...(await node.store('')) }] });
  await fetching.promise;
  node.bench.worker.cancel(runId, 1);
  assert.equal((await node.bench.reported(runId)).state, 'cancelled');
  await node.bench.assertNothingLeft(runId);
});

test('collecting outputs does not count against the time limit', async () => {
  await using bench = await WorkerBench.create();
  await bench.dispatch({ timeLimitMs: 1000 });
  bench.executor.last.exit();
  await settled();
  await bench.clock.advance(2000);
  bench.executor.last.finish();
  await settled();
  assert.equal(bench.reports[0]?.state, 'succeeded');
});
