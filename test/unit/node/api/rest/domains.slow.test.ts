/** The management of custom domains through REST. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseDomainName, parseDomainPattern } from '../../../../../node/base/net/domain-names.ts';
import { aliasOf } from '../../../../support/builders/entities.ts';
import { startDomains } from './domain-harness.ts';

test('names are normalised, and anything but a plain host name is refused', () => {
  const longest = `${'a'.repeat(63)}.`.repeat(3) + 'b'.repeat(61);
  for (const [text, name] of [
    ['Shop.Example.COM.', 'shop.example.com'],
    ['BÜCHER.example', 'xn--bcher-kva.example'],
    ['xn--bcher-kva.example', 'xn--bcher-kva.example'],
    ['ａ。example', 'a.example'],
    ['1.notlocalhost', '1.notlocalhost'],
    [longest, longest],
  ] as const)
    assert.deepEqual(parseDomainName(text), { ok: true, value: name });
  for (const text of [
    ...['', 'shop', 'a..b', '.a.b', 'a.b..', '-a.b', 'a_b.c', `${'a'.repeat(64)}.b`, `${longest}b`],
    ...['https://a.b', 'a.b/c', 'a.b:80', 'u@a.b', '%61.b', 'a b.c', 'a.b\n', '*.a.b', '＊.a.b'],
    ...['10.0.0.1', '10.0.0.1.', '0x7f.1', '2130706433', '[::1]', 'a.1', 'localhost', 'a.LOCALHOST.'],
  ])
    assert.equal(parseDomainName(text).ok, false, text);
  assert.deepEqual(parseDomainPattern('*.Bücher.example.'), { ok: true, value: '*.xn--bcher-kva.example' });
  for (const text of ['*', '*.', '*.*.a', 'a.*.b', '*a.b', '*.localhost', '*.0.0.1'])
    assert.equal(parseDomainPattern(text).ok, false, text);
});

test('a domain is refused with the reason, and nothing is stored', async () => {
  await using rest = await startDomains();
  rest.grant('*.test');
  rest.deploy('web', { url: 'public' });
  rest.deploy('closed');
  rest.run({ type: 'alias-put', alias: aliasOf('web', 'web', { url: 'none' }), replaces: null });
  rest.putRoutes('shop');
  for (const [name, target, status, message] of [
    ['a.example', 'web', 403, /domains allow a\.example default/],
    ['api.own.test', 'web', 409, /--allowed-host/],
    ['fn.own.test', 'web', 409, /--function-domain/],
    ['a.b.FN.own.test.', 'web', 409, /--function-domain/],
    ['127.0.0.1', 'web', 400, /IP address/],
    ['a.test', 'none', 404, /no function/],
    ['a.test', 'web@none', 404, /no alias/],
    ['a.test', 'web@1', 400, /alias/],
    ['a.test', 'closed', 409, /deploy it with --url/],
    ['a.test', 'web@live', 409, /set the alias with --url/],
    ['a.test', 'shop', 409, /routes:shop/],
    ['a.test', 'routes:web', 404, /no route set/],
    ['a.test', 'routes:', 400, /routes:shop/],
  ] as const) {
    const reply = await rest.call('PUT', `/domains/${name}`, { target });
    assert.equal(reply.status, status, `${name} ${target}`);
    assert.match(reply.text, message);
  }
  const ofNobody = await rest.call(
    'PUT',
    '/domains/a.test',
    { target: 'web' },
    { 'fsched-tenant': 'nobody' },
  );
  assert.deepEqual([ofNobody.status, rest.names()], [404, []]);
  assert.equal((await rest.call('PUT', '/domains/xfn.own.test', { target: 'web' })).status, 200);
});

test("the list gives each domain's status", async () => {
  await using rest = await startDomains();
  rest.grant('*.test');
  for (const name of ['web', 'closed', 'gone']) {
    rest.deploy(name, { url: 'public' });
    await rest.call('PUT', `/domains/${name}.own.test`, { target: name });
  }
  rest.add('api.own.test', 'web');
  rest.deploy('closed#2');
  rest.run({ type: 'task-delete', taskId: 'gone' });
  rest.deploy('gone', { url: 'public' });
  const domains = (await rest.call('GET', '/domains')).json.domains as Record<string, unknown>[];
  const url = rest.server.functionUrls?.replace('*', 'web');
  assert.deepEqual(
    domains.map(({ status, target_url }) => [status, target_url]),
    [
      ['active', url],
      ['no_url', null],
      ['target_deleted', null],
      ['reserved', url],
    ],
  );
  assert.deepEqual(domains[0]?.cookie_domains, ['web.own.test']);
});

test("a tenant neither sees, takes nor removes another tenant's domain", async () => {
  await using rest = await startDomains();
  rest.deploy('web', { url: 'public' });
  rest.deploy('web#acme', { url: 'public' }, { tenant: 'acme' });
  rest.grant('a.test');
  rest.add('a.test', 'web');
  rest.stub.bound = 'acme';
  const token = rest.stub.addToken('a'.repeat(32), 'admin');
  const put = (name: string) => rest.call('PUT', `/domains/${name}`, { target: 'web' }, token);
  const remove = (name: string) => rest.call('DELETE', `/domains/${name}`, undefined, token);
  assert.deepEqual((await rest.call('GET', '/domains', undefined, token)).json, { domains: [], grants: [] });
  for (const [send, status] of [
    [put, 403],
    [remove, 404],
  ] as const) {
    const taken = await send('a.test');
    const free = await send('b.test');
    assert.deepEqual([taken.status, taken.text.replaceAll('a.test', 'b.test')], [status, free.text]);
  }
  rest.grant('b.test', 'acme');
  assert.equal((await put('b.test')).json.tenant, 'acme');
  assert.deepEqual([(await remove('B.test.')).status, rest.names()], [200, ['a.test']]);
});

test('a grant names what it conflicts with, and what its withdrawal removes', async () => {
  await using rest = await startDomains();
  const grant = (pattern: string, tenant: string) =>
    rest.call('PUT', `/domain-grants/${pattern}`, { tenant });
  const withdraw = (tail: string) => rest.call('DELETE', `/domain-grants/${tail}`);
  assert.equal((await grant('*.A.test.', 'default')).json.pattern, '*.a.test');
  assert.match((await grant('x.a.test', 'acme')).text, /overlaps \*\.a\.test of tenant default/);
  assert.deepEqual(
    [(await grant('b.test', 'nobody')).status, (await withdraw('x.a.test')).status],
    [404, 404],
  );
  for (const label of 'abcdefg') rest.add(`${label}.a.test`);
  assert.match((await withdraw('*.a.test')).text, /a\.a\.test, .*, e\.a\.test and 2 more/);
  const names = rest.names();
  assert.deepEqual([(await withdraw('*.a.test?force=true')).json.removed_domains, rest.names()], [names, []]);
});

test("on a cluster without tenants, only an admin's valid request also grants the name", async () => {
  await using rest = await startDomains();
  rest.deploy('web', { url: 'public' });
  const put = async (name: string, headers = {}, target = 'web'): Promise<number> =>
    (await rest.call('PUT', `/domains/${name}`, { target }, headers)).status;
  const patterns = (): string[] => rest.stateStore.domains.grants().map(({ pattern }) => pattern);
  assert.equal(await put('a.test'), 403, 'with the tenant acme');
  assert.equal(rest.run({ type: 'tenant-delete', name: 'acme' }), 'OK');
  rest.addTenant('default');

  assert.equal(await put('a.test', rest.stub.addToken('o'.repeat(32), 'operate')), 403, 'an operator');
  assert.equal(await put('a.test', {}, 'missing'), 404);
  assert.deepEqual(patterns(), []);

  assert.equal(await put('a.test'), 200);
  rest.grant('*.b.test');
  assert.equal(await put('x.b.test'), 200);
  assert.deepEqual(patterns().sort(), ['*.b.test', 'a.test']);

  rest.stub.bound = 'default';
  assert.equal(await put('c.test', rest.stub.addToken('a'.repeat(32), 'admin')), 403, "a tenant's admin");
});
