/** Failed events, replays and destinations on real daemons. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MAX_RUN_EVENT_BYTES } from '../../../protocols/schema/async-event.ts';
import { TestCluster } from '../../support/daemon-process.ts';
import { runPage } from '../../support/documented-commands.ts';
import { type Json, SourceSite } from '../../support/event-sources.ts';
import { eventually } from '../../support/eventually.ts';
import { KEYS, startQueue } from '../../support/fake-sqs.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { signedHeaders } from '../../support/lambda/sign.ts';
import { NO_SERVER_SANDBOX } from '../../support/server-sandbox.ts';

const BROKEN = 'export const handler = async () => { throw new Error("not yet"); };';
const ASYNC = { prefer: 'respond-async' };

test('asynchronous events on one node', async (t) => {
  await using cluster = await TestCluster.of(1, ['--allow-network']);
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

  await t.test('an event is read with the right to read its result, and only within its tenant', async () => {
    for (const tenant of ['acme', 'other']) await user.ok('tenants', 'set', tenant);
    await user.ok('deploy', 'broken.mjs', '--tenant', 'acme', '--on-failure', 'later');
    const id = await user.ok('submit', 'broken', '"private"', '--tenant', 'acme');
    await user.fails(1, 'watch', id);
    const outcomes = async (tenant: string, scope: string) => {
      const token = await user.ok('token', 'create', '--of', tenant, '--scope', scope);
      const headers = { authorization: `Bearer ${token}` };
      const replay = await node.post('/failed-events/replay', { run_ids: [id] }, headers);
      const { total, destinations } = (await node.request('/failed-events', { headers })).json;
      return [
        total,
        destinations.length,
        (await node.request(`/failed-events/${id}`, { headers })).status,
        replay.json.refused?.[0]?.code ?? replay.status,
      ];
    };
    assert.deepEqual(await outcomes('acme', 'read'), [1, 1, 200, 403]);
    assert.deepEqual(await outcomes('other', 'submit'), [0, 0, 404, 'NOT_FOUND']);
    assert.match((await user.run('token', 'create', '--tenant', 'acme')).stderr, /valid for all tenants/);
    assert.match(await user.ok('runs', id), /failed-events show/);
    assert.match(await user.ok('failed-events', 'discard', id.slice(0, 8)), /discarded/);
    assert.match(await user.fails(6, 'failed-events', 'show', id), /replayed or discarded/);
    assert.match(await user.fails(6, 'failed-events', 'replay', id), /replayed or discarded/);
  });

  await t.test('mistakes are refused by name', async () => {
    await user.ok('deploy', 'broken.mjs');
    assert.match(await user.fails(6, 'failed-events', 'brokn'), /no function "brokn"/);
    assert.match(await user.fails(2, 'failed-events', 'replay'), /--all/);
    assert.match(await user.fails(2, 'failed-events', 'replay', 'broken'), /no run id.*--all/);
    for (const body of [{}, { run_ids: ['a'], function_name: 'broken' }, { function_name: 'broken@1' }])
      assert.equal((await node.post('/failed-events/replay', body)).status, 400);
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

  await t.test("an event that awaits a retry outlasts its alias's old version", async () => {
    const settings = ['--name', 'moved', '--event-retries', '1', '--on-failure', 'keep'];
    await user.ok('deploy', 'keep.mjs');
    await user.ok('deploy', 'broken.mjs', ...settings);
    await user.ok('alias', 'set', 'moved@live', '1');
    const id = await user.ok('submit', 'moved@live', '{"n": 7}');
    await eventually('the back-off', async () => /retried in/.test(await user.ok('runs', id)));
    await user.ok('deploy', 'keep.mjs', ...settings);
    await user.ok('alias', 'set', 'moved@live', '2');
    await user.ok('task', 'delete', 'moved@1', '--force');
    assert.partialDeepStrictEqual(await recordAt('keep'), {
      requestContext: { requestId: id },
      responseContext: { executedVersion: '1' },
    });
    await user.ok('failed-events', 'replay', id);
    assert.deepEqual(await recordAt('moved'), { n: 7 });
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

  await t.test('an event that waits longer than its maximum age fails', async () => {
    await user.ok('deploy', 'broken.mjs', '--name', 'old', '--event-retries', '2', '--event-max-age', '5s');
    await node.post('/functions/old/invoke', {}, ASYNC);
    const failed = await eventually(
      'its failure',
      async () => (await user.json('failed-events', 'old')).failed_events[0],
    );
    assert.match(failed.error, /deadline/);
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

test('failed events and their deliveries survive the loss of the master, and each is replayed once', async () => {
  using queue = await startQueue();
  await using site = await new SourceSite().start(3, ['--allow-dial', '127.0.0.1', '--runs-in-memory', '20']);
  const { cluster, user } = site;
  const keys = (id: string) =>
    Object.entries({ ...KEYS, AWS_ACCESS_KEY_ID: id }).flatMap((pair) => ['--env', pair.join('=')]);
  const destinations = ['--dead-letter-queue', queue.sqs.queue_url, '--on-failure', 'relay'];
  user.write({ 'broken.mjs': BROKEN });
  await user.ok('deploy', 'broken.mjs', '--name', 'work', ...destinations, ...keys('wrong'));
  const records: number[] = [];
  const replayed: string[] = [];
  site.handle = (event) =>
    void (event.requestContext ? records.push(event.requestPayload.n) : replayed.push(JSON.stringify(event)));
  const events = Array.from({ length: 100 }, (_, n) => JSON.stringify({ n, text: n % 25 ? 'é' : '' }));
  const large = events.map((text) =>
    text.replace('""', `"${'x'.repeat(MAX_RUN_EVENT_BYTES - text.length)}"`),
  );
  const key = await user.json('token', 'create', '--aws');
  await user.ok('update', 'work', '--event-retries', '0');
  const master = await cluster.master();
  const follower = await cluster.follower();
  user.node = follower;
  for (const event of large) await invokeEvent(follower.rest, key, 'work', event);
  await eventually('a warning about the queue', async () => {
    assert.match(await user.ok('failed-events', 'work'), /100 pending, because.*credentials are wrong/s);
    assert.match(JSON.stringify((await master.get('/cluster')).json), /deliveries to 1 destination fail/);
    return true;
  });
  await master.kill('SIGKILL');
  await eventually('an update', () => user.ok('update', 'work', ...keys('right')));
  await eventually('every delivery', () => queue.messages.size === 100 && records.length >= 100);
  assert.deepEqual([...queue.messages].sort(), large.toSorted());
  assert.equal((await user.json('runs', '--function', 'relay')).total, 100);
  assert.match(
    await (await (await cluster.master(cluster.up)).fetch('/metrics')).text(),
    /fsched_failed_events\{tenant="default",function="work"\} 100/,
  );

  await master.start();
  await site.deploy('work');
  const { failed_events: listed } = await user.json('failed-events', 'work', '--limit', '100');
  assert.equal(await user.ok('failed-events', 'show', listed.at(-1).run_id), large[0]);
  await Promise.all([1, 2].map(() => user.ok('failed-events', 'replay', '--all', 'work')));
  await eventually('every replay', () => replayed.length >= 100);
  assert.deepEqual(replayed.sort(), large.toSorted());
  assert.equal((await follower.get('/runs?function_name=work')).json.total, 200);
  assert.equal(await user.ok('failed-events'), 'no failed events');
  await cluster.untilStatesAreEqual();
});
