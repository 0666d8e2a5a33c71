/**
 * Requests to one Worker, with what workerd responds. A test on a real daemon and a test of workerd check the same
 * table. `differs` marks the differences, which docs/write/fetch.md lists.
 */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import type { IncomingMessage, RequestOptions } from 'node:http';
import { createServer } from 'node:http';
import type { TestContext } from 'node:test';
import { gzipSync } from 'node:zlib';
import { eventually } from './eventually.ts';
import { getPath } from './get-path.ts';
import { listenOnFreePort } from './local-server.ts';
import { openUrl, readAll, responseOf } from './streaming/client.ts';

export const WORKER = `
const seen = {};
const bytes = (text) => new TextEncoder().encode(text);
const REFUSED = new Response(null, { status: 401, headers: { 'www-authenticate': 'Bearer' } });
let moved, kept;
const shared = { object: {}, headers: new Headers(), bytes: new Uint8Array(3), init: {} };
const routes = {
  constant: () => REFUSED,
  moved: () => (moved ??= Response.redirect('https://example.com/', 302)),
  kept: () => (kept ??= new Response('once', { status: 403 })),
  reused({ url }) {
    const responseFor = (user) => {
      shared.object['set-cookie'] = user;
      shared.headers.set('set-cookie', user);
      shared.bytes.set(bytes(user));
      const [, , headers, body] = new URL(url).pathname.split('/');
      Object.assign(shared.init, { status: user === 'ada' ? 201 : 403, headers: shared[headers] });
      return new Response(body === 'view' ? shared.bytes : shared.bytes.buffer, shared.init);
    };
    return [responseFor('ada'), responseFor('ben')][0];
  },
  refilled() {
    const users = ['ada', 'ben', 'cyd'];
    const pull = (to) => (users.length === 0 ? to.close() : (shared.bytes.set(bytes(users.shift())), to.enqueue(shared.bytes)));
    return new Response(new ReadableStream({ pull }, { highWaterMark: 0 }));
  },
  implied: () => Response.json(['a', new URLSearchParams('a=b'), new Blob(['a'], { type: 'a/b' })].map((body) => new Response(body).headers.get('content-type'))),
  blob: () => new Response(new Blob(['a', 'b'])),
  preflight: () => new Response('', { status: 204 }),
  overfull: () => new Response('a', { status: 204 }),
  async used(request) {
    const text = await request.text();
    const outcomes = [() => request.clone(), () => new Request(request)].map((copy) => { try { return typeof copy(); } catch (error) { return error.name; } });
    return Response.json([text, request.redirect, ...outcomes]);
  },
  denied: () => new Response('no', { status: 401 }),
  json: () => Response.json({ a: 'é' }, { status: 201, headers: { 'x-a': 'b' } }),
  empty: () => new Response(null, { status: 204 }),
  bytes: () => new Response(new Uint8Array([104, 105])),
  redirect: () => Response.redirect('https://example.com/a b', 307),
  cookies() {
    const response = new Response('ok');
    response.headers.append('set-cookie', 'a=1; Expires=Wed, 21 Oct 2037 07:28:00 GMT');
    response.headers.append('set-cookie', 'b=2');
    return response;
  },
  async copied() {
    const first = new Response('text', { status: 202, headers: [['set-cookie', 'a=1'], ['set-cookie', 'b=2']] });
    return new Response((await first.clone().text()) + first.headers.get('content-type'), first);
  },
  url: (request) => new Response(request.url),
  headers: ({ headers }) => Response.json([headers.get('x-two'), headers.get('cookie'), headers.has('x-none')]),
  async form(request) {
    const fields = [];
    for (const [name, value] of await request.formData())
      fields.push([name, typeof value === 'string' ? value : [value.name, value.type, await value.text()]]);
    return Response.json(fields);
  },
  async twice(request) {
    const copy = new Request(request.clone(), { headers: { 'x-a': 'b' } });
    const texts = [await copy.text(), await request.text(), request.bodyUsed];
    return Response.json([...texts, await request.text().catch((error) => error.name)]);
  },
  echo: (request) => new Response(request.body),
  proxy: (request) => fetch(new Request(request.headers.get('x-to'), request)),
  forward: (request) => fetch(request.headers.get('x-to'), { method: 'POST', body: request.body }),
  async edited(request) {
    const fetched = (await fetch(request.headers.get('x-to'), { method: 'POST', body: 'bo' })).clone();
    return new Response((await fetched.text()) + 'dy', fetched);
  },
  mislabelled: () => new Response('0123456789', { headers: { 'content-length': '3' } }),
  endless(request) {
    request.signal.addEventListener('abort', () => (seen.aborted = true));
    return new Response(new ReadableStream({ pull: (to) => new Promise((go) => setTimeout(go, 20)).then(() => to.enqueue(bytes('.'))) }));
  },
  async waiting(request) {
    seen.waiting = true;
    request.signal.addEventListener('abort', () => (seen.left = true));
    await new Promise((go) => setTimeout(go, 3000));
    return new Response('late');
  },
  broken: () =>
    new Response(new ReadableStream({ start(to) { to.enqueue(bytes('half')); setTimeout(() => to.error(new Error('x')), 100); } })),
  thrown() { throw new Error('a secret'); },
  rejected: () => Promise.reject(new Error('a secret')),
  nothing: () => ({ a: 1 }),
  forgotten() { Promise.reject(new Error('forgotten')); return new Response('ok'); },
  later(_request, context) {
    context.waitUntil(new Promise((go) => setTimeout(go, 100)).then(() => (seen.later = true)));
    return new Response('ok');
  },
  timer: () => new Promise((go) => {
    setTimeout(() => { throw new Error('in a timer'); });
    setTimeout(() => go(new Response('ok')), 200);
  }),
  encoded: () => new Response('plain', { headers: { 'content-encoding': 'gzip' } }),
  globals: () => Response.json([typeof HTMLRewriter, typeof WebSocketPair, typeof caches]),
  seen: () => Response.json(seen),
};
export default { fetch: (request, _env, context) => routes[new URL(request.url).pathname.split('/')[1]](request, context) };
`;

const TEXT = 'text/plain;charset=UTF-8';
const MULTIPART =
  '--b\r\nContent-Disposition: form-data; name="a"\r\n\r\né\r\n--b\r\nContent-Disposition: form-data; name="f"; filename="x.txt"\r\nContent-Type: text/plain\r\n\r\nfile\r\n--b--\r\n';

/** The parts of a response that a handler decides. */
async function summaryOf(response: IncomingMessage) {
  const { text, isComplete } = await readAll(response);
  const {
    'content-type': type,
    'content-length': length,
    'set-cookie': cookies,
    location,
  } = response.headers;
  const parts = {
    status: response.statusCode,
    type: type?.replace('; ', ';'),
    length,
    cookies,
    location,
    text,
  };
  return { ...JSON.parse(JSON.stringify(parts)), ...(!isComplete && { isComplete }) };
}

export async function checkFetchCases(
  t: TestContext,
  base: string,
  system: 'fsched' | 'workerd',
): Promise<void> {
  const open = (path: string, options: RequestOptions = {}) =>
    openUrl(base, { path, ...options }).on('error', () => {});
  const send = async (path: string, options: RequestOptions = {}, body?: string) =>
    summaryOf(await responseOf(open(path, options).end(body)));
  const post = (path: string, body: string, headers = {}) => send(path, { method: 'POST', headers }, body);
  const sees = (name: string) => eventually(name, async () => JSON.parse((await send('/seen')).text)[name]);
  const differs = <T>(values: Record<typeof system, T>): T => values[system];

  await t.test('statuses, types and lengths', async () => {
    assert.deepEqual(await send('/denied'), { status: 401, type: TEXT, length: '2', text: 'no' });
    assert.deepEqual(await send('/json'), {
      status: 201,
      type: 'application/json',
      length: '10',
      text: '{"a":"é"}',
    });
    assert.deepEqual(await send('/mislabelled'), {
      status: 200,
      type: TEXT,
      length: '10',
      text: '0123456789',
    });
    assert.deepEqual(await send('/empty'), { status: 204, text: '' });
    assert.deepEqual(await send('/bytes'), { status: 200, length: '2', text: 'hi' });
    const { status, location } = await send('/redirect');
    assert.deepEqual({ status, location }, { status: 307, location: 'https://example.com/a%20b' });
  });

  await t.test('repeated Set-Cookie', async () => {
    assert.deepEqual((await send('/cookies')).cookies, ['a=1; Expires=Wed, 21 Oct 2037 07:28:00 GMT', 'b=2']);
    const { status, cookies, text } = await send('/copied');
    assert.deepEqual(
      { status, cookies, text },
      { status: 202, cookies: ['a=1', 'b=2'], text: `text${TEXT}` },
    );
  });

  await t.test('a Response that is returned again', async () => {
    for (let time = 0; time < 3; time++) {
      assert.deepEqual(await send('/constant'), { status: 401, length: '0', text: '' });
      assert.partialDeepStrictEqual(await send('/moved'), { status: 302, location: 'https://example.com/' });
    }
    assert.partialDeepStrictEqual(await send('/kept'), { status: 403, text: 'once' });
    assert.equal((await send('/kept')).status, 500);
  });

  await t.test('headers and buffers that are reused', async () => {
    for (const path of ['/reused/object/view', '/reused/headers/buffer'])
      assert.deepEqual(await send(path), { status: 201, length: '3', cookies: ['ada'], text: 'ada' }, path);
    assert.equal((await send('/refilled')).text, 'adabencyd');
  });

  await t.test("the standard's classes", async () => {
    const types = [TEXT, 'application/x-www-form-urlencoded;charset=UTF-8', 'a/b'];
    assert.deepEqual(JSON.parse((await send('/implied')).text), types);
    const { text, length } = await send('/blob');
    assert.deepEqual({ text, length }, { text: 'ab', length: differs({ fsched: undefined, workerd: '2' }) });
    assert.deepEqual(await send('/preflight'), { status: 204, text: '' });
    assert.equal((await send('/overfull')).status, 500);
    assert.deepEqual(JSON.parse((await post('/used', 'a')).text), ['a', 'manual', 'TypeError', 'TypeError']);
    assert.equal((await send('/denied', { method: 'TRACE' })).status, differs({ fsched: 405, workerd: 401 }));
  });

  await t.test('HEAD', async () => {
    assert.deepEqual(await send('/denied', { method: 'HEAD' }), {
      status: 401,
      type: TEXT,
      length: '2',
      text: '',
    });
    assert.deepEqual(await send('/endless', { method: 'HEAD' }), { status: 200, text: '' });
  });

  await t.test('request.url and headers', async () => {
    const { host } = new URL(base);
    assert.equal((await send('/url/%C3%A9?c=%20&d')).text, `http://${host}/url/%C3%A9?c=%20&d`);
    const dotted = differs({ fsched: '/url/b', workerd: '/url/a/../b' });
    assert.equal((await send('/url/a/../b')).text, `http://${host}${dotted}`);
    assert.equal(
      (await send('/url', { headers: { 'x-forwarded-proto': 'https' } })).text,
      `https://${host}/url`,
    );
    const headers = { 'x-two': ['a', 'b'], cookie: 'c=1; d=2' };
    assert.equal((await send('/headers', { headers })).text, '["a, b","c=1; d=2",false]');
  });

  await t.test('forms, and bodies that are read twice', async () => {
    const encoded = await post('/form', 'a=%C3%A9+b&a=2', {
      'content-type': 'application/x-www-form-urlencoded',
    });
    assert.equal(encoded.text, '[["a","é b"],["a","2"]]');
    const multipart = await post('/form', MULTIPART, { 'content-type': 'multipart/form-data; boundary=b' });
    assert.equal(multipart.text, '[["a","é"],["f",["x.txt","text/plain","file"]]]');
    assert.equal((await post('/twice', 'a')).text, '["a","a",true,"TypeError"]');
  });

  await t.test('streams in both directions', async () => {
    const request = open('/echo', { method: 'POST' });
    request.write('ping');
    const response = await responseOf(request);
    assert.equal(String((await once(response, 'data'))[0]), 'ping');
    request.end('pong');
    assert.deepEqual(await readAll(response), { text: 'pong', isComplete: true });
    assert.equal((await post('/echo', 'x'.repeat(8_000_000))).text.length, 8_000_000);
  });

  await t.test('a proxy', async () => {
    await using upstream = createServer(async (request, response) => {
      const body = gzipSync(`${request.method} ${(await readAll(request)).text}`);
      response
        .writeHead(200, { 'content-encoding': 'gzip', 'set-cookie': ['a=1', 'b=2'], connection: 'close' })
        .end(body);
    });
    const headers = { 'x-to': `http://127.0.0.1:${await listenOnFreePort(upstream)}/` };
    for (const path of ['/proxy', '/forward', '/edited'])
      for (const framing of [{}, { 'transfer-encoding': 'chunked' }]) {
        const {
          status,
          headers: { 'set-cookie': cookies },
          text,
        } = await getPath(base, path, { ...headers, ...framing }, 'POST', 'body');
        assert.deepEqual(
          { status, cookies, text },
          { status: 200, cookies: ['a=1', 'b=2'], text: 'POST body' },
          path,
        );
      }
  });

  await t.test('a client that leaves', async () => {
    const endless = await responseOf(open('/endless').end());
    await once(endless, 'data');
    endless.destroy();
    await sees('aborted');
    const waiting = open('/waiting').end();
    await sees('waiting');
    waiting.socket?.resetAndDestroy();
    await sees('left');
  });

  await t.test('errors', async () => {
    for (const path of ['/thrown', '/rejected', '/nothing']) {
      const { status, text } = await send(path);
      assert.deepEqual({ status, text }, { status: 500, text: 'Internal Server Error' }, path);
    }
    assert.deepEqual(await send('/broken'), { status: 200, text: 'half', isComplete: false });
    assert.equal((await send('/forgotten')).text, 'ok');
  });

  await t.test('waitUntil', async () => {
    await send('/later');
    await sees('later');
  });

  await t.test("Cloudflare's own globals exist only in workerd", async () => {
    assert.equal(
      (await send('/globals')).text.match(/undefined/g)?.length,
      differs({ fsched: 3, workerd: undefined }),
    );
  });

  await t.test('Content-Encoding compresses the body only in workerd', async () => {
    const { text } = await send('/encoded', { headers: { 'accept-encoding': 'gzip' } });
    assert.equal(text === 'plain', differs({ fsched: true, workerd: false }));
  });

  await t.test('an exception in a timer ends the instance only on fsched', async () => {
    assert.equal((await send('/timer')).status, differs({ fsched: 502, workerd: 200 }));
  });
}
