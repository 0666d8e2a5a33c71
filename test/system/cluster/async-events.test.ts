/** Failed events, replays and destinations on real daemons. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { runPage } from '../../support/documented-commands.ts';
import type { Json } from '../../support/event-sources.ts';
import { eventually } from '../../support/eventually.ts';
import { KEYS, startQueue } from '../../support/fake-sqs.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { signedHeaders } from '../../support/lambda/sign.ts';
import { NO_SERVER_SANDBOX } from '../../support/server-sandbox.ts';

const BROKEN = 'export const handler = async () => { throw new Error("not yet"); };';

test('asynchronous events on one node', async (t) => {
  await using cluster = await TestCluster.of(1, ['--allow-network', '--allow-dial', '127.0.0.1']);
  const node = cluster.first;
  using user = new FunctionUser(node);
  user.write({ 'broken.mjs': BROKEN });
  user.write({ 'keep.mjs': 'export const handler = async (event) => event;' });
  const recordAt = (name: string) =>
    eventually('the record', async () => {
      const [run] = (await node.get(`/runs?function_name=${name}&state=succeeded`)).json.runs;
      return (await node.get(`/runs/${run.run_id}/value`)).json;
    });

  await t.test("the manual's commands replay an event", ({ signal }) =>
    runPage('docs/call/async-events.md', node, signal),
  );

  await t.test(
    "the manual's commands call one function from another",
    { skip: NO_SERVER_SANDBOX },
    ({ signal }) => runPage('docs/call/function-calls.md', node, signal),
  );

  await t.test(
    "SAM's MaximumRetryAttempts: 0 gives one attempt, and then the destination gets the record",
    async () => {
      const inline = (InlineCode: string, more = {}) => ({
        Type: 'AWS::Serverless::Function',
        Properties: { Runtime: 'python3.13', Handler: 'index.handler', InlineCode, ...more },
      });
      const OnFailure = { Type: 'Lambda', Destination: { 'Fn::GetAtt': ['Alert', 'Arn'] } };
      const Resources = {
        Work: inline('def handler(event, context): 1 / 0', {
          EventInvokeConfig: { MaximumRetryAttempts: 0, DestinationConfig: { OnFailure } },
        }),
        Alert: inline('def handler(event, context): return event'),
      };
      user.write({
        'shop/template.json': JSON.stringify({ Transform: 'AWS::Serverless-2016-10-31', Resources }),
      });
      const deployed = await user.run('deploy', 'shop/template.json', '--runtime', 'python3');
      assert.deepEqual(
        [deployed.exitCode, /on_failure|EventInvokeConfig/.test(deployed.stderr)],
        [0, false],
        deployed.stderr,
      );
      const key = await user.json('token', 'create', '--aws');
      const accepted = await invokeEvent(node.rest, key, 'shop-work', '{"n": 1}');
      const record = await recordAt('shop-alert');
      assert.partialDeepStrictEqual(record, {
        requestContext: { requestId: accepted, condition: 'RetriesExhausted', approximateInvokeCount: 1 },
        requestPayload: { n: 1 },
        responsePayload: { errorType: 'ZeroDivisionError' },
      });
    },
  );

  await t.test("a dead-letter queue gets an event once the function's keys are right", async () => {
    using queue = await startQueue();
    const keys = (id: string) =>
      Object.entries({ ...KEYS, AWS_ACCESS_KEY_ID: id }).flatMap((pair) => ['--env', pair.join('=')]);
    await user.ok('deploy', 'broken.mjs', '--dead-letter-queue', queue.sqs.queue_url, ...keys('wrong'));
    const id = await user.ok('submit', 'broken', '"é"');
    await eventually('the cause', async () =>
      /1 pending, because.*credentials are wrong/s.test(await user.ok('failed-events', 'broken')),
    );
    await user.ok('update', 'broken', ...keys('right'));
    await eventually('the delivery', () => queue.messages.has('"é"'));
    assert.match(await user.ok('runs', id), /failed-events show/);
    assert.match(await user.ok('failed-events', 'discard', id.slice(0, 8)), /discarded/);
    for (const command of ['show', 'replay'])
      assert.match(await user.fails(6, 'failed-events', command, id), /replayed or discarded/);
    assert.match(await user.ok('failed-events', 'broken'), /^no failed events/);
  });

  await t.test('mistakes are refused by name', async () => {
    await user.ok('tenants', 'set', 'acme');
    assert.equal((await user.json('token', 'create', '--tenant', 'acme')).tenant, 'acme');
    assert.match(await user.fails(6, 'failed-events', 'brokn'), /no function "brokn"/);
    assert.match(await user.fails(2, 'failed-events', 'replay'), /--all/);
    assert.match(await user.fails(2, 'failed-events', 'replay', 'broken'), /no run id.*--all/);
    for (const [flag, value, cause] of [
      ['--on-failure', 'broken', /loop/],
      ['--dead-letter-queue', 'arn:aws:sns:eu-west-1:1:topic', /SQS queue/],
      ['--event-retries', '3', /0 to 2/],
      ['--event-max-age', '7h', /21600/],
    ] as const) {
      const { exitCode, stderr } = await user.run('update', 'broken', flag, value);
      assert.deepEqual([exitCode === 0, cause.test(stderr)], [false, true], stderr);
    }
    assert.match(
      (await user.run('update', 'broken', '--on-failure', 'typo')).stderr,
      /typo, which does not exist/,
    );
  });

  await t.test('a record reports that the handler ran out of memory', async () => {
    user.write({
      'hog.py': 'import time\ndef handler(event):\n  held = b"x" * (300 << 20)\n  time.sleep(20)\n',
    });
    await user.ok('deploy', 'keep.mjs', '--name', 'hog-failed');
    await user.ok('deploy', 'hog.py', '--memory', '64M', '--on-failure', 'hog-failed');
    await user.ok('submit', 'hog', '{}');
    assert.equal((await recordAt('hog-failed')).responsePayload.errorType, 'Runtime.OutOfMemory');
  });
});

async function invokeEvent(endpoint: string, key: Json, name: string, body: string): Promise<string | null> {
  const url = `/2015-03-31/functions/${name}/invocations`;
  const headers = signedHeaders(
    { id: key.aws_access_key_id, secret: key.aws_secret_access_key },
    {
      method: 'POST',
      url,
      body,
      headers: { host: new URL(endpoint).host, 'x-amz-invocation-type': 'Event' },
    },
  );
  const response = await fetch(endpoint + url, { method: 'POST', headers, body });
  assert.equal(response.status, 202, await response.text());
  return response.headers.get('x-amzn-requestid');
}
