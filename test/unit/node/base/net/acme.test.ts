/** What Pebble does not do: rate limits, faults and slow orders. test/external/https.test.ts has the rest. */
import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { type TestContext, test } from 'node:test';
import { acmeAuthority } from '../../../../../node/base/net/acme.ts';
import { Authority, noCertificates } from '../../../../support/certificates.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { listenOnFreePort } from '../../../../support/local-server.ts';

type Reply = readonly [status: number, body: object | string, headers?: Record<string, string>];
const problem = (type: string, detail: string) => ({ type: `urn:ietf:params:acme:error:${type}`, detail });

process.env.no_proxy = '*';

/** Each path gives its replies in order, and then repeats the last. */
async function setUp(t: TestContext, script: (base: string) => Record<string, Reply[]>) {
  const asked: string[] = [];
  const server = createServer((request, response) => {
    const path = request.url ?? '';
    const own = replies[path] ?? [[200, { newNonce: `${base}/nonce`, newOrder: `${base}/new` }]];
    const [status, body, headers] = (own.length > 1 ? own.shift() : own[0]) ?? assert.fail();
    if (request.method === 'POST') asked.push(path);
    response.writeHead(status, { 'replay-nonce': 'n', connection: 'close', ...headers });
    response.end(typeof body === 'string' ? body : JSON.stringify(body));
  });
  const base = `http://127.0.0.1:${await listenOnFreePort(server)}`;
  t.after(() => server.close());
  const replies = script(base);
  const clock = FakeClock.at(Date.now());
  const pauses: number[] = [];
  t.mock.method(clock, 'after', (delayMs: number, task: () => void) => {
    pauses.push(delayMs);
    clock.advance(delayMs);
    setImmediate(task);
    return () => {};
  });
  const authority = acmeAuthority(clock);
  const account = { directory: `${base}/directory`, url: `${base}/account`, key: await authority.newKey() };
  return {
    asked,
    pauses,
    server,
    clock,
    order: () => authority.order(account, 'a.test'),
    complete: (key = account.key, signal = t.signal) =>
      authority.complete(account, { name: 'a.test', url: `${base}/order`, key }, signal),
  };
}

test("a refusal is not repeated, and has the authority's reason, its pause and what is lost", async (t) => {
  const cases: [Reply, object][] = [
    [
      [429, problem('rateLimited', 'too many'), { 'retry-after': '3600' }],
      { code: 'FAILED', retryAfterMs: 3_600_000, message: /429: too many$/ },
    ],
    [[503, '<html>'], { code: 'FAILED', retryAfterMs: 0, message: /503$/ }],
    [[400, problem('rejectedIdentifier', 'underscore')], { code: 'ORDER_LOST' }],
    [[400, problem('accountDoesNotExist', '')], { code: 'ACCOUNT_LOST' }],
    [
      [403, problem('unauthorized', 'Account is not valid, has status "deactivated"')],
      { code: 'ACCOUNT_LOST' },
    ],
  ];
  for (const [reply, expected] of cases) {
    const { order, asked } = await setUp(t, () => ({ '/new': [reply] }));
    await assert.rejects(order(), expected);
    assert.deepEqual(asked, ['/new']);
  }
});

test('a refused nonce is repeated, and an authority that is down is named', async (t) => {
  const { order, server } = await setUp(t, () => ({
    '/new': [
      [400, problem('badNonce', '')],
      [201, {}, { location: 'here' }],
    ],
  }));
  assert.equal(await order(), 'here');
  server.close();
  await assert.rejects(order(), { code: 'FAILED', message: /could not use http.*ECONNREFUSED/ });
});

test('a slow order is polled as the authority asks, and then left for the next attempt', async (t) => {
  const processing = { status: 'processing' };
  const { complete, pauses, asked } = await setUp(t, () => ({
    '/order': [
      [200, processing],
      [200, processing, { 'retry-after': '70' }],
    ],
  }));
  await assert.rejects(complete(), { code: 'FAILED', retryAfterMs: 70_000 });
  assert.deepEqual(pauses, [1000, 70_000]);
  asked.length = 0;
  await assert.rejects(complete(undefined, AbortSignal.abort()));
  assert.deepEqual(asked, []);
});

test('a challenge is begun once, and its failure has advice only if DNS or the network is the cause', async (t) => {
  for (const [type, message] of [
    ['dns', /verify the name: why; all its DNS records/],
    ['caa', /verify the name: why$/],
  ] as const) {
    const { complete, asked } = await setUp(t, (base) => {
      const order = (status: string): Reply => [200, { status, authorizations: [`${base}/authorization`] }];
      const authorization = (status: string, own: object): Reply => [
        200,
        { status, challenges: [{ type: 'dns-01' }, { type: 'http-01', url: `${base}/challenge`, ...own }] },
      ];
      return {
        '/order': [order('pending'), order('pending'), order('invalid')],
        '/authorization': [
          authorization('pending', { status: 'pending' }),
          authorization('pending', { status: 'processing' }),
          authorization('invalid', { error: problem(type, 'why') }),
        ],
      };
    });
    await assert.rejects(complete(), { code: 'ORDER_LOST', message });
    assert.equal(asked.filter((path) => path === '/challenge').length, 1);
  }
});

test('only a certificate for the name and the key is accepted', { skip: noCertificates }, async (t) => {
  using issuer = new Authority();
  const issue = (name: string) => {
    const { certFile, keyFile } = issuer.issue({ names: `DNS:${name}`, days: 2 });
    return { chain: readFileSync(certFile, 'utf8'), key: readFileSync(keyFile, 'utf8') };
  };
  const right = issue('a.test');
  const other = issue('b.test');
  const truncated = right.chain + issuer.ca.slice(0, -100);
  const { complete, clock } = await setUp(t, (base) => ({
    '/order': [[200, { status: 'valid', certificate: `${base}/chain` }]],
    '/chain': ['<html>', truncated, other.chain, right.chain].map((chain): Reply => [200, chain]),
  }));
  for (const key of [right.key, right.key, other.key, other.key])
    await assert.rejects(complete(key), { code: 'ORDER_LOST' });
  const { chain, validFromMs, validToMs } = await complete(right.key);
  assert.equal(chain, right.chain);
  assert.equal(validToMs - validFromMs, 2 * 86_400_000);
  for (const [nowMs, code] of [
    [validFromMs - 3_600_000, 'FAILED'],
    [validToMs, 'ORDER_LOST'],
  ] as const) {
    t.mock.method(clock, 'nowMs', () => nowMs);
    await assert.rejects(complete(right.key), { code, message: /not valid now/ });
  }
});

test("a ready order is finalized with a request for the order's own key", async (t) => {
  const { complete, server } = await setUp(t, (base) => ({
    '/order': [
      [200, { status: 'ready', finalize: `${base}/finalize` }],
      [404, {}],
    ],
    '/finalize': [[200, {}]],
  }));
  const sent = Promise.withResolvers<unknown>();
  server.on('request', (request) => request.url === '/finalize' && sent.resolve(json(request)));
  const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const key = String(privateKey.export({ type: 'pkcs8', format: 'pem' }));
  await assert.rejects(complete(key), { code: 'ORDER_LOST' });
  const { payload } = (await sent.promise) as { payload: string };
  const request = Buffer.from(JSON.parse(Buffer.from(payload, 'base64url').toString()).csr, 'base64url');
  assert.ok(request.includes(publicKey.export({ type: 'spki', format: 'der' })));
  assert.ok(request.includes('a.test'));
});
