/**
 * Tests waiting and streaming through nginx and a forwarding node. nginx keeps its default timeout of 60 s, and the
 * node's own limit on waiting is short.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { FakeNode } from '../../support/fake-node.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { startNginx, WITHOUT_NGINX } from '../../support/nginx.ts';

const SLOW = `import time
def handler(event):
    print("x" * 2000, flush=True)
    time.sleep(event.get("seconds", 2))
    return "done"
`;

test('the CLI and the API work behind nginx', { skip: WITHOUT_NGINX }, async (t) => {
  await using cluster = await TestCluster.of(2, ['--proxy-timeout', '1s', '--output-limit-bytes', '1024']);
  const node = await cluster.follower();
  await using nginx = await startNginx(node.rest);
  node.rest = nginx.url;
  using user = new FunctionUser(node);
  user.write({ 'slow.py': SLOW, large: Buffer.alloc(8 * 1024 ** 2) });
  const { task_id } = await user.json('deploy', 'slow.py');

  await t.test(
    'every command that shows output waits for the output, and reports its truncation once',
    async () => {
      const id = await user.ok('submit', 'slow', '{}');
      const commands = [
        'submit slow {} --wait 2h',
        'invoke --durable slow {}',
        'run slow 1 --unmeasured',
        `watch ${id}`,
        `logs ${id}`,
      ];
      const ended = await Promise.all(commands.map((command) => user.run(...command.split(' '))));
      for (const { stdout } of ended.slice(0, -1)) assert.match(stdout, /^"done"$/m);
      ended.push(await user.run('logs', id, '--no-follow'));
      for (const { exitCode, stdout, stderr } of ended) {
        assert.equal(exitCode, 0, stderr);
        assert.equal((stdout + stderr).match(/x{9,}/g)?.join('').length, 1024);
        assert.equal(stderr.match(/standard output was truncated/g)?.length, 1, stderr);
      }
      assert.equal((await node.fetch(`/runs/${id}/output`)).headers.get('fsched-truncated'), 'true');
    },
  );

  await t.test(
    'a slow request is redirected with its run id, and the redirect resumes the same run',
    async () => {
      const event = { seconds: 600 };
      for (const [path, body] of [
        ['/functions/slow/invoke?durable=true', event],
        ['/controller/task/run', { task_id, parameters: event, unmeasured: true }],
      ] as const) {
        const post = (query: string | null) =>
          node.request(query ? path.split('?')[0] + query : path, {
            method: 'POST',
            body: Buffer.from(JSON.stringify(body)),
            redirect: 'manual',
          });
        const first = await post('');
        const second = await post(first.headers.get('location'));
        assert.deepEqual([first.status, second.status, second.json.run_id], [307, 307, first.json.run_id]);
        await node.request(`/runs/${first.json.run_id}`, { method: 'DELETE' });
        assert.match(JSON.stringify((await post(second.headers.get('location'))).json), /cancelled/);
      }
    },
  );

  await t.test(
    'a long wait ends with the run id, and an idle output stream sends heartbeats that nginx does not buffer',
    async () => {
      const { status, json } = await node.post('/submit?wait=3600', {
        function_name: 'slow',
        parameters: { seconds: 600 },
      });
      assert.equal(status, 202);
      const { body } = await node.fetch(`${json.status_url}/output?follow=true&stream=stderr`, {
        headers: { accept: 'application/x-ndjson' },
      });
      const reader = body?.pipeThrough(new TextDecoderStream()).getReader();
      assert.match((await reader?.read())?.value ?? '', /^\{"type":"heartbeat"\}\n/);
      await reader?.cancel();
      await node.request(json.status_url, { method: 'DELETE' });
    },
  );

  await t.test('a benchmark that spans several HTTP requests runs only once', async () => {
    await user.ok(
      'benchmark',
      'slow',
      '1',
      '--event',
      '{"seconds":0.5}',
      '--profiler',
      'wallclock',
      '--executions',
      '2',
    );
    const runs: { purpose: string; state: string; measure: { trials: number } }[] = (await node.get('/runs'))
      .json.runs;
    assert.deepEqual(
      runs.filter((run) => run.purpose === 'benchmark').map((run) => [run.state, run.measure.trials]),
      [['succeeded', 2]],
    );
  });

  await t.test('when nginx returns an error page, the CLI names the cause and the remedy', async () => {
    assert.match(await user.fails(5, 'files', 'upload', 'large'), /HTTP 413: .* client_max_body_size/);
    await using silent = await FakeNode.start({ 'POST /submit': 'silence' });
    await using impatient = await startNginx(silent.url, 'proxy_read_timeout 200ms;');
    assert.match(
      await user.fails(3, 'submit', 'slow', '--api', impatient.url),
      /HTTP 504: .*--idempotency-key \S{36}/s,
    );
    await node.kill('SIGKILL');
    assert.match(await user.fails(3, 'status'), /HTTP 502: the proxy .* cannot reach the node/);
  });
});
