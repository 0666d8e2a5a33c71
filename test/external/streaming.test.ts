/** Streams with AWS's own code at either end: boto3 as the client, and the runtime client for Go in the function. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { test } from 'node:test';
import { TestCluster } from '../support/daemon-process.ts';
import { FunctionUser } from '../support/function-user.ts';
import { Boto3, buildBootstrap, installClients, type Key } from '../support/lambda/clients.ts';
import { countBytes, getUrl, readAll, urlAt } from '../support/streaming/client.ts';
import { STREAMING_HANDLER } from '../support/streaming/programs.ts';

const needsGo = { skip: spawnSync('go', ['version']).status !== 0 && 'needs Go' };

test("response streaming works with AWS's clients", async (t) => {
  await installClients();
  await using cluster = await TestCluster.of(2, ['--function-urls', '127.0.0.1:0']);
  using user = new FunctionUser(cluster.first);
  using boto3 = new Boto3();
  const created = await user.ok('token', 'create', '--aws', '--scope', 'operate');
  const [, id = '', secret = ''] = /KEY_ID=(\w+)\nAWS_SECRET_ACCESS_KEY=(\w+)/.exec(created) ?? [];
  const key: Key = [id, secret];
  user.write({ 'feed/index.js': STREAMING_HANDLER, 'plain.py': 'def handler(event, context): return event' });
  await user.ok('deploy', 'feed', '--handler', 'index.js:handler', '--max-instances', '1');
  await user.ok('deploy', 'plain.py');

  for (const node of cluster.nodes) {
    const call = (operation: string, FunctionName: string, path: string, more = {}) =>
      boto3.call(node.rest, key, operation, { FunctionName, Payload: JSON.stringify({ path }), ...more });
    const stream = async (name: string, path: string, more = {}) => {
      const response = await call('invoke_with_response_stream', name, path, more);
      const events = response.EventStream ?? assert.fail(JSON.stringify(response));
      const { InvokeComplete: completion } = events.pop();
      const chunks: { PayloadChunk: { Payload: string } }[] = events;
      return { body: chunks.map(({ PayloadChunk }) => PayloadChunk.Payload).join(''), completion };
    };

    await t.test(
      `${node.name}: InvokeWithResponseStream streams the body and reports errors at its end`,
      async () => {
        assert.deepEqual(await stream('feed', '/binary'), { body: '\xff\0\x01', completion: {} });
        assert.deepEqual(await stream('plain', '/'), { body: '{"path":"/"}', completion: {} });
        const { body, completion } = await stream('feed', '/throw', { LogType: 'Tail' });
        assert.match(body, /^\{"statusCode":201.*\0{8}first$/);
        assert.deepEqual(
          [completion.ErrorCode, JSON.parse(completion.ErrorDetails).errorMessage],
          ['RangeError', 'midway'],
        );
        assert.match(atob(completion.LogResult), /^START RequestId/);
        assert.equal(
          (await call('invoke_with_response_stream', 'none', '/')).Error.Code,
          'ResourceNotFoundException',
        );
      },
    );

    await t.test(`${node.name}: Invoke buffers a streamed response, up to the size limit`, async () => {
      assert.deepEqual(Object.keys((await call('invoke', 'feed', '/json')).Payload), ['n']);
      assert.equal((await call('invoke', 'feed', '/throw')).Payload.errorType, 'RangeError');
      assert.equal(
        (await call('invoke', 'feed', '/bytes/100')).Payload.errorType,
        'Function.ResponseSizeTooLarge',
      );
    });
  }

  await t.test('a URL configuration keeps its InvokeMode', async () => {
    const manage = (operation: string, more: object) =>
      boto3.call(cluster.first.rest, key, operation, { FunctionName: 'feed', ...more });
    await manage('create_function_url_config', { AuthType: 'NONE', InvokeMode: 'RESPONSE_STREAM' });
    assert.equal(
      (await manage('update_function_url_config', { AuthType: 'AWS_IAM' })).InvokeMode,
      'RESPONSE_STREAM',
    );
  });

  await t.test('a custom runtime streams via the Runtime API', needsGo, async () => {
    await buildBootstrap(
      join(user.directory, 'go'),
      join(import.meta.dirname, '../support/streaming/main.go'),
    );
    await user.ok('deploy', 'go', '--url', 'public', '--max-instances', '1');
    for (const node of cluster.nodes) {
      const url = urlAt(node, 'go');
      assert.equal(await countBytes(await getUrl(`${url}/bytes`)), 5 + 8 * 1024 ** 2);
      assert.deepEqual(await readAll(await getUrl(`${url}/throw`)), { text: 'first', isComplete: false });
      const endless = await getUrl(`${url}/forever`);
      await once(endless, 'data');
      endless.destroy();
      const next = await getUrl(url);
      assert.deepEqual([next.statusCode, await readAll(next)], [201, { text: 'first', isComplete: true }]);
    }
  });
});
