import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { arrayResults, createFschedClient, waitForArray } from '../../../client/index.ts';
import { BUNDLE, TestCluster } from '../../support/daemon-process.ts';
import { FunctionUser } from '../../support/function-user.ts';

const NEVER = ['--requires', 'absent=true'];

test('one node validates, runs and cancels arrays', async (t) => {
  await using cluster = await TestCluster.of(1, ['--queue-limit', '20']);
  const node = cluster.first;
  using user = new FunctionUser(node);
  user.write({ 'echo.sh': 'echo "$1"\n' });
  await user.ok('task', 'upload', 'echo.sh');
  const newest = async () => (await node.get('/arrays')).json.arrays[0];
  const start = (...args: string[]) =>
    spawn(process.execPath, [BUNDLE, 'submit', 'echo', ...args], { env: node.environment });

  await t.test('submit --batch reports a bad item by its line number, and submits nothing', async () => {
    user.write({
      bad: `\n${'{}\n'.repeat(5001)}{"input_size":"1,000"}\n{}\n`,
      latin: Buffer.from('{}\n"Müller"', 'latin1'),
    });
    assert.match(
      await user.fails(1, 'submit', 'echo', '--batch', 'bad'),
      /line 5003: .*input_size.*nothing was submitted/,
    );
    assert.match(await user.fails(2, 'submit', 'echo', '--batch', 'latin'), /not UTF-8 text \(line 2\)/);
    assert.deepEqual([(await node.get('/runs')).json.total, await newest()], [0, undefined]);
  });

  await t.test(
    'a batch larger than the queue runs once per idempotency key, and its results keep their order',
    async () => {
      const sizes = Array.from({ length: 40 }, (_, index) => `${1000 + index}\n`);
      user.write({ sizes: Buffer.from(`\uFEFF${sizes.join('')}`, 'utf16le') });
      const submit = ['submit', 'echo', '--idempotency-key', 'once'];
      const ids = (await user.ok(...submit, '--batch', 'sizes')).split('\n');
      const { array_id: id, run_ids: again } = await user.json(...submit, '--batch', 'sizes');
      assert.deepEqual(again, ids);
      assert.match(await user.fails(5, ...submit, '--array', '1-2'), /different request/);
      const client = createFschedClient({ url: node.environment.FSCHED_API ?? '', token: node.apiToken });
      assert.equal((await waitForArray(client, id)).state, 'succeeded');
      const results = [];
      for await (const { run_id, stdout } of arrayResults(client, id)) results.push([run_id, stdout]);
      assert.deepEqual(
        results,
        sizes.map((size, index) => [ids[index], size]),
      );
      const { json: page } = await node.get(`/arrays/${id}/results?offset=3&limit=2`);
      assert.deepEqual([page.results.length, page.results[0].stdout, page.next], [2, '1003\n', 5]);
    },
  );

  await t.test(
    "a huge array is fully submitted although the CLI's output is closed, and blocks no other submission",
    async () => {
      const child = start('--array', '1-100000', ...NEVER);
      child.stdout.destroy();
      assert.equal((await once(child, 'exit'))[0], 0);
      const { array_id: id, counts } = await newest();
      assert.equal(counts.pending + counts.queued, 100_000);
      await user.fails(7, 'array', 'wait', id, '--timeout', '50ms');
      const other = await user.ok('submit', 'echo', ...NEVER);
      const { exitCode, stdout, stderr } = await user.run('cancel', 'f'.repeat(32), other, id);
      assert.deepEqual(
        [exitCode, stdout],
        [6, `run ${other} is cancelled\narray ${id} cancelled: 100000 cancelled\n`],
      );
      assert.match(stderr, /1 of 3 were not cancelled/);
      assert.equal((await node.get('/runs?state=queued')).json.total, 0);
    },
  );

  await t.test('an interrupted submission prints the id of its array', async () => {
    const child = start('--array', '1-3000', ...NEVER);
    await once(child.stdout, 'data');
    child.kill('SIGINT');
    const [stderr, [exitCode]] = await Promise.all([text(child.stderr), once(child, 'exit')]);
    const { array_id: id } = await newest();
    assert.equal(exitCode, 130);
    assert.match(stderr, new RegExp(`all 3000 items were accepted.*array cancel ${id}`));
  });

  await t.test('failed items are reported and retried, and a run can wait for a spread array', async () => {
    const deploy = (divisor: string) => {
      user.write({ 'divide.py': `def handler(event): return 2**60 + event["array_index"] // ${divisor}` });
      return user.ok('deploy', 'divide.py');
    };
    await user.ok('task', 'delete', 'echo', '--force');
    await deploy('(event["array_index"] != 2)');
    const printed = await user.ok('submit', 'divide', '--array', '1-2', '--spread');
    const { array_id: id } = await newest();
    assert.equal((await node.get(`/runs/${printed.split('\n')[0]}`)).json.spread, true);
    const waited = await user.run('array', 'wait', id);
    assert.partialDeepStrictEqual(waited, {
      exitCode: 1,
      stdout: `array ${id} failed: 1 succeeded, 1 failed\n`,
    });
    await user.ok(
      'submit',
      'divide',
      '{"array_index": 1}',
      '--after',
      printed,
      '--after-any-end',
      '--wait',
      '5m',
    );
    assert.match(await user.fails(1, 'array', 'results', id), /incomplete: 1 failed/);
    const failed = await user.json('array', 'results', id, '--state', 'failed');
    assert.partialDeepStrictEqual(failed, { array_index: 2, exception: { type: 'ZeroDivisionError' } });
    await deploy('1');
    assert.equal((await user.json('array', 'retry-failed', id.slice(0, 12), '--latest')).retried, 1);
    await user.ok('array', 'wait', id);
    assert.equal(await user.ok('array', 'results', id, '--values'), `${2n ** 60n + 1n}\n${2n ** 60n + 2n}`);
  });
});
