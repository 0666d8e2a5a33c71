/** Pulls from a registry that breaks connections, limits its rate, or is behind a proxy. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { createServer, get, type ServerResponse } from 'node:http';
import { test } from 'node:test';
import { listenOnFreePort } from '../../../../support/local-server.ts';
import { contentOf, failure, storeFixture, value } from './store-fixture.ts';

const TEXT = randomBytes(600).toString('hex');
type Respond = (response: ServerResponse, from: number, layer: Buffer) => unknown;

/** Pulls an image whose layer requests get these responses in turn, and then the whole layer. */
async function pullWith(...responses: Respond[]) {
  await using bench = await storeFixture();
  const { registry } = bench;
  const image = await registry.image([{ a: TEXT }]);
  const pull = await bench.pullOf(registry.tag('v1', image));
  const layer = registry.blobs.get(image.layers[0]?.digest ?? '') ?? assert.fail();
  const starts: number[] = [];
  registry.intercept = ({ headers }, response) => {
    const from = Number(/^bytes=(\d+)-$/.exec(headers.range ?? '')?.[1] ?? 0);
    const respond = responses[starts.push(from) - 1];
    respond?.(response, from, layer);
    return respond !== undefined;
  };
  const root = await bench.acquire(pull);
  if (root.ok) assert.deepEqual(contentOf(root.value.directory), { a: TEXT });
  return { starts, error: root.ok ? null : root.error.message };
}

const head = (response: ServerResponse, from: number, { length }: Buffer) =>
  response.writeHead(from === 0 ? 200 : 206, {
    'content-length': length - from,
    ...(from > 0 && { 'content-range': `bytes ${from}-${length - 1}/${length}` }),
  });
const rest: Respond = (response, from, layer) => head(response, from, layer).end(layer.subarray(from));
const breaksOff: Respond = (response, from, layer) =>
  head(response, from, layer).write(layer.subarray(from, from + 100), () => response.socket?.end());
const ignoresRange: Respond = (response, _from, layer) => breaksOff(response, 0, layer);

test('a download resumes where it broke off, for as long as it makes progress', async () => {
  assert.deepEqual(await pullWith(breaksOff, breaksOff, breaksOff, breaksOff, rest), {
    starts: [0, 100, 200, 300, 400],
    error: null,
  });
  const short: Respond = (response, from, layer) =>
    response.writeHead(206, { 'content-range': `bytes ${from}-149/*` }).end(layer.subarray(from, 150));
  assert.deepEqual(await pullWith(breaksOff, short, rest), { starts: [0, 100, 150], error: null });
});

test('a download starts again if the registry does not send the requested range', async () => {
  assert.deepEqual(await pullWith(breaksOff), { starts: [0, 100], error: null });
  const wrong: Respond[] = [
    (response) => response.writeHead(416).end(),
    (response, _, layer) => rest(response, 50, layer),
  ];
  for (const respond of wrong)
    assert.deepEqual(await pullWith(breaksOff, respond), { starts: [0, 100, 0], error: null });
  const stuck = await pullWith(ignoresRange, ignoresRange, ignoresRange);
  assert.deepEqual(stuck.starts, [0, 100, 100]);
  assert.match(stuck.error ?? '', /unreachable/);
});

test('a resumed download must match its digest and size', async () => {
  const other: Respond = (response, from, layer) => rest(response, from, Buffer.alloc(layer.length));
  assert.match((await pullWith(breaksOff, other)).error ?? '', /wrong digest/);
  const long: Respond = (response, from, layer) => rest(response, from, Buffer.concat([layer, Buffer.of(0)]));
  assert.match((await pullWith(breaksOff, long)).error ?? '', /more than/);
});

test('a pull waits for Retry-After, in seconds or as a date', async () => {
  const date = 'Wed, 01 Jan 2025 00:00:00 GMT';
  for (const [status, headers, waitMs] of [
    [429, { 'retry-after': '45' }, 45_000],
    [503, { date, 'retry-after': date.replace('00 GMT', '07 GMT') }, 7000],
    [429, { 'retry-after': 'soon' }, 200],
  ] as const) {
    await using bench = await storeFixture();
    const { registry, waits } = bench;
    const reference = registry.tag('v1', await registry.image([]));
    registry.intercept = (_request, response) =>
      waits.length === 0 && Boolean(response.writeHead(status, headers).end());
    value(await bench.resolve(reference));
    assert.equal(
      waits.reduce((sum, each) => sum + each),
      waitMs,
    );
  }
});

test('after a long Retry-After, pulls with the same credentials fail without a request until it has passed', async () => {
  await using bench = await storeFixture();
  const { registry } = bench;
  const reference = registry.tag('v1', await registry.image([]));
  registry.intercept = (_request, response) =>
    Boolean(response.writeHead(429, { 'retry-after': '600' }).end());
  assert.match(failure(await bench.resolve(reference)).message, /429.*again in/);
  registry.intercept = () => false;
  failure(await bench.resolve(reference));
  assert.equal(registry.requests.length, 1);
  value(await bench.resolve(reference, { username: 'me', password: 'p' }));
  bench.waits.push(600_000);
  value(await bench.resolve(reference));
});

test("pulls use the operator's proxy, within the rules for outgoing connections", async () => {
  const seen: string[] = [];
  let target = '';
  await using proxy = createServer(({ url = '', headers }, response) => {
    const { host, pathname } = new URL(url);
    seen.push(`${host} ${headers.host} ${headers['proxy-authorization']}`);
    get(`http://${target}${pathname}`, { agent: false }, (answer) => answer.pipe(response));
  }).on('connect', ({ url }, socket) => {
    seen.push(`CONNECT ${url}`);
    socket.end('HTTP/1.1 403 Forbidden\r\n\r\n');
  });
  const port = await listenOnFreePort(proxy);
  const env = { ALL_PROXY: `http://me:secret@127.0.0.1:${port}` };
  await using bench = await storeFixture({ env, registries: ['inside-listed.test'] });
  target = bench.registry.host;
  value(await bench.resolve(bench.registry.tag('v1', await bench.registry.image([{ a: '1' }]))));
  assert.match(failure(await bench.resolve('http://inside.test/team/app:v1')).message, /--allow-registry/);
  assert.deepEqual<string[]>(seen, []);
  for (const host of ['outside.test', 'inside-listed.test']) {
    assert.deepEqual(contentOf(value(await bench.pull(`http://${host}/team/app:v1`)).directory), { a: '1' });
    assert.deepEqual(new Set(seen.splice(0)), new Set([`${host} ${host} Basic ${btoa('me:secret')}`]));
  }
  const { message } = failure(await bench.resolve('outside.test/team/app:v1'));
  assert.match(message, /proxy answered 403/);
  assert.doesNotMatch(message, /secret/);
  assert.deepEqual(new Set(seen), new Set(['CONNECT outside.test:443']));
});
