import assert from 'node:assert/strict';
import { createServer, type RequestListener } from 'node:http';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { postBy, sendRequest } from '../../../../../node/base/net/http-client.ts';
import { judgeBy } from '../../../../../node/base/net/permit.ts';
import { aPermit } from '../../../../support/builders/permits.ts';
import { listenOnFreePort } from '../../../../support/local-server.ts';

const LOOPBACK = ['127.0.0.0/8', '::1'];

async function listening(listener: RequestListener) {
  const seen: { readonly url: string; readonly body: string; readonly id: unknown }[] = [];
  const server = createServer(async (request, response) => {
    const { url = '', headers } = request;
    seen.push({ url, body: await text(request), id: headers['webhook-id'] });
    listener(request, response);
  });
  const port = await listenOnFreePort(server);
  const post = async (host: string, allowed = LOOPBACK, timeoutMs = 60_000) => {
    const send = postBy({ timeoutMs }, aPermit({ allowed }));
    const outcome = await send(`http://${host}:${port}/hook`, { 'webhook-id': 'run1' }, '{"é":1}');
    return outcome.ok ? 'taken' : outcome.error.message;
  };
  const stop = async () => {
    server.closeAllConnections();
    await new Promise((resolve) => server.close(resolve));
  };
  return { seen, post, port, [Symbol.asyncDispose]: stop };
}

test('a POST with a 2xx response counts as delivered, whatever the response body', async () => {
  await using server = await listening((_, response) => {
    response.writeHead(204).end();
  });
  assert.equal(await server.post('127.0.0.1'), 'taken');
  assert.deepEqual(server.seen, [{ url: '/hook', body: '{"é":1}', id: 'run1' }]);
  await using endless = await listening((_, response) => void response.writeHead(200).write('and'));
  assert.equal(await endless.post('127.0.0.1'), 'taken');
});

test('a POST does not follow redirects, and times out if no response arrives', async () => {
  await using server = await listening((_, response) => {
    response.writeHead(302, { location: '/elsewhere' }).end();
  });
  assert.match(await server.post('127.0.0.1'), /\b302\b/);
  assert.equal(server.seen.length, 1);
  await using silent = await listening(() => {});
  assert.match(await silent.post('127.0.0.1', LOOPBACK, 50), /\b50 ms/);
});

test('a POST to a private address is refused, in any notation or by name, unless the address is allowed', async () => {
  await using server = await listening((_, response) => {
    response.end();
  });
  for (const host of ['127.0.0.1', '[::ffff:127.0.0.1]', '0x7f.1', '2130706433', '0.0.0.0', 'localhost'])
    assert.match(await server.post(host, []), /private network: .* --allow-dial/, host);
  assert.deepEqual(server.seen, []);
  assert.equal(await server.post('localhost'), 'taken');
});

test('a POST returns a failure if the connection is refused', async () => {
  const send = postBy({ timeoutMs: 60_000 }, aPermit({ allowed: LOOPBACK }));
  const outcome = await send('http://127.0.0.1:1/', {}, '');
  assert.match(outcome.ok ? '' : outcome.error.message, /ECONNREFUSED/);
});

test("a POST reads Retry-After as seconds, or as a date relative to the endpoint's own clock", async () => {
  const send = postBy({ timeoutMs: 60_000 }, aPermit({ allowed: LOOPBACK }));
  const date = 'Wed, 21 Oct 2015 07:28:00 GMT';
  for (const [value, retryAfterMs] of [
    ['120', 120_000],
    [date.replace('28', '29'), 60_000],
    ['soon', null],
    ['-5', null],
  ] as const) {
    await using server = await listening(
      (_, response) => void response.writeHead(429, { date, 'retry-after': value }).end(),
    );
    const outcome = await send(`http://127.0.0.1:${server.port}/`, {}, '');
    assert.ok(!outcome.ok);
    assert.deepEqual([outcome.error.status, outcome.error.retryAfterMs], [429, retryAfterMs]);
  }
});

test('a POST declares its length in bytes, and is not chunked', async () => {
  await using server = await listening(({ method, headers }, response) => {
    response.writeHead(method === 'POST' && headers['content-length'] === '8' ? 200 : 411).end();
  });
  assert.equal(await server.post('127.0.0.1'), 'taken');
});

test('a POST fails if the endpoint switches protocols', async () => {
  await using server = await listening((_, response) => {
    response.writeHead(101, { connection: 'upgrade', upgrade: 'other' }).end();
  });
  assert.notEqual(await server.post('127.0.0.1', LOOPBACK, 200), 'taken');
});

test("a request over a route has the route's target and headers, and the URL's host", async () => {
  await using proxy = await listening(({ method, url, headers }, response) => {
    response.end([method, url, headers.host, headers.accept, headers.via].join(' '));
  });
  const route = { socket: connect(proxy.port, '127.0.0.1'), path: '/target', headers: { via: 'proxy' } };
  const request = { headers: { accept: 'a/b' }, signal: AbortSignal.timeout(10_000) };
  const response = await sendRequest(new URL('https://registry.invalid/v2'), request, route);
  assert.equal(await text(response), 'GET /target registry.invalid a/b proxy');
});

test('an idle request fails, with or without a route', async () => {
  await using silent = await listening(() => {});
  const url = new URL(`http://127.0.0.1:${silent.port}/`);
  const route = { socket: connect(silent.port, '127.0.0.1'), path: '/', headers: {} };
  const request = { headers: {}, signal: AbortSignal.timeout(10_000), idleMs: 20 };
  for (const via of [route, judgeBy(aPermit({ allowed: LOOPBACK }))])
    await assert.rejects(sendRequest(url, request, via), /\b0\.02 s/);
});

test('a POST closes its connection without waiting for the response body', { timeout: 20_000 }, async () => {
  const closed = Promise.withResolvers<void>();
  await using endless = await listening(
    (_, response) => void response.on('close', closed.resolve).write('and'),
  );
  await endless.post('127.0.0.1');
  await closed.promise;
});
