/** Authorizer functions on the function URL listener, over a scripted invoker. */
import assert from 'node:assert/strict';
import type { OutgoingHttpHeaders } from 'node:http';
import { test } from 'node:test';
import type { RestOptions } from '../../../../../node/calls/http/options.ts';
import type { Invoker } from '../../../../../node/calls/routing/types.ts';
import type { Authorizer } from '../../../../../protocols/schema/authorizer.ts';
import type { ExecutedCall } from '../../../../../protocols/schema/invocation.ts';
import { type Answer, fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { aPrincipal } from '../../../../support/builders/calls.ts';
import { aRoute, aRouteSet } from '../../../../support/builders/routes.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { requestUrl } from '../../../../support/lambda/url-request.ts';
import { aTask } from '../../api/rest/fixtures.ts';
import { startRest } from '../../api/rest/harness.ts';
import { StubNode } from '../../api/rest/stub-node.ts';

const API = 'arn:aws:execute-api:local:000000000000:shop';
const TOKEN = `fsa_${'1'.repeat(64)}`;
const ALICE = { authorization: 'alice' };
const BY_HEADER = { identitySources: ['$request.header.Authorization'] };

const returned = (value: unknown): Answer<ExecutedCall> =>
  succeed({ type: 'value', value: Buffer.from(JSON.stringify(value)), durationMs: 1 });
const thrown = (message: string, failure: 'exception' | 'init' = 'exception'): Answer<ExecutedCall> =>
  succeed({ type: 'error', failure, error: { type: 'Error', message, stack: '' }, durationMs: 1 });
const statement = (Effect: string, Resource: unknown) => ({ Effect, Action: 'execute-api:Invoke', Resource });
const policy = (Statement: unknown, context?: unknown) =>
  returned({ principalId: 7, policyDocument: { Statement }, context });
const ALLOW = statement('Allow', '*');

/** The host `shop` has the routes /1/… and /2/… in the two formats, whose function returns its event. */
async function start(settings: Partial<Authorizer>, options: Partial<RestOptions> = {}) {
  const guarded = { access: 'token', authorizer: 'a' } as const;
  const set = {
    routes: [aRoute('ANY /1/{rest+}', { ...guarded, payload: '1.0' }), aRoute('ANY /2/{rest+}', guarded)],
    authorizers: [{ name: 'a', type: 'token', functionName: 'check', ...settings } as const],
    stage: 'Prod',
    stageVariables: { v: 'x' },
    updatedAtMs: 0,
  };
  const events: Record<string, unknown>[] = [];
  const state = { version: 'v1' as string | null, served: 0, decide: (_arn: unknown) => policy([ALLOW]) };
  const resolve: Invoker['resolve'] = async (name, tenant) =>
    name === 'f' || (name === 'check' && state.version !== null)
      ? succeed({
          ...aTask(`${state.version}`),
          name,
          tenant,
          environment: [
            { name: 'AWS_REGION', value: 'eu-west-1' },
            { name: 'OTHER', value: 'us-east-1' },
          ],
        })
      : fail({ code: 'NOT_FOUND', message: '' });
  const invoke: Invoker['invoke'] = async ({ name }, call) => {
    const event = JSON.parse(String(call.event));
    if (name === 'check') {
      events.push(event);
      return state.decide(event.methodArn);
    }
    state.served++;
    return returned({ statusCode: 200, body: String(call.event) });
  };
  const stub = new StubNode();
  const clock = new FakeClock();
  Object.assign(stub.invoker, { resolve, invoke });
  stub.stateStore.routeSets.named = ({ name, tenant }) =>
    name === 'shop' ? aRouteSet({ ...set, tenant }) : undefined;
  const functionUrls = { host: '127.0.0.1', port: 0, domain: 'fn.test' };
  // A leap of the clock must not close the connection that the next request takes.
  const keepAliveGraceMs = Number.POSITIVE_INFINITY;
  const rest = await startRest({ functionUrls, keepAliveGraceMs, ...options }, stub, { clock });
  const ask = (path: string, headers: OutgoingHttpHeaders = ALICE, host = 'shop', body?: string) =>
    requestUrl(`${rest.server.functionUrls?.replace('*', host)}${path}`, headers, body);
  const statusOf = async (...request: Parameters<typeof ask>) => (await ask(...request)).status;
  return { ...rest, ask, statusOf, events, state, set, clock };
}

test("a token authorizer gets one header, and the handler its context in the route's format", async () => {
  await using rest = await start({ pattern: '[a-z]+' });
  const context = { n: 1, ok: true, list: [1], principalId: 'root' };
  rest.state.decide = () => policy({ ...ALLOW, Sid: 's', NotResource: null, Condition: null }, context);
  assert.deepEqual((await rest.ask('/1/a')).json().requestContext.authorizer, {
    n: '1',
    ok: 'true',
    list: '[1]',
    principalId: '7',
    integrationLatency: 0,
  });
  const { requestContext, headers } = (
    await rest.ask('/2/a', { ...ALICE, x_fsched_authorizer: '{}' })
  ).json();
  assert.deepEqual(requestContext.authorizer, { lambda: context });
  assert.deepEqual([headers.authorization, headers.x_fsched_authorizer], ['alice', undefined]);
  assert.deepEqual(rest.events[0], {
    type: 'TOKEN',
    authorizationToken: 'alice',
    methodArn: `${API}/Prod/GET/1/a`,
  });
  for (const headers of [
    {},
    { authorization: '' },
    { authorization: 'alice1' },
    { Authorization: ['a', 'b'] },
  ])
    assert.equal(await rest.statusOf('/1/a', headers), 401);
  assert.equal(rest.events.length, 2);
});

test('a request authorizer gets the request without its body, and needs every identity source', async () => {
  const identitySources = [
    '$request.header.Key',
    '$request.querystring.q',
    '$stageVariables.v',
    '$context.routeKey',
  ];
  await using http = await start({ type: 'request', identitySources, simpleResponses: true });
  http.state.decide = () => returned({ isAuthorized: true });
  const event = (await http.ask('/2/a?q=1', { key: 'k', cookie: 'c=1' }, 'shop', 'text')).json();
  assert.deepEqual([event.body, event.requestContext.authorizer], [btoa('text'), { lambda: null }]);
  assert.partialDeepStrictEqual(http.events, [
    {
      version: '2.0',
      type: 'REQUEST',
      routeArn: `${API}/$default/POST/2/a`,
      cookies: ['c=1'],
      identitySource: ['k', '1', 'x', 'ANY /2/{rest+}'],
      pathParameters: { rest: 'a' },
    },
  ]);
  assert.ok(!('body' in (http.events[0] ?? {})));
  for (const path of ['/2/a', '/2/a?Q=1', '/2/a?q=1&q=2'])
    assert.equal(await http.statusOf(path, { key: 'k' }), 401);
  for (const [value, status] of [
    [{ isAuthorized: false }, 403],
    [{ isAuthorized: 'true' }, 500],
    [{ policyDocument: { Statement: [ALLOW] } }, 500],
  ] as const) {
    http.state.decide = () => returned(value);
    assert.equal(await http.statusOf('/2/a?q=1', { key: 'k' }), status);
  }
  for (const ttlSeconds of [0, 1]) {
    await using rest = await start({ type: 'request', payload: '1.0', ...BY_HEADER, ttlSeconds });
    assert.deepEqual(
      [await rest.statusOf('/1/a'), await rest.statusOf('/1/a', {})],
      [200, ttlSeconds ? 401 : 200],
    );
    assert.partialDeepStrictEqual(rest.events[0], {
      type: 'REQUEST',
      methodArn: `${API}/Prod/GET/1/a`,
      identitySource: 'alice',
      queryStringParameters: {},
    });
  }
});

test('every failure of the function denies the request, and none is cached', async () => {
  await using rest = await start({ ttlSeconds: 60 });
  for (const [answer, status] of [
    [thrown('Unauthorized'), 401],
    [returned({ errorMessage: 'Unauthorized' }), 401],
    [thrown('Unauthorized', 'init'), 500],
    [thrown('secret'), 500],
    [returned(null), 500],
    [succeed({ type: 'value', value: Buffer.from('secret'), durationMs: 1 } as const), 500],
    [returned({ isAuthorized: true }), 500],
    [policy([ALLOW, statement('Maybe', 'secret')]), 500],
    [policy([ALLOW, { Effect: 'Deny', Action: '*' }]), 500],
    [policy([ALLOW], 'secret'), 500],
    [policy([ALLOW], { large: 'x'.repeat(65_536) }), 500],
    [fail({ code: 'NOT_FOUND', message: '' } as const), 500],
    [fail({ code: 'UNAVAILABLE', message: '' } as const), 503],
  ] as const) {
    rest.state.decide = () => answer;
    const response = await rest.ask('/1/a');
    assert.equal(response.status, status, String(response.bytes));
    assert.doesNotMatch(String(response.bytes), /secret/);
  }
  rest.state.version = null;
  assert.deepEqual([await rest.statusOf('/1/a'), rest.state.served], [500, 0]);
});

test('a result is cached per identity and tenant, until it expires or the routes or the function change', async () => {
  await using rest = await start({ ttlSeconds: 60 });
  const calls = async (...request: Parameters<typeof rest.ask>) => {
    assert.equal(await rest.statusOf(...request), 200);
    return rest.events.splice(0).length;
  };
  assert.deepEqual([await calls('/1/a'), await calls('/2/b')], [1, 0]);
  assert.deepEqual(
    [await calls('/1/a', { authorization: 'bob' }), await calls('/1/a', ALICE, 'shop.acme')],
    [1, 1],
  );
  rest.clock.advance(59_999);
  assert.equal(await calls('/1/a'), 0);
  rest.clock.advance(1);
  assert.equal(await calls('/1/a'), 1);
  rest.state.version = 'v2';
  assert.equal(await calls('/1/a'), 1);
  rest.set.updatedAtMs++;
  assert.deepEqual([await calls('/1/a'), await calls('/1/a')], [1, 0]);
});

test('no spelling of a path escapes a cached Deny, or widens a cached Allow', async () => {
  await using rest = await start({ ttlSeconds: 60 });
  rest.state.decide = () => policy([ALLOW, statement('Deny', `${API}/*/GET/?/admin/x`)]);
  assert.equal(await rest.statusOf('/1/open'), 200);
  for (const route of ['/1', '/2']) {
    for (const path of ['/admin/x', '//admin/x/', '/%61dmin/x', '/admin%2Fx', '/admin%5Cx'])
      assert.equal(await rest.statusOf(route + path), 403, route + path);
    for (const path of ['/open%2F..%2Fadmin/x', '/open/..;/admin/x', `/${'a'.repeat(1600)}`])
      assert.equal(await rest.statusOf(route + path), 400, route + path);
  }
  assert.equal(rest.events.length, 1);
  rest.state.decide = (arn) => policy([statement('Allow', arn)]);
  const bob = { authorization: 'bob' };
  assert.deepEqual([await rest.statusOf('/1/*', bob), await rest.statusOf('/1/a', bob)], [200, 403]);
});

test("fsched's own credentials are checked as on any route, and reach neither function", async () => {
  await using rest = await start({ type: 'request', identitySources: ['$request.header.Key'] });
  const caller = aPrincipal({ tokenId: '0123456789abcdef', who: 'ci' });
  rest.stub.authenticator.set(TOKEN, succeed(caller));
  const { requestContext, headers } = (await rest.ask('/2/a', { authorization: `Bearer ${TOKEN}` })).json();
  assert.deepEqual(
    [requestContext.authorizer.iam.userId, headers.authorization],
    [caller.tokenId, undefined],
  );
  for (const authorization of ['Bearer fsa_revoked', TOKEN])
    assert.equal(await rest.statusOf('/2/a', { key: 'k', authorization }), 401);
  assert.deepEqual([await rest.statusOf('/2/a', { key: TOKEN }), rest.events], [401, []]);
  const second = await rest.ask('/2/a', { key: 'k', Authorization: ['alice', `Bearer ${TOKEN}`] });
  assert.equal(second.status, 200);
  assert.doesNotMatch(JSON.stringify([second.json(), rest.events]), /fsa_/);
});

test("refusals and calls of the function count against the client's address, but cached results do not", async () => {
  await using rest = await start({ ttlSeconds: 60 }, { rateLimit: 1 });
  const statuses = [await rest.statusOf('/1/a'), await rest.statusOf('/1/a', {})];
  rest.state.decide = () => policy([]);
  for (const authorization of 'abcd') statuses.push(await rest.statusOf('/1/a', { authorization }));
  assert.deepEqual([statuses, rest.events.length], [[200, 401, 403, 403, 403, 429], 4]);
  assert.equal(await rest.statusOf('/1/a'), 200);
});

test('a large integer in the principal or the context keeps its digits', async () => {
  await using rest = await start({});
  const id = '1234567890123456789';
  const json = `{"principalId":${id},"context":{"id":-${id}},"policyDocument":${JSON.stringify({ Statement: ALLOW })}}`;
  rest.state.decide = () => succeed({ type: 'value', value: Buffer.from(json), durationMs: 1 });
  const { authorizer } = (await rest.ask('/1/a')).json().requestContext;
  assert.deepEqual([authorizer.principalId, authorizer.id], [id, `-${id}`]);
  assert.ok(String((await rest.ask('/2/a')).bytes).includes(`"lambda":{"id":-${id}}`));
});

test("a policy may name the method ARN's region or the function's own, but no other", async () => {
  await using rest = await start({ ttlSeconds: 60 });
  for (const [region, status] of [
    ['local', 200],
    ['eu-west-1', 200],
    ['us-east-1', 403],
  ] as const) {
    rest.state.decide = () => policy([statement('Allow', `${API.replace('local', region)}/*`)]);
    for (const path of ['/1/a', '/1/cached'])
      assert.equal(await rest.statusOf(path, { authorization: region }), status);
  }
});

test('a request authorizer decides for each route that a server could mean', async () => {
  await using rest = await start({ type: 'request', simpleResponses: true });
  rest.set.routes.push(aRoute('GET /2/admin', { access: 'token', authorizer: 'a' }), aRoute('GET /2/open'));
  rest.state.decide = () => returned({ isAuthorized: rest.events.at(-1)?.routeKey === 'ANY /2/{rest+}' });
  for (const [path, status] of [
    ['/2/x', 200],
    ['/2/OPEN', 200],
    ['/2/ADMIN', 403],
    ['/2/admin;x', 403],
  ] as const)
    assert.equal(await rest.statusOf(path), status, path);
});

test("a refusal counts in the statistics of the route's function", async () => {
  await using rest = await start({});
  rest.set.routes.push(aRoute('GET /open/{rest+}'));
  for (const path of ['/1/a', '/open/a', '/open/..%2F1/a', '/none']) await rest.ask(path, {}, 'shop.acme');
  await rest.server.gateways.sync('reports');
  assert.deepEqual(
    rest.stub.invoker.refusals.map(([{ tenant, reference }, status, count]) => [
      tenant,
      reference,
      status,
      count,
    ]),
    [
      ['acme', 'f', 401, 1],
      ['acme', 'f', 400, 1],
    ],
  );
});

test('only a handler with format 2.0 can take an encoded "#" for the end of the path', async () => {
  await using rest = await start({});
  rest.state.decide = () => policy([ALLOW, statement('Deny', `${API}/*/GET/?/report`)]);
  assert.deepEqual([await rest.statusOf('/1/report%23'), await rest.statusOf('/2/report%23')], [200, 403]);
});

test("a handler gets no header that an adapter would take for a proxy's", async () => {
  await using rest = await start({});
  const { headers } = (
    await rest.ask('/2/a', { ...ALICE, x_real_ip: '1', x_own: '2', host: 'shop.fn.test:' })
  ).json();
  assert.deepEqual([headers.x_real_ip, headers.x_own], [undefined, '2']);
});
