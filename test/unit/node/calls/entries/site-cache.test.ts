import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ClientStream } from '../../../../../node/calls/entries/urls/client-stream.ts';
import { SITE_CACHE, SiteCache, siteKeyOf } from '../../../../../node/calls/entries/urls/site-cache.ts';
import { anExchange, anHttpHead } from '../../../../support/builders/calls.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

const handler = { runtime: 'http', file: 'index.html', name: 'site', site: { directory: '.' } } as const;
const plain = handlerTask('site');
const SITE = { ...plain, deployment: { ...(plain.deployment ?? assert.fail()), handler } };
const keyOf = (headers = {}, more = {}, task = SITE) =>
  siteKeyOf(task, anHttpHead({ method: 'GET', headers, ...more }));

function setUp() {
  const clock = new FakeClock();
  const hits: string[] = [];
  const cache = new SiteCache({ clock, onHit: ({ id }) => hits.push(id) });
  const respond = (status: number, length: number | null, chunks: string[], key = 'k', task = SITE) => {
    const stream = new ClientStream(
      anExchange({
        head: anHttpHead({ method: 'GET' }),
        begin() {},
        flush() {},
        write: () => true,
        end() {},
        breakOff() {},
      }),
      {
        request: null,
        clock,
        decorate: (headers) => [...headers, ['access-control-allow-origin', 'of one client']],
        copy: (...response) => cache.copy(task, key, ...response),
      },
    );
    stream.begin({
      status,
      headers:
        length === null
          ? []
          : [
              ['date', 'then'],
              ['content-length', `${length}`],
            ],
    });
    for (const chunk of chunks) stream.write(Buffer.from(chunk));
    stream.end();
    return cache.get(task, key);
  };
  return { clock, cache, hits, respond };
}

test('a key covers the version and all that the server reads', () => {
  const keys = [
    keyOf(),
    keyOf({}, { url: '/?a' }),
    keyOf({}, {}, { ...SITE, id: 'other' }),
    siteKeyOf(SITE, anHttpHead({ method: 'GET' }), '/routed'),
    ...['accept', 'accept-encoding', 'if-none-match'].map((name) => keyOf({ [name]: 'a' })),
  ];
  assert.equal(new Set([...keys, null]).size, keys.length + 1);
  assert.equal(keyOf({ cookie: 'a', connection: 'Keep-Alive' }), keyOf());
});

test('other requests, and all those for a program, pass the cache by', () => {
  for (const headers of [
    { range: '' },
    { 'if-match': 'a' },
    { 'content-length': '1' },
    { connection: 'close, accept' },
    { accept: 'a'.repeat(2048) },
  ])
    assert.equal(keyOf(headers), null);
  assert.equal(keyOf({}, { method: 'HEAD' }), null);
  assert.equal(siteKeyOf(plain, anHttpHead({ method: 'GET' })), null);
});

test("a response is repeated for a time, without its first client's headers", () => {
  const { clock, cache, hits, respond } = setUp();
  const headers = [
    ['content-length', '3'],
    ['cache-status', 'fsched; hit'],
  ];
  assert.deepEqual(respond(200, 3, ['a', 'bc']), { status: 200, headers, body: Buffer.from('abc') });
  clock.advance(SITE_CACHE.maxAgeMs - 1);
  assert.ok(cache.get(SITE, 'k'));
  clock.advance(1);
  assert.equal(cache.get(SITE, 'k'), null);
  assert.deepEqual(hits, [SITE.id, SITE.id]);
  assert.equal(respond(304, null, [])?.status, 304);
  for (const status of [301, 404]) assert.equal(respond(status, 1, ['a'])?.status, status);
});

test('an error, a broken body and a large one are not stored', () => {
  const large = 'a'.repeat(SITE_CACHE.bodyBytes + 1);
  for (const [status, length, body] of [
    [500, 1, 'a'],
    [200, 2, 'a'],
    [200, 1, 'ab'],
    [200, null, 'a'],
    [200, large.length, large],
  ] as const)
    assert.equal(setUp().respond(status, length, [body]), null);
});

test('a tenant that fills the cache evicts only its own responses', () => {
  const { cache, respond } = setUp();
  const body = 'a'.repeat(SITE_CACHE.bodyBytes);
  const greedy = { ...SITE, tenant: 'greedy' };
  respond(200, 1, ['a']);
  for (let at = 0; at < SITE_CACHE.bytes / body.length; at++)
    assert.ok(respond(200, body.length, [body], `${at}`, greedy));
  assert.deepEqual([cache.get(greedy, '0'), cache.get(SITE, 'k')?.status], [null, 200]);
});
