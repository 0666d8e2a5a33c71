/** Requests to custom domains, and the check that precedes a certificate. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withCookieDomains } from '../../../../../node/calls/entries/urls/cookies.ts';
import type { RestOptions } from '../../../../../node/calls/http/options.ts';
import { fail } from '../../../../../protocols/schema/outcome.ts';
import { aliasOf } from '../../../../support/builders/entities.ts';
import { aRoute, aRouteSet } from '../../../../support/builders/routes.ts';
import { requestUrl } from '../../../../support/lambda/url-request.ts';
import { startDomains } from '../../api/rest/domain-harness.ts';

async function start(options: Partial<RestOptions> = {}) {
  const rest = await startDomains(5, options);
  rest.grant('*.shop.test');
  rest.deploy('web', { url: 'public' });
  rest.add('www.shop.test', 'web');
  const get = (host: string, path = '/', headers = {}) =>
    requestUrl(`${rest.server.functionUrls?.replace('*', 'any')}${path}`, { host, ...headers });
  const check = async (host: string) => (await rest.call('GET', `/tls-check?domain=${host}`)).status;
  const statuses = async (host: string) => [(await get(host)).status, await check(host)];
  return { ...rest, get, check, statuses };
}

test('events name the domain, however the client spelled it', async () => {
  await using rest = await start();
  rest.putRoutes('api', [aRoute('GET /v1', { functionName: 'web', access: 'public', payload: '1.0' })]);
  rest.add('old.shop.test', 'routes:api');
  for (const [host, path, expected] of [
    ['WWW.Shop.test.:443', '/', ['www.shop.test', 'www', 'web']],
    ['Old.shop.test', '/v1', ['old.shop.test', 'old', 'api']],
    ['web.fn.own.test', '/', ['web.fn.own.test', 'web', 'web']],
  ] as const) {
    const { domainName, domainPrefix, apiId } = (await rest.get(host, path)).json();
    assert.deepEqual([domainName, domainPrefix, apiId], expected);
  }
});

test("a route's authorizer guards its domain, and is given the domain's name", async () => {
  await using rest = await start();
  const routeSet = aRouteSet({
    name: 'api',
    routes: [aRoute('GET /', { functionName: 'web', access: 'token', authorizer: 'guard' })],
    authorizers: [
      {
        name: 'guard',
        type: 'request',
        functionName: 'web',
        simpleResponses: true,
        identitySources: ['$context.domainName', '$request.header.key'],
      },
    ],
  });
  rest.run({ type: 'routes-put', routeSet });
  rest.add('api.shop.test', 'routes:api');
  assert.deepEqual(await rest.statuses('api.shop.test'), [401, 200]);
  const { authorizer } = (await rest.get('API.shop.test.', '/', { key: 'k' })).json();
  assert.deepEqual(authorizer, { lambda: { names: 'api.shop.test,api.shop.test' } });
});

test("a domain has the current access of its target's URL or routes", async () => {
  await using rest = await start();
  rest.run({ type: 'alias-put', alias: aliasOf('web', 'web'), replaces: null });
  rest.add('live.shop.test', 'web@live');
  rest.putRoutes('api', [aRoute('GET /', { functionName: 'web', access: 'token' })]);
  rest.add('api.shop.test', 'routes:api');
  rest.deploy('web#2', { url: 'token' });
  assert.equal((await rest.get('live.shop.test')).json().task, 'web');
  const own = rest.stub.addToken('a'.repeat(32), 'submit');
  rest.stub.bound = 'acme';
  const foreign = rest.stub.addToken('b'.repeat(32), 'submit');
  for (const host of ['www.shop.test', 'api.shop.test']) {
    assert.deepEqual(await rest.statuses(host), [401, 200]);
    assert.equal((await rest.get(host, '/', foreign)).status, 403);
    assert.equal((await rest.get(host, '/', own)).json().task, 'web-2');
  }
  rest.deploy('web#3');
  assert.deepEqual(await rest.statuses('www.shop.test'), [404, 404]);
  // The function's host name is free now, but the domain does not go with it.
  rest.putRoutes('web', [aRoute('GET /', { functionName: 'web', access: 'public' })]);
  assert.deepEqual(await rest.statuses('web.fn.own.test'), [200, 200]);
  assert.deepEqual(await rest.statuses('www.shop.test'), [404, 404]);
});

test("a domain calls its own tenant's function, and no later one with that name", async () => {
  await using rest = await start();
  rest.grant('acme.test', 'acme');
  rest.deploy('web#acme', { url: 'public' }, { tenant: 'acme' });
  rest.add('acme.test', 'web', 'acme');
  assert.equal((await rest.get('acme.test')).json().task, 'web-acme');
  rest.run({ type: 'task-delete', taskId: 'web-acme' });
  rest.deploy('web#later', { url: 'public' }, { tenant: 'acme' });
  assert.deepEqual(await rest.statuses('acme.test'), [404, 404]);
});

test("unknown names and the node's own names are not served", async () => {
  await using rest = await start();
  rest.grant('*.own.test');
  const reserved = ['api.own.test', 'fn.own.test', 'none.fn.own.test'];
  for (const name of reserved) assert.equal(rest.add(name, 'web'), 'OK');
  for (const name of [...reserved, 'sort.fn.own.test', 'x.shop.test', 'x.www.shop.test', '127.0.0.1'])
    assert.deepEqual(await rest.statuses(name), [404, 404], name);
});

test('a node whose lease has ended serves no domain from its old state', async () => {
  await using rest = await start();
  const refuse = async () => fail({ code: 'UNAVAILABLE', message: 'cut off' });
  Object.assign(rest.stub.invoker, { resolve: refuse, lease: { confirm: refuse } });
  for (const name of ['www.shop.test', 'new.shop.test'])
    assert.deepEqual(await rest.statuses(name), [503, 503]);
});

test('the check needs no token, master or listener, and has no rate limit', async () => {
  await using rest = await start({ rateLimit: 1, functionUrls: null });
  rest.stub.services.localNode.authority = () => assert.fail('the check asked for the master');
  const proxied = { via: 'proxy', host: 'elsewhere.test' };
  const check = (query: string) => rest.call('GET', `/tls-check${query}`, undefined, proxied);
  for (let index = 0; index < 20; index++) assert.equal((await check(`?domain=x${index}.test`)).status, 404);
  assert.deepEqual((await check('?domain=www.shop.test')).json, { status: 'ok' });
  assert.deepEqual([await rest.check('web.fn.own.test'), (await check('')).status], [404, 400]);
});

test("a cookie keeps its Domain only at a custom domain, and never reaches the node's function URLs", async () => {
  await using rest = await start();
  rest.grant('*.own.test');
  rest.add('www.own.test', 'web');
  rest.putRoutes('api', [aRoute('GET /', { functionName: 'web', access: 'public' })]);
  rest.add('api.shop.test', 'routes:api');
  for (const [host, domain, isKept] of [
    ['www.shop.test', 'www.shop.test', true],
    ['www.shop.test', 'shop.test', true],
    ['api.shop.test', 'shop.test', true],
    ['www.own.test', 'www.own.test', true],
    ['www.shop.test', 'test', false],
    ['www.shop.test', 'api.shop.test', false],
    ['www.own.test', 'own.test', false],
    ['web.fn.own.test', 'shop.test', false],
  ] as const) {
    const cookie = `a=1; Domain=${domain}`;
    const { headers } = await rest.get(host, '/', { 'x-cookie': cookie });
    assert.deepEqual(headers['set-cookie'], [isKept ? cookie : 'a=1'], `${domain} at ${host}`);
  }
});

test('each Domain attribute is judged as a browser reads it', () => {
  for (const [cookie, expected = cookie] of [
    ['a=1;DOMAIN = .A.Test ; Secure'],
    ['domain=other.test; Path=/'],
    ['a=1; Domain=a.test; domain=test; Secure', 'a=1; Domain=a.test; Secure'],
    ['a=1; Domain=..a.test; Domain=a.test.; Domain=xa.test; Domain=', 'a=1'],
  ] as readonly (readonly [string, string?])[])
    assert.deepEqual(withCookieDomains([['set-cookie', cookie]], ['a.test']), [['set-cookie', expected]]);
  assert.deepEqual(withCookieDomains([['link', '<a>; domain=b']], []), [['link', '<a>; domain=b']]);
});

test("a refusal does not tell a tenant's token which tenant has the domain", async () => {
  await using rest = await start();
  rest.grant('private.test', 'acme');
  rest.deploy('web#acme', { url: 'token' }, { tenant: 'acme' });
  rest.add('private.test', 'web', 'acme');
  rest.stub.bound = 'other';
  const { status, bytes } = await rest.get('private.test', '/', rest.stub.addToken('t', 'submit'));
  assert.deepEqual([status, String(bytes).includes('acme')], [403, false]);
});
