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
    assert.match(await user.fails(2, 'submit', 'echo', '--batch', 'latin'), /line 2, perhaps Windows-1252/);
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

  await t.test(
    'array items that miss the deadline time out, whether or not they have a run yet',
    async () => {
      const { json } = await node.post('/arrays', {
        function_name: 'echo',
        range: { first: 1, last: 50 },
        start_by: 0.5,
        requires: ['absent=true'],
      });
      assert.equal((await node.get(`/arrays/${json.array_id}?wait=50`)).json.counts.timed_out, 50);
      assert.equal((await node.post(`/arrays/${json.array_id}/retry-failed`, {})).status, 409);
    },
  );

  await t.test(
    'an interrupted submission prints the id of its array, which other tenants cannot access',
    async () => {
      const child = start('--array', '1-3000', ...NEVER);
      await once(child.stdout, 'data');
      child.kill('SIGINT');
      const [stderr, [exitCode]] = await Promise.all([text(child.stderr), once(child, 'exit')]);
      const { array_id: id } = await newest();
      assert.equal(exitCode, 130);
      assert.match(stderr, new RegExp(`all 3000 items were accepted.*array cancel ${id}`));
      const headers = { 'fsched-tenant': 'other' };
      for (const [method, path] of [
        ['GET', ''],
        ['GET', '/items'],
        ['GET', '/results'],
        ['POST', '/cancel'],
        ['POST', '/retry-failed'],
        ['DELETE', ''],
      ] as const)
        assert.equal((await node.request(`/arrays/${id}${path}`, { method, headers })).status, 404, path);
      assert.equal((await node.post(`/arrays/${id}/items`, { offset: 0, items: [1] }, headers)).status, 404);
      assert.equal((await node.request('/arrays', { headers })).json.total, 0);
      const [{ run_id }] = (await node.get(`/arrays/${id}/items`)).json.items;
      assert.equal(
        (await node.post('/runs/cancel', { run_ids: [run_id] }, headers)).json.runs[0].code,
        'NOT_FOUND',
      );
    },
  );

  await t.test('forcing the deletion of a function cancels its arrays', async () => {
    await user.ok('task', 'delete', 'echo', '--force');
    assert.equal((await newest()).counts.cancelled, 3000);
  });
});

test('a new master finishes an array, and retries items with their parameters and secrets', async () => {
  await using cluster = await TestCluster.of(3, ['--queue-limit', '4']);
  using user = new FunctionUser(await cluster.follower());
  const deploy = (divisor: string) => {
    const body = `key = open(os.environ["FSCHED_SECRETS_DIR"] + "/KEY").read()\n    return [key, 2**60 + event["array_index"] // ${divisor}]`;
    user.write({ key: 'open', 'divide.py': `import os\ndef handler(event, context):\n    ${body}\n` });
    return user.ok('deploy', 'divide.py');
  };
  await deploy('(event["array_index"] != 3)');
  const gate = await user.ok('submit', 'divide', ...NEVER);
  const id = await user.ok(
    'submit',
    'divide',
    '--array',
    '1-6',
    '--secret',
    'KEY=key',
    '--after',
    gate,
    '--after-any-end',
    '--detach',
  );
  const master = await cluster.master();
  user.node = cluster.nodes.find((node) => node !== master) ?? assert.fail();
  const waiting = user.run('array', 'wait', id);
  await master.kill('SIGKILL');
  await cluster.master(cluster.up);
  await user.ok('cancel', gate);
  const { exitCode, stdout } = await waiting;
  assert.deepEqual([exitCode, stdout], [1, `array ${id} failed: 5 succeeded, 1 failed\n`]);
  assert.match(await user.fails(1, 'array', 'results', id), /incomplete: 1 failed/);
  const failed = await user.json('array', 'results', id, '--state', 'failed');
  assert.deepEqual([failed.array_index, failed.exception.type], [3, 'ZeroDivisionError']);
  await deploy('1');
  assert.equal((await user.json('array', 'retry-failed', id.slice(0, 12), '--latest')).retried, 1);
  await user.ok('array', 'wait', id);
  const values = (await user.ok('array', 'results', id, '--values')).replaceAll(' ', '').split('\n');
  assert.deepEqual(
    values,
    [1n, 2n, 3n, 4n, 5n, 6n].map((index) => `["open",${2n ** 60n + index}]`),
  );
  await cluster.untilStatesAreEqual();
});
