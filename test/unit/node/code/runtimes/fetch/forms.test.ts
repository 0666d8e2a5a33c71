import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { connect } from 'node:net';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { type TestContext, test } from 'node:test';
import { Background } from '../../../../../../node/code/runtimes/fetch/background.ts';
import { settled } from '../../../../../support/fake-clock.ts';
import { serveProject } from '../../../../../support/fetch-project.ts';

// biome-ignore lint/suspicious/noExplicitAny: the handlers get what the runtime adds to their arguments.
type Any = any;
const serve = (t: TestContext, exported: object) => serveProject(t, 'a.js', { 'a.js': exported });
const JSON_TYPE = { 'content-type': 'application/json' };
const TICK = { cron: '0 0 * * *', scheduledTime: 7 };

test('each form of handler gets its own arguments', async (t) => {
  class Entrypoint {
    readonly env: Any;
    constructor(_context: unknown, env: unknown) {
      this.env = env;
    }
    fetch() {
      return new Response(this.env.A);
    }
  }
  const plain = (_: IncomingMessage, out: ServerResponse) => out.end('a');
  const listen = () => {};
  for (const [form, exported] of Object.entries({
    object: {
      default: {
        own: '',
        fetch(this: Any, _: Request, env: Any) {
          return new Response(this.own + env.A);
        },
      },
    },
    compiled: { default: { default: { fetch: () => new Response('a') } } },
    named: { fetch: () => new Response('a') },
    class: { default: Entrypoint },
    function: { default: (_: Request, context: Any) => new Response(context.env.A) },
    handler: { handler: (request: Request) => new Response(request.method === 'GET' ? 'a' : '') },
    method: { GET: () => new Response('a') },
    node: { default: (_req: Any, res: Any) => res.status(200).send('a') },
    destructured: {
      default: ({ url, method }: Any, res: Any) => res.end(url + method === '/GET' ? 'a' : ''),
    },
    express: { default: Object.assign((a: IncomingMessage, b: ServerResponse) => plain(a, b), { listen }) },
    koa: { default: { listen, callback: () => plain } },
    server: { default: createServer(plain) },
  }))
    assert.equal(await (await serve(t, exported)).get('/'), '200 a', form);
  await assert.rejects(serve(t, { default: { a: 1 } }), /a\.js exports no handler/);
});

test('GET answers HEAD, and a method without an export gets 405', async (t) => {
  const { send } = await serve(t, { GET: () => new Response('a'), PUT: () => new Response('b') });
  assert.equal((await send('/', {}, 'HEAD')).status, 200);
  assert.equal((await send('/', {}, 'PUT')).text, 'b');
  const { status, headers } = await send('/', {}, 'POST');
  assert.deepEqual({ status, allow: headers.allow }, { status: 405, allow: 'GET, PUT, HEAD' });
});

test("an error goes to the log, and neither its text nor the handler's headers go to the client", async (t) => {
  const { send, logged } = await serve(t, {
    default(_req: Any, res: Any) {
      res.setHeader('set-cookie', 'a=1');
      throw new Error('private');
    },
  });
  const { status, text, headers } = await send('/');
  assert.deepEqual([status, text, headers['set-cookie']], [500, 'Internal Server Error', undefined]);
  assert.match(logged(), /private/);
  const plain = await serve(t, { default: { fetch: () => ({ statusCode: 200 }) } });
  assert.equal(await plain.get('/'), '500 Internal Server Error');
  assert.match(plain.logged(), /must return a Response, but it returned object/);
});

test("Node's form has Vercel's helpers, and can still read the body", async (t) => {
  const { send, get } = await serve(t, {
    async default(req: Any, res: Any) {
      if (req.query.to) return res.redirect(req.query.to);
      if (req.query.raw) return res.send(String((await text(req)).length));
      res.status(201).send({ query: req.query, cookies: req.cookies, body: req.body, raw: await text(req) });
    },
  });
  const posted = async (type: string, body: string) =>
    JSON.parse((await send('/', { 'content-type': type }, 'POST', body)).text);
  const { status, text: body, headers } = await send('/?a=1&a=2', { cookie: 'b=c%20d' });
  assert.deepEqual([status, headers['content-type']], [201, 'application/json; charset=utf-8']);
  assert.deepEqual(JSON.parse(body), { query: { a: ['1', '2'] }, cookies: { b: 'c d' }, raw: '' });
  assert.deepEqual(await posted('Application/JSON; a=b', '[1]'), {
    query: {},
    cookies: {},
    body: [1],
    raw: '[1]',
  });
  assert.deepEqual((await posted('application/json', '')).body, {});
  assert.deepEqual((await posted('application/x-www-form-urlencoded', 'a=b+c')).body, { a: 'b c' });
  assert.equal((await posted('text/plain', 'x'.repeat(300_000))).body.length, 300_000);
  assert.equal((await posted('image/png', 'a')).body, undefined);
  assert.equal(await get('/', JSON_TYPE, 'POST', '{'), '400 Invalid JSON');
  assert.equal(await get('/?to=/b'), '307 /b');
  const large = 'x'.repeat(4_500_001);
  assert.match(await get('/', JSON_TYPE, 'POST', large), /^413/);
  const raw = await send('/?raw=1', JSON_TYPE, 'POST', `${large}x`);
  assert.deepEqual([raw.text, raw.headers['content-type']], ['4500002', 'text/html; charset=utf-8']);
});

test("on Vercel, Node's form also gets a body of unknown length", async (t) => {
  const { get } = await serveProject(t, 'api', {
    'api/a.js': { default: (req: Any, res: Any) => res.json(req.body) },
  });
  assert.equal(
    await get('/api/a', { ...JSON_TYPE, 'transfer-encoding': 'chunked' }, 'POST', '[1]'),
    '200 [1]',
  );
});

test('a response whose handler fails halfway does not look complete', async (t) => {
  const { url } = await serve(t, {
    async default(_req: Any, res: Any) {
      await new Promise((resolve) => res.write('half', resolve));
      throw new Error('late');
    },
  });
  await assert.rejects((await fetch(url)).text(), /terminated/);
});

test("a handler's own abort is a failure while its client waits", async (t) => {
  const { get, logged } = await serve(t, { default: { fetch: () => AbortSignal.abort().throwIfAborted() } });
  assert.equal(await get('/'), '500 Internal Server Error');
  assert.match(logged(), /AbortError/);
});

test('a half-close aborts the signal, and an abort is no failure', async (t) => {
  const { url, logged } = await serve(t, {
    default: async ({ signal }: Request) => {
      if (!signal.aborted) await once(signal, 'abort');
      signal.throwIfAborted();
    },
  });
  const socket = connect(Number(new URL(url).port), '127.0.0.1').end('GET / HTTP/1.1\r\nHost: a\r\n\r\n');
  assert.match(await text(socket), /^HTTP\/1\.1 499/);
  assert.equal(logged(), '');
});

test("only a schedule's event calls `scheduled`, which fails with its background work", async (t) => {
  const ticks: Any[] = [];
  let work: () => unknown = () => {};
  const scheduled = (controller: Any, env: Any, context: Any) => {
    ticks.push([controller.cron, controller.scheduledTime, env.A]);
    context.waitUntil(work());
  };
  const fetch = async (request: Request) => new Response(`got ${await request.text()}`);
  const { event, get } = await serve(t, { default: { fetch, scheduled } });
  assert.equal(await event(TICK), '200 ');
  assert.equal(await event({ cron: 'a' }), '200 got {"cron":"a"}');
  assert.match(await get('/', {}, 'POST', JSON.stringify(TICK)), /^200 got/);
  assert.deepEqual(ticks, [['0 0 * * *', 7, 'a']]);
  work = () => Promise.reject(new Error('late'));
  assert.equal(await event(TICK), '500 Error: late');

  const plain = await serve(t, { default: { fetch } });
  assert.match(await plain.event(TICK), /^500 .*--event-path/, 'a visitor could post the same');
  assert.equal(await plain.event({}), '200 got {}');

  const alone = await serve(t, { default: { scheduled } });
  assert.equal(await alone.event({}), '500 Error: late');
  assert.equal(await alone.get('/', {}, 'POST', '{}'), '404 Not Found');
});

test('background work is reported when it begins, and when it ends or reaches the time limit', async (t) => {
  t.mock.timers.enable();
  const logged = t.mock.method(console, 'error', () => {});
  const report = t.mock.fn();
  const background = new Background({ limitMs: 1200, onChange: report });
  const reportsAfter = async (ms: number) => {
    t.mock.timers.tick(ms);
    await new Promise((resolve) => process.nextTick(resolve));
    return report.mock.callCount();
  };
  background.waitUntil(new Promise(() => {}));
  background.waitUntil(Promise.reject(new Error('lost')));
  const finished = t.mock.fn();
  void background.finished().then(finished);
  assert.equal(await reportsAfter(0), 1);
  assert.equal(await reportsAfter(1000), 1);
  assert.equal(finished.mock.callCount(), 0);
  await reportsAfter(200);
  assert.equal(await reportsAfter(5000), 2);
  background.waitUntil(null);
  assert.equal(report.mock.callCount(), 3);
  t.mock.timers.reset();
  await settled();
  assert.equal(report.mock.callCount(), 4);
  assert.equal(finished.mock.callCount(), 1);
  assert.match(logged.mock.calls.map((call) => call.arguments[0]).join(), /lost.*time limit of 1.2 s/);
});

test('background work is finished only after the work that it has begun', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout', 'setInterval'] });
  const background = new Background({ limitMs: 1000, onChange: () => {} });
  const second = Promise.withResolvers<void>();
  background.waitUntil(Promise.resolve().then(() => background.waitUntil(second.promise)));
  const finished = t.mock.fn();
  void background.finished().then(finished);
  await settled();
  assert.equal(finished.mock.callCount(), 0);
  second.resolve();
  await settled();
  assert.equal(finished.mock.callCount(), 1);
});

test('a router may be a proxy that has every property', async (t) => {
  const anything = new Proxy({}, { get: () => () => {} });
  const router = Object.setPrototypeOf({ fetch: () => new Response('routed') }, anything);
  assert.equal(await (await serve(t, { default: router })).get('/'), '200 routed');
});

test("a response may be of a library's own class", async (t) => {
  const headers = new Headers([
    ['set-cookie', 'a=1'],
    ['set-cookie', 'b=2'],
    ['content-length', '1'],
  ]);
  const fetch = () => ({ status: 201, headers, body: Readable.from([Buffer.from('own')]), arrayBuffer() {} });
  const response = await (await serve(t, { default: { fetch } })).send('/');
  assert.deepEqual(
    [response.status, response.text, response.headers['set-cookie']],
    [201, 'own', ['a=1', 'b=2']],
  );
});

test("a visitor cannot choose the address in its platform's header", async (t) => {
  const { get } = await serve(t, {
    default: {
      fetch: ({ headers }: Request) =>
        Response.json([headers.get('cf-connecting-ip'), new Headers(headers).get('cf-connecting-ip')]),
    },
  });
  const headers = { 'CF-Connecting-IP': '192.0.2.1', 'x-forwarded-for': '192.0.2.2, 192.0.2.3' };
  assert.equal(await get('/', headers), '200 ["192.0.2.3","192.0.2.3"]');
});

test("a module's own HEAD is used, and Node's form may return a Response", async (t) => {
  const own = await serve(t, { GET: () => new Response(), HEAD: () => new Response(null, { status: 204 }) });
  assert.equal(await own.get('/', {}, 'HEAD'), '204 ');
  const mixed = await serve(t, { default: (_req: Any, _res: Any) => new Response('returned') });
  assert.equal(await mixed.get('/'), '200 returned');
});

test("Node's response is recognized by its use, whatever its name", async (t) => {
  const { get } = await serve(t, { default: (_: Any, r: Any) => r.status(201).send('made') });
  assert.equal(await get('/'), '201 made');
});

test('a Response is not changed by sending it, and a used body is an error', async (t) => {
  const empty = new Response(null, { status: 401, headers: { 'content-length': '5' } });
  const full = new Response('once');
  const { get, logged } = await serve(t, {
    default: (req: Any, _res: Any) => (req.url === '/' ? empty : full),
  });
  assert.equal(await get('/'), '401 ');
  assert.equal(empty.headers.get('content-length'), '5');
  assert.equal(await get('/full'), '200 once');
  assert.equal(await get('/full'), '500 Internal Server Error');
  assert.match(logged(), /make a new Response for each request/);
});

test('a body has a length if it is complete at once, and is otherwise streamed', async (t) => {
  const fetch = ({ url }: Request) => {
    const count = Number(new URL(url).pathname.slice(1));
    return new Response(ReadableStream.from(Array.from({ length: count }, () => Buffer.alloc(40_000, 'a'))));
  };
  const { send } = await serve(t, { default: { fetch } });
  const short = await send('/2');
  assert.equal(short.headers['content-length'], '80000');
  assert.equal(short.text.length, 80_000);
  const long = await send('/200');
  assert.equal(long.headers['content-length'], undefined);
  assert.equal(long.text.length, 8_000_000);
  assert.equal((await send('/2', {}, 'HEAD')).headers['content-length'], '80000');
  assert.equal((await send('/200', {}, 'HEAD')).status, 200);
});

test('a stream is cancelled when its client leaves', async (t) => {
  const { promise: cancelled, resolve: cancel } = Promise.withResolvers();
  const { url } = await serve(t, {
    default: { fetch: () => new Response(new ReadableStream({ cancel: () => cancel(true) })) },
  });
  await (await fetch(url)).body?.cancel();
  assert.equal(await cancelled, true);
});
