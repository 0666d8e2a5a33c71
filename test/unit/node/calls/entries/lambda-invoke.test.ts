/** Signed requests to Invoke, InvokeWithResponseStream and GetCallerIdentity, over a scripted invoker. */

import assert from 'node:assert/strict';
import { request } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { test } from 'node:test';
import { EventStreamCodec } from '@smithy/core/event-streams';
import type { GatewayDependencies } from '../../../../../node/calls/gateway/child/gateway.ts';
import { MAX_RUN_EVENT_BYTES } from '../../../../../protocols/schema/async-event.ts';
import { NODE_LOST } from '../../../../../protocols/schema/invocation.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { aTask } from '../../api/rest/fixtures.ts';
import { other } from '../../api/rest/harness.ts';
import { outcomeOf, SIGNER, sign, startLambda } from '../../api/rest/lambda-client.ts';

const invokePath = (name = 'f') => `/2015-03-31/functions/${encodeURIComponent(name)}/invocations`;
const INVOKE = invokePath();
const STREAM = '/2021-11-15/functions/f/response-streaming-invocations';
const as = (type: string) => ({ 'x-amz-invocation-type': type });
const MARK = { role: 'r', description: '', variables: [] };

/** Invokes a function with a streamed response. Returns the response headers, and the type and body of each event. */
async function openStream(port: number, headers: Record<string, string> = {}) {
  const { promise, resolve } = Promise.withResolvers<import('node:http').IncomingMessage>();
  const options = { host: '127.0.0.1', port, method: 'POST', path: STREAM, agent: false };
  request({ ...options, headers: sign('POST', STREAM, '[1]', headers) }, resolve).end('[1]');
  const response = await promise;
  const codec = new EventStreamCodec((bytes) => Buffer.from(bytes).toString(), Buffer.from);
  const events: string[] = [];
  for (let rest = await buffer(response); rest.length > 0; rest = rest.subarray(rest.readUInt32BE())) {
    const event = codec.decode(rest.subarray(0, rest.readUInt32BE()));
    events.push(`${event.headers[':event-type']?.value} ${Buffer.from(event.body)}`);
  }
  return { headers: response.headers, events };
}

test('Invoke refuses an invalid access key with the matching AWS exception, and verifies signatures of large bodies', async () => {
  await using rest = await startLambda();
  const large = JSON.stringify('x'.repeat(300_000));
  assert.equal((await rest.send('POST', INVOKE, large)).text, large);
  const altered = await rest.call('POST', INVOKE, large.replace('x', 'y'), sign('POST', INVOKE, large));
  assert.deepEqual([outcomeOf(altered), altered.json.Type], ['403 InvalidSignature', 'User']);
  assert.ok(altered.headers['x-amzn-requestid']);
  assert.equal(outcomeOf(await rest.send('GET', '/2018-10-31/layers')), '400 UnknownOperation');
  for (const [fault, outcome, type] of [
    ['UNKNOWN_TOKEN', '403 UnrecognizedClient', 'User'],
    ['REVOKED', '403 UnrecognizedClient', 'User'],
    ['EXPIRED', '403 ExpiredToken', 'User'],
    ['UNDECIDED', '503 Service', 'Service'],
  ] as const) {
    rest.stub.accessKey = async () => fail(fault);
    const reply = await rest.send('POST', INVOKE);
    assert.deepEqual([outcomeOf(reply), reply.json.Type], [outcome, type]);
  }
  rest.stub.accessKey = async () => succeed({ principal: { ...SIGNER, scope: 'submit' }, secret: 'secret' });
  assert.equal(outcomeOf(await rest.send('GET', '/2015-03-31/functions')), '403 AccessDenied');
  assert.equal(rest.stub.invoker.calls.length, 1);
});

test('GetCallerIdentity responds in XML, and only to a POST that is signed for STS', async () => {
  await using rest = await startLambda();
  const ask = (body: string, method = 'POST', url = '/', service = 'sts') =>
    rest.call(method, url, body, sign(method, url, body, {}, service));
  const identity = await ask('Action=GetCallerIdentity');
  assert.equal(identity.headers['content-type'], 'text/xml');
  assert.match(identity.text, /<UserId>0123456789abcdef<\/UserId><Account>0{12}<\/Account>/);
  const refused = await ask('Action=AssumeRole');
  assert.deepEqual([refused.status, /<Code>(\w+)</.exec(refused.text)?.[1]], [400, 'InvalidAction']);
  assert.equal(outcomeOf(await ask('', 'POST', INVOKE)), '403 InvalidSignature');
  for (const reply of [await ask('', 'PUT'), await ask('', 'POST', '/', 'lambda')])
    assert.deepEqual([reply.status >= 400, reply.headers['x-amzn-requestid']], [true, undefined]);
});

test('Invoke reports $LATEST only for an unpublished version, or for a Lambda function called without a qualifier', async () => {
  await using rest = await startLambda();
  for (const [state, qualifier, expected] of [
    [undefined, undefined, '2'],
    [undefined, '2', '2'],
    ['published', undefined, '$LATEST'],
    ['published', '2', '2'],
    ['unpublished', undefined, '$LATEST'],
    ['unpublished', 'live', '$LATEST'],
    ['unpublished', '2', '404 ResourceNotFound'],
  ] as const) {
    const task = { ...aTask('t'), version: 2, ...(state && { lambda: { ...MARK, state } }) };
    rest.stub.invoker.resolve = async () =>
      succeed({ ...task, ...(qualifier && { selection: { qualifier, versions: [task] } }) });
    for (const path of [INVOKE, STREAM]) {
      const reply = await rest.send('POST', path);
      assert.equal(reply.headers['x-amz-executed-version'] ?? outcomeOf(reply), expected);
    }
  }
});

test('a DryRun invocation calls no function, and a call counts as a retry only if it repeats an SDK invocation id', async () => {
  await using rest = await startLambda();
  for (const path of [INVOKE, STREAM]) {
    rest.stub.invoker.calls.length = 0;
    const statuses = [(await rest.send('POST', path, '', as('DryRun'))).status];
    for (const id of [null, null, 'a', 'b', 'a'])
      statuses.push((await rest.send('POST', path, '', id ? { 'amz-sdk-invocation-id': id } : {})).status);
    assert.deepEqual([statuses, rest.stub.invoker.calls.length], [[204, 200, 200, 200, 200, 409], 4]);
  }
  assert.equal(outcomeOf(await rest.send('POST', STREAM, '', as('Event'))), '400 InvalidParameterValue');
});

test("an Event invocation becomes a run with Lambda's retry policy, even when another node forwards it", async () => {
  await using master = await startLambda();
  await using entry = await startLambda();
  entry.stub.authorityNow = other(master);
  const headers = { ...as('Event'), 'fsched-tenant': 'acme', 'amz-sdk-invocation-id': 'a' };
  for (const rest of [master, entry]) {
    const reply = await rest.send('POST', invokePath('f:live'), '[1]', headers);
    assert.deepEqual([reply.status, reply.headers['x-amzn-requestid']], [202, 'r1']);
  }
  const [first, second] = master.stub.submissions;
  assert.partialDeepStrictEqual(first, {
    tenant: 'acme',
    functionName: 'f@live',
    parameters: '[1]',
    requiresHandler: true,
    asyncEvent: { defaultRetries: 2 },
  });
  assert.ok(first?.idempotencyKey);
  assert.deepEqual([second?.idempotencyKey, entry.stub.submissions], [first.idempotencyKey, []]);

  const submit = async (name: string, bytes: number) =>
    outcomeOf(await master.send('POST', invokePath(name), '1'.repeat(bytes), as('Event')));
  assert.equal(await submit('f', MAX_RUN_EVENT_BYTES), '202');
  assert.equal(await submit('f', MAX_RUN_EVENT_BYTES + 1), '413 RequestTooLarge');
  const lambda = { ...MARK, state: 'unpublished' } as const;
  master.stub.apply({ type: 'task-create', task: { ...aTask('t'), name: 'draft', version: 1, lambda } });
  assert.deepEqual([await submit('draft', 1), await submit('draft:1', 1)], ['202', '404 ResourceNotFound']);
});

test('a response stream has one event for each chunk, and ends with the outcome of the call', async () => {
  await using rest = await startLambda();
  const { invoker } = rest.stub;
  const plain = await openStream(rest.port);
  assert.deepEqual(plain.events, ['PayloadChunk [1]', 'InvokeComplete {}']);
  assert.partialDeepStrictEqual(plain.headers, {
    'content-type': 'application/vnd.amazon.eventstream',
    'x-amzn-requestid': invoker.calls[0]?.requestId,
  });
  assert.match((await openStream(rest.port, { 'x-amz-log-type': 'Tail' })).events[1] ?? '', /"LogResult"/);
  const returned = { type: 'value', value: Buffer.from('null'), durationMs: 1 } as const;
  for (const [ends, result, errorCode] of [
    [true, returned, undefined],
    [false, returned, 'Runtime.TruncatedResponse'],
    [false, NODE_LOST, 'Runtime.ExitError'],
  ] as const) {
    invoker.invoke = async (_task, { stream = assert.fail() }) => {
      stream.begin({ status: 200, headers: [] });
      for (const chunk of ['a', 'b']) stream.write(Buffer.from(chunk));
      if (ends) stream.end();
      return succeed(result);
    };
    const { events } = await openStream(rest.port);
    const { ErrorCode } = JSON.parse(events.pop()?.replace('InvokeComplete', '') ?? '');
    assert.deepEqual([events, ErrorCode], [['PayloadChunk a', 'PayloadChunk b'], errorCode]);
  }
  const refusals = ['NOT_FOUND' as const, 'QUEUE_FULL' as const];
  invoker.invoke = async () => fail({ code: refusals.shift() ?? assert.fail(), message: '' });
  assert.equal(outcomeOf(await rest.send('POST', STREAM)), '429 TooManyRequests');
});

test('a call that follows a deploy reports the version that executed it', async () => {
  const dispatcher: GatewayDependencies['dispatcher'] = {
    invoke(task, call, _, onFollow) {
      onFollow?.({ ...task, version: 9 });
      return rest.stub.invoker.invoke(task, call, () => false);
    },
    reject: () => assert.fail(),
  };
  await using rest = await startLambda(undefined, false, { overrides: { dispatcher } });
  for (const path of [INVOKE, STREAM])
    assert.equal((await rest.send('POST', path)).headers['x-amz-executed-version'], '9');
  rest.stub.invoker.invoke = () => Promise.reject(new Error('the outcome is unknown'));
  assert.equal((await rest.send('POST', INVOKE)).headers['x-amz-executed-version'], '9');
});
