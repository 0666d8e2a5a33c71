/** Routes, payload formats and CORS on the function URL listener, over a scripted invoker. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { matchesIgnoringCase } from '../../../../../node/calls/entries/urls/cors.ts';
import { matchRoute } from '../../../../../node/calls/entries/urls/router.ts';
import type { Invoker } from '../../../../../node/calls/routing/types.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import {
  type Route,
  type RouteSet,
  routeKeyOf,
  routeSetProblem,
} from '../../../../../protocols/schema/route-set.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { aPrincipal } from '../../../../support/builders/calls.ts';
import { aRoute, aRouteSet } from '../../../../support/builders/routes.ts';
import { requestUrl } from '../../../../support/lambda/url-request.ts';
import { aTask } from '../../api/rest/fixtures.ts';
import { startRest } from '../../api/rest/harness.ts';
import { StubNode } from '../../api/rest/stub-node.ts';

const V1 = { payload: '1.0' } as const;
const PAGE = 'https://app.example.com';
const CALLER = aPrincipal({ tokenId: '0123456789abcdef', who: 'ci' });
const utf8 = (text: string): string => Buffer.from(text).toString('latin1');

/**
 * Starts a server on which the host `shop` has the route set `set`, and the function `url` has `settings`. Every
 * function returns the request's `x-return` header if present, and otherwise its event.
 */
async function start(set: Partial<RouteSet>, settings: Task['settings'] = {}) {
  const called: string[] = [];
  const resolve: Invoker['resolve'] = async (name, tenant) =>
    ['shop', 'deleted', 'url@deleted'].includes(name)
      ? fail({ code: 'NOT_FOUND', message: '' })
      : succeed({ ...aTask('t'), name, tenant, settings: { url: 'public', ...settings } });
  const invoke: Invoker['invoke'] = async (task, { event }) => {
    called.push(task.name);
    const echo = JSON.stringify({ statusCode: 200, body: String(event) });
    const value = Buffer.from(JSON.parse(String(event)).headers['x-return'] ?? echo);
    return succeed({ type: 'value', value, durationMs: 1 });
  };
  const stub = new StubNode();
  Object.assign(stub.invoker, { resolve, invoke });
  stub.stateStore.routeSets.named = ({ name, tenant }) =>
    name === 'shop' ? aRouteSet({ ...set, tenant }) : undefined;
  const rest = await startRest({ functionUrls: { host: '127.0.0.1', port: 0, domain: 'fn.test' } }, stub);
  const ask = (line: string, headers = {}, body?: Uint8Array | string) => {
    const [, method, name = '', path] = /^(\w+) ([\w.-]+)(.*)$/.exec(line) ?? [];
    return requestUrl(`${rest.server.functionUrls?.replace('*', name)}${path}`, headers, body, method);
  };
  const returning = (line: string, value: unknown, headers = {}) =>
    ask(line, { 'x-return': utf8(JSON.stringify(value)), ...headers });
  return { ...rest, ask, returning, called };
}

const corsOf = ({ headers }: { headers: object }) =>
  Object.fromEntries(
    Object.entries(headers).flatMap(([name, value]) =>
      name.startsWith('access-control-') ? [[name.slice('access-control-'.length), value]] : [],
    ),
  );

test('the most specific route wins, in whatever order the routes are written', () => {
  const routes = [
    ...['GET /', 'GET /pets/dog/1', 'GET /pets/dog/{id}', 'ANY /pets/dog/{id}', 'ANY /pets/bird/1'],
    ...['GET /pets/{proxy+}', 'GET /{kind}/fish/{id}', 'PUT /{proxy+}', 'ANY $default'],
  ].map((key) => aRoute(key));
  for (const ordered of [routes, routes.toReversed()])
    for (const [method, path, key, parameters] of [
      ['GET', '/', 'GET /', null],
      ['GET', '/pets/dog/1', 'GET /pets/dog/1', null],
      ['GET', '/pets/dog/2', 'GET /pets/dog/{id}', { id: '2' }],
      ['PUT', '/pets/dog/1', 'ANY /pets/dog/{id}', { id: '1' }],
      ['GET', '/pets/bird/1', 'ANY /pets/bird/1', null],
      ['GET', '/pets/fish/1', 'GET /{kind}/fish/{id}', { kind: 'pets', id: '1' }],
      ['GET', '/pets/cat/1', 'GET /pets/{proxy+}', { proxy: 'cat/1' }],
      ['PUT', '/pets/cat/1', 'PUT /{proxy+}', { proxy: 'pets/cat/1' }],
      ['GET', '/pets', '$default', null],
      ['GET', '/PETS/dog/1', '$default', null],
    ] as const) {
      const match = matchRoute(ordered, method, path);
      assert.deepEqual([match && routeKeyOf(match.route), match?.parameters], [key, parameters], path);
    }
});

test("payload format 1.0 matches paths like API Gateway's REST APIs, and format 2.0 like its HTTP APIs", () => {
  for (const [key, path, v1, v2] of [
    ['GET /a/{id}', '/a/x%20%C3%A9', { id: 'x%20%C3%A9' }, { id: 'x é' }],
    ['GET /a/{id}', '/a/x%2Fy', { id: 'x%2Fy' }, undefined],
    ['GET /a/{id}', '//%61/%zz', { id: '%zz' }, { id: '%zz' }],
    ['GET /a/{id}', '/a/', undefined, undefined],
    ['GET /a', '/a/', null, undefined],
    ['GET /{proxy+}', '/', undefined, { proxy: '' }],
  ] as const) {
    const found = [V1, {}].map((more) => matchRoute([aRoute(key, more)], 'GET', path)?.parameters);
    assert.deepEqual(found, [v1, v2], `${key} ${path}`);
  }
});

test('malformed or ambiguous routes are refused', () => {
  const problemOf = (...keys: string[]) => routeSetProblem({ routes: keys.map((key) => aRoute(key)) });
  assert.equal(problemOf('GET /', 'GET /{a}', 'GET /{a+}', 'ANY /{a}', 'GET /{a}/{b}', 'ANY $default'), null);
  for (const path of ['a', '/a/', '/a//b', '/x{a}', '/{}', '/{a+}/b', '/{a}/{a}', '/*', '/a?b', '$default'])
    assert.ok(problemOf(`GET ${path}`)?.includes(path), path);
  assert.ok(problemOf('GET /x/{a}', 'GET /x/{b}')?.includes('/x/{b}'));
});

test('each route has its own function and access setting', async () => {
  const routes = [
    aRoute('GET /open', { functionName: 'a@live' }),
    aRoute('POST /open', { functionName: 'b', access: 'token' }),
    aRoute('GET /gone', { functionName: 'deleted' }),
    aRoute('PUT /gone', { functionName: 'deleted', access: 'token' }),
  ];
  await using rest = await start({ routes });
  rest.stub.authenticator.set('acme', succeed({ ...CALLER, tenant: 'acme' }));
  const acme = { authorization: 'Bearer acme' };
  for (const [line, headers, status] of [
    ['GET shop/open', {}, 200],
    ['POST shop/open', {}, 401],
    ['POST shop/open', acme, 403],
    ['POST shop.acme/open', acme, 200],
    ['PUT shop/open', {}, 404],
    ['HEAD shop/open', {}, 404],
    ['GET shop/other', {}, 404],
    ['GET shop/gone', {}, 502],
    ['PUT shop/gone', {}, 401],
  ] as const)
    assert.equal((await rest.ask(line, headers)).status, status, line);
  assert.deepEqual(rest.called, ['a@live', 'b']);
});

test('an event of payload format 2.0 contains the route key and the path parameters', async () => {
  await using rest = await start({ routes: [aRoute('GET /items/{id}')], stage: 'Prod' });
  const event = (await rest.ask('GET shop/items/a%20b', { cookie: 'a=1' })).json();
  assert.partialDeepStrictEqual(event, {
    routeKey: 'GET /items/{id}',
    rawPath: '/items/a b',
    pathParameters: { id: 'a b' },
    cookies: ['a=1'],
    requestContext: { routeKey: 'GET /items/{id}', stage: '$default', apiId: 'shop' },
  });
  assert.equal(event.headers.cookie, undefined);
});

test("an HTTP request to a route becomes an event in API Gateway's payload format 1.0", async () => {
  const routes = [aRoute('ANY /items/{id}', V1), aRoute('GET /me', { ...V1, access: 'token' })];
  await using rest = await start(
    { routes, stage: 'Prod', binaryMediaTypes: ['image/*'] },
    { urlPayload: '1.0' },
  );
  const form = { 'Content-Type': 'application/x-www-form-urlencoded', 'X-Two': ['1', '2'] };
  assert.partialDeepStrictEqual((await rest.ask('POST shop/items/7?a=1&a=x+y', form, 'b=é')).json(), {
    resource: '/items/{id}',
    path: '/items/7',
    httpMethod: 'POST',
    pathParameters: { id: '7' },
    headers: { 'X-Two': '2', 'X-Forwarded-For': '127.0.0.1' },
    multiValueHeaders: { 'X-Two': ['1', '2'] },
    queryStringParameters: { a: 'x y' },
    multiValueQueryStringParameters: { a: ['1', 'x y'] },
    requestContext: { stage: 'Prod', resourcePath: '/items/{id}', identity: { sourceIp: '127.0.0.1' } },
    body: 'b=é',
    isBase64Encoded: false,
  });
  for (const [type, body, base64] of [
    ['image/svg+xml; charset=utf-8', 'a', 'YQ=='],
    ['text/plain', Buffer.of(0xe9), '6Q=='],
  ] as const) {
    const event = (await rest.ask('PUT shop/items/7', { 'content-type': type }, body)).json();
    assert.deepEqual([event.body, event.isBase64Encoded], [base64, true]);
  }
  rest.stub.authenticator.set('ci', succeed(CALLER));
  const bare = (await rest.ask('GET shop/me', { Authorization: 'Bearer ci' })).json();
  assert.deepEqual([bare.body, bare.pathParameters, bare.queryStringParameters], [null, null, null]);
  assert.equal(bare.requestContext.identity.accessKey, CALLER.tokenId);
  assert.doesNotMatch(JSON.stringify(bare), /Bearer/);
  assert.partialDeepStrictEqual((await rest.ask('GET url/x/y')).json(), {
    httpMethod: 'GET',
    path: '/x/y',
    resource: '/{proxy+}',
    pathParameters: { proxy: 'x/y' },
  });
});

test("a function's return value is interpreted in the payload format of its route", async () => {
  await using rest = await start({ routes: [aRoute('GET /1', V1), aRoute('GET /2')] });
  const value = {
    statusCode: 201,
    headers: { 'Set-Cookie': 'a=1', 'X-One': 1 },
    multiValueHeaders: { 'set-cookie': ['a=1', 'b=2; Domain=fn.test'], 'X-None': null },
  };
  const v1 = await rest.returning('GET shop/1', value);
  const v2 = await rest.returning('GET shop/2', value);
  assert.deepEqual(
    [v1, v2].map(({ status, headers }) => [status, headers['set-cookie'], headers['content-type']]),
    [
      [201, ['a=1', 'b=2'], 'application/json'],
      [201, ['a=1'], 'text/plain; charset=utf-8'],
    ],
  );
  for (const invalid of [
    ...['text', null, { a: 1 }],
    ...[{ a: 'b' }, { a: ['b\r\nc: d'] }, { ['a'.repeat(200)]: Array(200).fill('') }].map(
      (multiValueHeaders) => ({ statusCode: 200, multiValueHeaders }),
    ),
  ])
    assert.equal((await rest.returning('GET shop/1', invalid)).json().code, 'INVALID_RESPONSE');
  for (const line of ['GET shop/2', 'GET url/'])
    assert.equal(String((await rest.returning(line, '<p>"é"')).bytes), '<p>"é"');
});

test('headers and cookies outside ASCII survive a round trip', async () => {
  await using rest = await start({ routes: [aRoute('GET /', V1)] });
  const text = 'größe €🙂 voilà';
  const sent = { 'x-name': utf8(text), cookie: utf8(`a=${text}; b=à`), 'x-latin': 'é' };
  const event = (await rest.ask('GET url/', sent)).json();
  assert.deepEqual([event.headers['x-name'], event.headers['x-latin']], [text, 'é']);
  assert.deepEqual(event.cookies, [`a=${text}`, 'b=à']);
  assert.deepEqual((await rest.ask('GET shop/', sent)).json().multiValueHeaders['x-name'], [text]);
  const { headers } = await rest.returning('GET url/', {
    statusCode: 200,
    headers: { 'content-length': 1, 'content-disposition': text },
    cookies: event.cookies,
    body: 'x',
  });
  assert.deepEqual(
    [headers['content-disposition'], headers['set-cookie']?.join('; ')],
    [utf8(text), sent.cookie],
  );
});

test('responses without a body have the length and type that HTTP prescribes', async () => {
  await using rest = await start({});
  const declared = { 'Content-Length': '1234' };
  for (const [method, value, length, type] of [
    ['HEAD', { statusCode: 200, headers: declared }, '1234', 'application/json'],
    ['HEAD', { statusCode: 200, headers: declared, body: 'abc' }, '3', 'application/json'],
    ['HEAD', { statusCode: 200, headers: { 'content-length': '-1' } }, undefined, 'application/json'],
    ['GET', { statusCode: 200, headers: declared }, '0', 'application/json'],
    ['GET', { statusCode: 304, headers: declared, body: 'x' }, undefined, undefined],
    ['GET', { statusCode: 304, headers: { 'Content-Type': 'text/css' } }, undefined, 'text/css'],
    ['GET', { statusCode: 204 }, undefined, undefined],
    ['GET', { statusCode: 205, body: 'x' }, '0', undefined],
  ] as const) {
    const { headers, bytes } = await rest.returning(`${method} url/`, value);
    const seen = [headers['content-length'], headers['content-type'], bytes.length];
    assert.deepEqual(seen, [length, type, 0], JSON.stringify(value));
  }
});

test("with CORS settings, preflights need no credentials and a function's CORS headers are replaced", async () => {
  const cors = {
    allowOrigins: ['https://*.example.com'],
    allowMethods: ['get', 'PUT'],
    allowHeaders: ['*'],
    exposeHeaders: ['etag'],
    allowCredentials: true,
    maxAgeSeconds: 0,
  };
  const routes = [aRoute('ANY /a'), aRoute('PUT /a', { access: 'token' })];
  await using rest = await start({ routes, cors }, { urlCors: cors });
  const granted = { 'allow-origin': PAGE, 'allow-credentials': 'true' };
  const own = { statusCode: 200, headers: { 'Access-Control-Allow-Origin': '*', Vary: 'Accept' } };
  for (const host of ['shop', 'url']) {
    const preflight = (origin: string, method: string) =>
      rest.ask(`OPTIONS ${host}/a`, {
        origin,
        'access-control-request-method': method,
        'access-control-request-headers': 'authorization',
      });
    const reply = await preflight(PAGE, 'PUT');
    assert.deepEqual(
      [reply.status, corsOf(reply)],
      [204, { ...granted, 'allow-methods': 'GET,PUT', 'allow-headers': 'authorization', 'max-age': '0' }],
    );
    assert.deepEqual(corsOf(await preflight(PAGE, 'DELETE')), {});
    assert.deepEqual(corsOf(await preflight(`${PAGE}.other.test`, 'PUT')), {});
    assert.deepEqual(rest.called.splice(0), []);
    const allowed = await rest.returning(`GET ${host}/a`, own, { origin: PAGE });
    assert.deepEqual(corsOf(allowed), { ...granted, 'expose-headers': 'etag' });
    assert.equal(allowed.headers.vary, 'Accept, Origin');
    assert.deepEqual(corsOf(await rest.returning(`GET ${host}/a`, own, { origin: 'null' })), {});
    await rest.ask(`OPTIONS ${host}/a`);
    assert.equal(rest.called.splice(0).length, 3);
  }
  for (const line of ['PUT shop/a', 'GET shop/missing'])
    assert.equal(corsOf(await rest.ask(line, { origin: PAGE }))['allow-origin'], PAGE);
});

test("a route's CORS preflight settings apply only to preflight requests, and an OPTIONS route overrides them", async () => {
  const preflight: Route['preflight'] = { allowOrigins: ['*'] };
  const routes = ['PUT /a', 'PUT /b', 'OPTIONS /b'].map((key) => aRoute(key, { preflight }));
  await using rest = await start({ routes });
  const asking = { origin: PAGE, 'access-control-request-method': 'PUT' };
  assert.deepEqual(corsOf(await rest.ask('OPTIONS shop/a', asking)), {
    'allow-origin': '*',
    'allow-methods': 'PUT',
  });
  assert.equal((await rest.ask('OPTIONS shop/b', asking)).json().routeKey, 'OPTIONS /b');
  const own = { statusCode: 200, headers: { 'access-control-allow-origin': 'own' } };
  assert.deepEqual(corsOf(await rest.returning('PUT shop/a', own, { origin: PAGE })), {
    'allow-origin': 'own',
  });
});

test('a CORS wildcard pattern must match the whole value', () => {
  const matches = ['*', 'a*c', 'A*b*C', 'abc', 'ab*bc', 'ab', '*b', 'a*x*c'].map((each) =>
    matchesIgnoringCase(each, 'abc'),
  );
  assert.deepEqual(matches, [true, true, true, true, false, false, false, false]);
});

test('stage variables reach the events of both payload formats', async () => {
  const routes = [aRoute('GET /new'), aRoute('GET /old', V1)];
  for (const stageVariables of [{ table: 'items' }, undefined]) {
    await using rest = await start({ routes, ...(stageVariables && { stageVariables }) });
    assert.deepEqual((await rest.ask('GET shop/new')).json().stageVariables, stageVariables);
    assert.deepEqual((await rest.ask('GET shop/old')).json().stageVariables, stageVariables ?? null);
  }
});

test('a URL with url_alias calls that alias, and never the newest version in its place', async () => {
  await using rest = await start({}, { urlAlias: 'live' });
  assert.equal((await rest.ask('GET url/')).status, 200);
  await using without = await start({}, { urlAlias: 'deleted' });
  assert.equal((await without.ask('GET url/')).status, 502);
  assert.deepEqual([rest.called, without.called], [['url@live'], []]);
});

test("with url_alias, the newest version decides who may call, and an alias's own URL keeps its alias", async () => {
  await using rest = await start({});
  const resolve: Invoker['resolve'] = async (name) => {
    const [, qualifier] = name.split('@');
    if (name !== 'url' && qualifier === undefined) return fail({ code: 'NOT_FOUND', message: '' });
    const url = qualifier === undefined ? 'token' : 'public';
    const task: Task = { ...aTask('t'), name, settings: { url, urlAlias: 'live' } };
    return succeed({ ...task, ...(qualifier && { selection: { qualifier, versions: [task], url } }) });
  };
  Object.assign(rest.stub.invoker, { resolve });
  assert.deepEqual(
    [(await rest.ask('GET url/')).status, (await rest.ask('GET url--beta/')).status],
    [401, 200],
  );
  assert.deepEqual(rest.called, ['url@beta']);
});
