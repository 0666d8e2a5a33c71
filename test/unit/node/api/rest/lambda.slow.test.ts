/** Invoke and function URLs over a scripted invoker. test/system/cluster/lambda.test.ts uses the real clients. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '../../../../../node/base/os/adapters.ts';
import type { RestOptions } from '../../../../../node/calls/http/options.ts';
import type { Invoker } from '../../../../../node/calls/routing/types.ts';
import { NODE_LOST } from '../../../../../protocols/schema/invocation.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { aPrincipal } from '../../../../support/builders/calls.ts';
import { requestUrl } from '../../../../support/lambda/url-request.ts';
import type { GatewayChanges } from './fake-gateways.ts';
import { aTask } from './fixtures.ts';
import { sendRaw, startRest, until } from './harness.ts';
import { sign } from './lambda-client.ts';
import { StubNode } from './stub-node.ts';

const PATH = '/2015-03-31/functions/f%3A1/invocations?Qualifier=1';
/** Signed by botocore for PATH, the body `[1]` and the secret `secret`. */
const SIGNED = {
  host: 'localhost',
  'x-amz-date': '20250131T120000Z',
  authorization:
    'AWS4-HMAC-SHA256 Credential=KEY/20250131/us-east-1/lambda/aws4_request, SignedHeaders=host;x-amz-date, Signature=b067aac6fca7f7ac874fa4e862611cb1880248ab1e87ae871874a8134316dade',
};
const CALLER = aPrincipal({ tokenId: '0123456789abcdef', who: 'ci' });
const SETTINGS = { open: { url: 'public' }, locked: { url: 'token' } } as const;

const returns = (value: Uint8Array) => succeed({ type: 'value', value, durationMs: 1 } as const);
const echo: Invoker['invoke'] = async (_task, { event }) => returns(event);

async function start(invoke = echo, time = '12:04', limits: Partial<RestOptions> = {}) {
  const resolve: Invoker['resolve'] = async (name, tenant) =>
    succeed({ ...aTask('t'), name, tenant, settings: SETTINGS[name as 'open'] ?? {} });
  const stub = new StubNode();
  Object.assign(stub.invoker, { resolve, invoke });
  stub.accessKey = async () => succeed({ principal: CALLER, secret: 'secret' });
  const clock = { ...systemClock, nowMs: () => Date.parse(`2025-01-31T${time}Z`) };
  /** Resolves once the gateway knows that a retry waits for one of its calls. */
  const retried = Promise.withResolvers<void>();
  const wrap: GatewayChanges['wrap'] = (spawn) => (receive) => {
    const gateway = spawn(receive);
    const send: typeof gateway.send = (messages, handle) => {
      gateway.send(messages, handle);
      if (messages.some(({ type }) => type === 'retried')) retried.resolve();
    };
    return { ...gateway, send };
  };
  const rest = await startRest(
    { ...limits, functionUrls: { host: '127.0.0.1', port: 0, domain: 'fn.test' } },
    stub,
    { clock, gateways: { wrap } },
  );
  return {
    ...rest,
    retried: retried.promise,
    urlOf: (name: string) => rest.server.functionUrls?.replace('*', name) ?? '',
  };
}

test('a signature covers the path, query, body, headers and time', async () => {
  await using rest = await start();
  assert.equal((await rest.call('POST', PATH, '[1]', SIGNED)).text, '[1]');
  for (const [path, body, headers, error] of [
    [PATH.replace('f%', 'g%'), '[1]', SIGNED, 'InvalidSignature'],
    [`${PATH}1`, '[1]', SIGNED, 'InvalidSignature'],
    [PATH, '[2]', SIGNED, 'InvalidSignature'],
    [PATH, '[1]', { ...SIGNED, host: 'other' }, 'InvalidSignature'],
    [PATH, '[1]', { ...SIGNED, 'fsched-tenant': 'acme' }, 'IncompleteSignature'],
    [PATH, '[1]', { ...SIGNED, 'x-amz-invocation-type': 'Event' }, 'IncompleteSignature'],
    [PATH, '[1]', { ...SIGNED, 'x-amz-date': 'now' }, 'IncompleteSignature'],
    [PATH, '[1]', {}, 'MissingAuthenticationToken'],
  ] as const)
    assert.equal(
      (await rest.call('POST', path, body, headers)).headers['x-amzn-errortype'],
      `${error}Exception`,
    );
  assert.equal((await rest.call('GET', '/tasks', undefined, SIGNED)).status, 401);
  await using later = await start(echo, '12:06');
  assert.equal((await later.call('POST', PATH, '[1]', SIGNED)).status, 403);
});

test('Invoke returns a status that SDKs retry only if the call has certainly not started', async () => {
  const refusals = ['QUEUE_FULL' as const, 'UNAVAILABLE' as const];
  await using rest = await start(async () => {
    const code = refusals.shift();
    if (code === undefined) throw new Error('a fault after the call was sent');
    return fail({ code, message: '' });
  });
  for (const status of [429, 503, 200, 409]) {
    const reply = await rest.call('POST', PATH, '[1]', { ...SIGNED, 'amz-sdk-invocation-id': 'a' });
    assert.deepEqual([reply.status, 'x-amz-function-error' in reply.headers], [status, status === 200]);
  }
});

test('an SDK retry gets the response of the call that is still running, instead of starting another call', async () => {
  const turn = Promise.withResolvers<void>();
  const ids: string[] = [];
  await using rest = await start(async (task, call) => {
    ids.push(call.requestId);
    await turn.promise;
    return echo(task, call);
  });
  const attempt = () => rest.call('POST', PATH, '[1]', { ...SIGNED, 'amz-sdk-invocation-id': 'a' });
  const first = attempt();
  await until(() => ids.length === 1);
  void rest.retried.then(turn.resolve);
  const replies = await Promise.all([attempt(), first]);
  assert.deepEqual(
    replies.map(({ headers }) => headers['x-amzn-requestid']),
    [ids[0], ids[0]],
  );
  assert.equal(ids.length, 1);
});

test('the function URL listener serves only functions that enabled a URL, and trusts no local user', async () => {
  await using rest = await start();
  rest.stub.authenticator.set('reader', succeed({ ...CALLER, scope: 'read' }));
  rest.stub.authenticator.set('acme', succeed({ ...CALLER, tenant: 'acme' }));
  for (const [name, headers, status] of [
    ['open', {}, 200],
    ['open', { host: '127.0.0.1' }, 404],
    ['other', {}, 404],
    ['locked', {}, 401],
    ['locked', { authorization: 'Bearer reader' }, 403],
    ['locked', { authorization: 'Bearer acme' }, 403],
    ['locked.acme.web', { authorization: 'Bearer acme' }, 200],
  ] as const)
    assert.equal(
      (await requestUrl(`${rest.urlOf(name)}/ui`, headers)).status,
      status,
      JSON.stringify([name, headers]),
    );
  const { port, host } = new URL(rest.urlOf('open'));
  const propfind = `PROPFIND / HTTP/1.1\r\nHost: ${host}\r\nConnection: close\r\n\r\n`;
  assert.match(await sendRaw(Number(port), propfind), /^HTTP\/1.1 405 /);
  for (const size of [5, 7]) {
    const body = Buffer.alloc(size * 1024 ** 2);
    assert.equal(
      (await requestUrl(rest.urlOf('open'), { 'transfer-encoding': 'chunked' }, body)).status,
      413,
    );
  }
});

test('a request to a function URL becomes an event in payload format 2.0', async () => {
  await using rest = await start();
  const url = `${rest.urlOf('open')}/%zz?a=1&a=2&__proto__=?`;
  const headers = {
    'content-type': 'text/plain',
    cookie: 'a=1; b=2',
    'x-two': ['1', '2'],
    authorization: 'Basic own',
  };
  const event = (await requestUrl(url, headers, 'é')).json();
  assert.partialDeepStrictEqual(event, {
    version: '2.0',
    rawPath: '/%zz',
    cookies: ['a=1', 'b=2'],
    body: 'é',
    isBase64Encoded: false,
    headers: { 'x-two': '1,2', authorization: 'Basic own', 'x-forwarded-proto': 'http' },
    requestContext: {
      domainName: 'open.fn.test',
      time: '31/Jan/2025:12:04:00 +0000',
      http: { method: 'POST' },
    },
  });
  assert.equal(JSON.stringify(event.queryStringParameters), '{"a":"1,2","__proto__":"?"}');
  const other = (
    await requestUrl(url, { ...headers, authorization: 'Bearer fsa_1' }, Buffer.of(0xe9))
  ).json();
  assert.deepEqual(
    [other.body, other.isBase64Encoded, other.headers.authorization],
    ['6Q==', true, undefined],
  );
});

test('a return value cannot break the HTTP response or affect other hosts', async () => {
  await using rest = await start(async (_task, { event }) =>
    returns(Buffer.from(JSON.parse(String(event)).body, 'base64')),
  );
  const respond = (value: object) =>
    requestUrl(rest.urlOf('open'), {}, JSON.stringify({ statusCode: 200, ...value }));
  const dropped = {
    'Transfer-Encoding': 'chunked',
    Trailer: 'a',
    'X-Accel-Redirect': '/internal',
    'Alt-Svc': 'clear',
  };
  const { headers, bytes } = await respond({
    headers: { ...dropped, 'Content-Length': 1, 'X-Count': 2, 'Content-Disposition': 'inline; filename="€"' },
    cookies: ['a=1; Domain=fn.test; Secure'],
    body: 'whole',
  });
  assert.deepEqual(
    [String(bytes), headers['x-count'], headers['set-cookie']],
    ['whole', '2', ['a=1; Secure']],
  );
  for (const name of Object.keys(dropped)) assert.equal(headers[name.toLowerCase()], undefined);
  assert.equal((await respond({ statusCode: 204, body: 'x' })).headers['content-length'], undefined);
  assert.deepEqual((await respond({ body: { a: 1 } })).json(), { a: 1 });
  for (const value of [
    { statusCode: 101 },
    { headers: { a: 'b\r\nSet-Cookie: c' } },
    { headers: { 'a b': 'c' } },
    { headers: { a: { toString: 1 } } },
    { headers: { a: 'b'.repeat(20_000) } },
    { cookies: 'a=1' },
    { cookies: ['a\n'] },
    { body: '<html>', isBase64Encoded: true },
  ]) {
    const reply = await respond(value);
    assert.deepEqual([reply.status, reply.json().code], [502, 'INVALID_RESPONSE']);
  }
});

test("after a rollback, a queued request to a function URL is authorized with the restored version's settings", async () => {
  await using rest = await start(async (task) => {
    rest.stub.invoker.resolve = async () => succeed({ ...task, settings: SETTINGS.locked });
    rest.stub.invoker.invoke = echo;
    return fail({ code: 'NOT_FOUND', message: '' });
  });
  assert.equal((await requestUrl(rest.urlOf('open'))).status, 401);
});

test("every endpoint reports a call's cache allocation in a header that the function cannot forge", async () => {
  const value = Buffer.from('{"statusCode": 200, "headers": {"fsched-cache": "forged"}}');
  const caches = [
    [
      { class: 'guaranteed', ways: 6, mask: 0x3f0, enforcement: 'enforced' },
      'class=guaranteed, ways=6, mask="3f0", enforcement=enforced',
    ],
    [
      { class: 'shared', ways: 16, mask: null, enforcement: 'unenforced' },
      'class=shared, ways=16, enforcement=unenforced',
    ],
    [
      { class: 'guaranteed', ways: 6, mask: 0x3f0, enforcement: 'enforced', sharers: 2 },
      'class=guaranteed, ways=6, mask="3f0", enforcement=enforced, sharers=2',
    ],
    [undefined, undefined],
  ] as const;
  for (const [cache, header] of caches)
    for (const result of [{ type: 'value', value, durationMs: 1 } as const, NODE_LOST]) {
      await using rest = await start(async () => succeed({ ...result, ...(cache && { cache }) }));
      const replies = [
        await rest.call('POST', '/functions/f/invoke', '{}'),
        await rest.call('POST', PATH, '[1]', SIGNED),
        await requestUrl(rest.urlOf('open')),
      ];
      assert.deepEqual(
        replies.map(({ headers }) => headers['fsched-cache']),
        [header, header, header],
      );
    }
});

test("calls beyond a function's share of the connections get 429 on every endpoint, but other calls succeed", async () => {
  const gate = Promise.withResolvers<void>();
  let waiting = 0;
  const invoke: Invoker['invoke'] = async (task, call) => {
    if (task.name !== 'other') {
      waiting += 1;
      await gate.promise;
    }
    return echo(task, call);
  };
  await using rest = await start(invoke, '12:04', { maxConnections: 32, maxUrlConnections: 16 });
  const lambda = (id: string) => rest.call('POST', PATH, '[1]', { ...SIGNED, 'amz-sdk-invocation-id': id });
  const direct = (name: string) => rest.call('POST', `/functions/${name}/invoke`, '{}');
  const held = Array.from({ length: 8 }, (_, index) => [
    lambda(String(index)),
    requestUrl(rest.urlOf('open')),
  ]).flat();
  await until(() => waiting === 16);

  const refused = [await direct('f@1'), await lambda('new'), await requestUrl(rest.urlOf('open'))];
  assert.deepEqual(
    refused.map(({ status, headers }) => [status, headers['retry-after']]),
    Array(3).fill([429, '1']),
  );
  assert.equal(refused[1]?.headers['x-amzn-errortype'], 'TooManyRequestsException');
  // A retry of a running call is not told that it did not start. It waits in the daemon's pool.
  held.push(lambda('0'));
  await rest.retried;
  assert.equal(waiting, 16);
  const metrics = (await rest.call('GET', '/metrics')).text;
  for (const [name, count] of [
    ['f@1', 2],
    ['open', 1],
  ])
    assert.ok(metrics.includes(`_count{tenant="default",function="${name}",outcome="rejected"} ${count}\n`));
  assert.equal((await direct('other')).status, 200);
  assert.equal((await rest.call('GET', '/readyz')).status, 200);

  gate.resolve();
  assert.ok((await Promise.all(held)).every(({ status }) => status === 200));
  assert.equal((await direct('f@1')).status, 200);
});

test('a function URL that needs a token also accepts an AWS signature, and names its signer', async () => {
  await using rest = await start();
  const url = rest.urlOf('locked');
  const signed = sign('GET', '/a', '', { host: new URL(url).host });
  assert.partialDeepStrictEqual((await requestUrl(`${url}/a`, signed)).json().requestContext, {
    accountId: '000000000000',
    authorizer: { iam: { accessKey: CALLER.tokenId } },
  });
  assert.equal((await requestUrl(`${url}/b`, signed)).status, 403);
});

test("a URL from Lambda's API calls the function or the alias that it belongs to", async () => {
  await using rest = await start(async ({ name }) => returns(Buffer.from(JSON.stringify({ name }))));
  rest.stub.stateStore.lambdaResources.at = (_tenant, label) => ({
    tenant: 'default',
    functionName: 'f',
    alias: label === 'f' ? null : 'live',
    tags: [],
    url: { label, authType: 'NONE', createdAtMs: 1, updatedAtMs: 1 },
    statements: [{ id: 's', action: 'lambda:InvokeFunctionUrl' }],
  });
  for (const [label, name] of [
    ['f', 'f'],
    ['f--live', 'f@live'],
  ] as const)
    assert.deepEqual((await requestUrl(rest.urlOf(label))).json(), { name });
});
