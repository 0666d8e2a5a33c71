import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import { test } from 'node:test';
import { getJsonBy } from '../../../../../node/base/net/http-client.ts';
import { providerWarnings } from '../../../../../node/calls/entries/authorizers/provider-warnings.ts';
import {
  KEY_COOLDOWN_MS,
  KEYS_FRESH_MS,
  KEYS_USABLE_MS,
  SigningKeys,
} from '../../../../../node/calls/entries/authorizers/signing-keys.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { aPermit, permitFor } from '../../../../support/builders/permits.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { listenOnFreePort } from '../../../../support/local-server.ts';

const ISSUER = 'https://login.test/';
const aKey = (kid: string) => ({ kty: 'RSA', n: 'n'.repeat(342), e: 'AQAB', kid });

function setUp() {
  const clock = new FakeClock();
  const provider = { issuer: ISSUER, keys: [aKey('a')] as unknown, isUp: true, gate: Promise.resolve() };
  const urls: string[] = [];
  const warnings: object[] = [];
  const getJson = async (url: string) => {
    urls.push(url);
    await provider.gate;
    return provider.isUp ? succeed({ ...provider, jwks_uri: 'keys' }) : fail('it is down');
  };
  const keys = new SigningKeys({
    permitFor,
    getJson,
    clock,
    logger: { warn: (fields) => warnings.push(fields) },
  });
  const count = async (kid: string) => {
    const found = await keys.find({ issuer: ISSUER }, kid);
    if (found.ok) return found.value.length || 'an empty answer';
    return found.error.code === 'NOT_FOUND' ? 0 : found.error.code;
  };
  return { clock, provider, urls, warnings, keys, count };
}

test('concurrent lookups share one discovery, and return only the public part of the wanted key', async () => {
  const { provider, urls, keys, count } = setUp();
  provider.keys = [{ ...aKey('a'), d: 'private', k: 'secret' }, aKey('b')];
  const [found, ...counts] = await Promise.all([keys.find({ issuer: ISSUER }, 'a'), count('b'), count('c')]);
  assert.deepEqual([found, counts], [succeed([aKey('a')]), [1, 0]]);
  assert.deepEqual(urls, ['https://login.test/.well-known/openid-configuration', 'keys']);
});

test('an unknown key id causes a fetch, but at most one per cooldown', async () => {
  const { clock, provider, urls, count } = setUp();
  await count('a');
  provider.keys = [aKey('b')];
  clock.advance(KEY_COOLDOWN_MS - 1);
  assert.deepEqual([await count('b'), urls.length], [0, 2]);
  clock.advance(1);
  assert.deepEqual([await count('a'), await count('b'), await count('a'), urls.length], [1, 1, 0, 4]);
});

test('a withdrawn key stops working once the keys are no longer fresh', async () => {
  const { clock, provider, count } = setUp();
  await count('a');
  provider.keys = [];
  clock.advance(KEYS_FRESH_MS - 1);
  assert.equal(await count('a'), 1);
  clock.advance(1);
  assert.equal(await count('a'), 0);
});

test('during an outage, known keys work for a limited time without waiting, and others are unavailable', async () => {
  const { clock, provider, warnings, count } = setUp();
  await count('a');
  provider.isUp = false;
  clock.advance(KEYS_FRESH_MS);
  assert.deepEqual([await count('a'), await count('b'), warnings.length], [1, 'UNAVAILABLE', 1]);
  const gate = Promise.withResolvers<void>();
  provider.gate = gate.promise;
  clock.advance(KEYS_USABLE_MS - KEYS_FRESH_MS - 1);
  assert.equal(await count('a'), 1);
  gate.resolve();
  await settled();
  clock.advance(1);
  assert.equal(await count('a'), 'UNAVAILABLE');
  provider.isUp = true;
  clock.advance(KEY_COOLDOWN_MS);
  assert.deepEqual([await count('a'), await count('b')], [1, 0]);
});

test('a document of another issuer or of another shape gives no keys', async () => {
  for (const change of [{ issuer: 'https://login.test' }, { keys: 'none' }]) {
    const { provider, warnings, count } = setUp();
    Object.assign(provider, change);
    assert.deepEqual([await count('a'), warnings.length], ['UNAVAILABLE', 1]);
  }
});

test('a key that cannot verify signatures is ignored, and does not spoil its set', async () => {
  const { provider, keys, count } = setUp();
  const useless = [
    { kty: 'oct' },
    { use: 'enc' },
    { alg: 'RSA-OAEP' },
    { key_ops: ['wrapKey'] },
    { n: 1 },
    { n: 'n'.repeat(171) },
    { kty: 'OKP', crv: 'X25519', x: '1' },
  ];
  provider.keys = [
    null,
    'text',
    ...useless.map((each) => ({ ...aKey('a'), ...each })),
    ...Array.from({ length: 200 }, () => aKey('many')),
    { ...aKey('a'), alg: null, use: '', x: null, key_ops: [], x5c: null },
    { ...aKey('a'), alg: 'PS256', use: 'sig', key_ops: ['sign', 'verify'] },
    { ...aKey(''), kid: 7 },
    { ...aKey(''), kid: undefined },
  ];
  assert.deepEqual(
    await keys.find({ issuer: ISSUER }, 'a'),
    succeed([aKey('a'), { ...aKey('a'), alg: 'PS256' }]),
  );
  assert.deepEqual([await count('7'), await count(''), await count('many')], [1, 1, 8]);
});

test('the keys of a set without ids are tried for any id', async () => {
  const { provider, keys } = setUp();
  provider.keys = [aKey('')];
  assert.deepEqual(await keys.find({ issuer: ISSUER }, 'a'), succeed([aKey('a')]));
});

test("a key set URL replaces discovery, and its keys never count as the issuer's own", async () => {
  const { provider, urls, keys, count } = setUp();
  provider.keys = [aKey('b')];
  assert.deepEqual(
    [await keys.find({ issuer: ISSUER, jwksUri: 'mine' }, 'b'), urls],
    [succeed([aKey('b')]), ['mine']],
  );
  provider.keys = [aKey('a')];
  assert.deepEqual([await count('b'), await count('a')], [0, 1]);
});

test('a deploy warns of each issuer whose tokens cannot be verified, with the cause', async () => {
  const login = { name: 'login', type: 'jwt', issuers: [ISSUER] } as const;
  const curve = { keys: [{ kty: 'EC', crv: 'P-256', x: '1', y: '1' }] };
  const { provider, keys, urls, clock } = setUp();
  for (const [change, settings, expected] of [
    [{}, {}, /^$/],
    [curve, {}, /login.*for ES256;/],
    [curve, { algorithms: ['RS256', 'ES256'] }, /^$/],
    [{ keys: [] }, {}, /no signing key/],
    [{ keys: [aKey('a')], issuer: 'https://login.test' }, {}, /calls itself https:..login.test;/],
    [{}, { jwksUri: 'keys' }, /^$/],
    [{ isUp: false }, {}, /it is down/],
  ] as const) {
    Object.assign(provider, change);
    clock.advance(KEY_COOLDOWN_MS);
    assert.match(
      (
        await providerWarnings(
          [
            { ...login, ...settings },
            { name: 'f', type: 'token' },
          ],
          keys,
          'default',
        )
      ).join(),
      expected,
    );
  }
  urls.length = 0;
  assert.equal((await providerWarnings(Array(20).fill(login), keys, 'default')).length, 20);
  assert.match((await providerWarnings(Array(30).fill(login), keys, 'default'))[20] ?? '', /first 20 of 30/);
  assert.deepEqual(urls, []);
});

test('documents are fetched only under the dial rules, and within limits', async (t) => {
  const seen: string[] = [];
  const server = createServer(({ url = '' }, response) => {
    seen.push(url);
    if (url === '/moved') response.writeHead(302, { location: '/ok' }).end('{}');
    else if (url === '/slow') response.write('{');
    else if (url === '/cut') response.write('{', () => response.destroy());
    else response.end({ '/ok': '{"a":1}', '/large': `"${'a'.repeat(99)}"` }[url] ?? '<html>');
  });
  const port = await listenOnFreePort(server);
  t.after(() => server.close().closeAllConnections());
  const get = async (url: string, allowed: string[], timeoutMs = 60_000) => {
    const found = await getJsonBy({ timeoutMs, maxBytes: 100 })(url, aPermit({ purpose: 'keys', allowed }));
    return found.ok ? JSON.stringify(found.value) : found.error;
  };
  for (const origin of ['http://127.0.0.1', 'http://localhost', 'https://127.0.0.1', 'https://localhost'])
    assert.match(await get(`${origin}:${port}/ok`, []), /--allow-dial/);
  const ruled = aPermit({ purpose: 'keys', rules: [{ tenant: 'acme', rules: [] }] });
  const refused = await getJsonBy({ timeoutMs: 60_000, maxBytes: 100 })(`http://127.0.0.1:${port}/ok`, ruled);
  assert.match(refused.ok ? '' : refused.error, /tenants set acme --network \+127.0.0.1:\d+$/);
  const listed = aPermit({ purpose: 'keys', registries: [`127.0.0.1:${port}`] });
  const plain = await getJsonBy({ timeoutMs: 60_000, maxBytes: 100 })(`http://127.0.0.1:${port}/ok`, listed);
  assert.deepEqual([plain.ok, seen], [false, []]);
  assert.match(await get('file:///keys', []), /not an HTTP URL/);
  for (const [path, expected, timeoutMs] of [
    ['/ok', /^\{"a":1\}$/],
    ['/moved', /302/],
    ['/large', /larger than 100/],
    ['/html', /JSON/],
    ['/cut', /aborted|hang up|ECONNRESET/],
    ['/slow', /within 50 ms/, 50],
  ] as const)
    assert.match(await get(`http://localhost:${port}${path}`, ['127.0.0.1'], timeoutMs), expected);
});

test("a tenant's keys outlast an outage while another tenant uses the same issuer and floods the cache", async () => {
  const { provider, keys, count } = setUp();
  await keys.find({ tenant: 'acme', issuer: ISSUER }, 'a');
  await count('a');
  provider.isUp = false;
  for (let at = 0; at < 2100; at++)
    await providerWarnings([{ name: 'j', type: 'jwt', issuers: [`${ISSUER}${at}`] }], keys, 'acme');
  assert.deepEqual(
    [await count('a'), (await keys.find({ tenant: 'acme', issuer: ISSUER }, 'a')).ok],
    [1, false],
  );
});

test("each tenant fetches with its own permit, and a sub-tenant's refusal does not reach its parent", async () => {
  const keys = new SigningKeys({
    permitFor: async ({ tenant, purpose, setting }) =>
      aPermit({ purpose, isExempt: tenant === 'acme' && setting === ISSUER }),
    getJson: async (_url, { purpose, isExempt }) =>
      purpose === 'keys' && isExempt
        ? succeed({ issuer: ISSUER, jwks_uri: 'keys', keys: [aKey('a')] })
        : fail('refused'),
    clock: new FakeClock(),
    logger: { warn() {} },
  });
  const finds = async (tenant: string, jwksUri?: string) =>
    (await keys.find({ tenant, issuer: ISSUER, jwksUri }, 'a')).ok;
  assert.equal(await finds('acme.web'), false);
  assert.equal(await finds('acme'), true);
  assert.equal(await finds('acme.web'), false);
  assert.equal(await finds('acme', 'https://other.test'), false);
});
