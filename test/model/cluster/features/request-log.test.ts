/** The request log, from a visitor's request at one node to a query at another. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { RequestLog } from '../../../../client/index.ts';
import { sumOf } from '../../../../protocols/schema/statistics.ts';
import { SimulatedCluster } from '../cluster.ts';
import type { SimulatedNode } from '../node.ts';
import { addTenant } from './steps.ts';

const SHOP = `exports.handler = async ({ rawPath }) => {
  console.log('serving ' + rawPath);
  if (rawPath === '/slow') await new Promise((resolve) => setTimeout(resolve, 3000));
  if (rawPath === '/crash' || rawPath === undefined) throw new Error('no');
  return { statusCode: rawPath === '/missing' ? 404 : 200, body: '' };
};`;

const read = ({ api }: SimulatedNode, query = '', name = 'shop'): Promise<RequestLog> =>
  api.ok('GET', `/functions/${name}/requests?${query}`);
const linesOf = ({ entries }: RequestLog): string[] =>
  entries.map(({ status, method, path }) => `${status} ${method} ${path}`);
const untilLogged = (node: SimulatedNode, count: number): Promise<boolean> =>
  node.time.until(`${count} requests`, async () => (await read(node)).entries.length === count);

test('any node finds a slow or failed request, whose id leads to its output', async () => {
  using cluster = await SimulatedCluster.of(2);
  const { api } = cluster.first;
  const other = await cluster.follower();
  const { function_url: url } = await api.deploy('shop', SHOP, { url: 'public' });
  for (const path of ['/?password=1', '/slow', '/missing', '/crash'])
    await api.request('GET', new URL(path, url).href);
  await other.api.request('POST', '/functions/shop/invoke', {});
  await untilLogged(other, 5);
  const failed = ['502 GET /crash', '422 POST /functions/shop/invoke'];
  assert.deepEqual(linesOf(await read(other)), ['200 GET /', '200 GET /slow', '404 GET /missing', ...failed]);
  assert.deepEqual(linesOf(await read(other, 'status=failed')), failed);
  assert.deepEqual(linesOf(await read(other, 'status=404,5xx')), ['404 GET /missing', '502 GET /crash']);
  assert.deepEqual(linesOf(await read(other, 'search=MISS')), ['404 GET /missing']);
  const { entries, cursor } = await read(other, 'min_duration_ms=3000');
  assert.partialDeepStrictEqual(entries, [{ path: '/slow', version: 1, node: cluster.first.name }]);
  assert.equal(entries.length, 1);
  const output = await api.ok('GET', `/functions/shop/logs?request_id=${entries[0]?.request_id}`);
  assert.deepEqual(
    output.entries.map(({ text }: { text: string }) => text),
    ['serving /slow\n'],
  );
  assert.deepEqual((await read(other, `cursor=${cursor}`)).entries, []);
  assert.equal((await api.request('GET', '/functions/shop/requests?status=5x')).status, 400);
});

test('refused requests are logged, for their own tenant and function only', async () => {
  using cluster = await SimulatedCluster.of(1);
  const node = cluster.first;
  const { api } = node;
  await api.deploy('shop', SHOP);
  await api.deploy('shop', `${SHOP}\n`);
  const routes = [{ method: 'GET', path: '/items/{id}', function_name: 'shop', access: 'token' }];
  const { url } = await api.ok('PUT', '/routes/site', { routes });
  await api.request('GET', new URL('/items/7', url).href, undefined, { authorization: 'Bearer wrong' });
  await untilLogged(node, 1);
  assert.deepEqual(linesOf(await read(node, '', 'shop@2')), ['401 GET /items/7']);
  assert.deepEqual(linesOf(await read(node, '', 'shop@1')), []);
  const stranger = await addTenant(node, 'other');
  await stranger.deploy('shop', SHOP);
  assert.deepEqual((await stranger.ok('GET', '/functions/shop/requests')).entries, []);
  await api.ok('DELETE', '/routes/site');
  await api.ok('DELETE', '/functions/shop');
  await api.deploy('shop', SHOP);
  assert.deepEqual(linesOf(await read(node)), []);
});

test('a flood is sampled and counted, and hides no failure', async () => {
  using cluster = await SimulatedCluster.of(1);
  const node = cluster.first;
  const { function_url: url } = await node.api.deploy('shop', SHOP, { url: 'public' });
  for (let count = 0; count < 300; count++) await node.api.request('GET', url);
  await node.api.request('GET', new URL('/crash', url).href);
  await node.time.until('the failure', async () => (await read(node, 'status=5xx')).entries.length === 1);
  const { entries, gaps } = await read(node);
  assert.deepEqual(
    gaps.map(({ reason }) => reason),
    ['sampled'],
  );
  assert.equal(entries.length + sumOf(gaps, ({ count }) => count ?? 0), 301);
  assert.deepEqual((await read(node, 'status=5xx')).gaps, []);
});

test('a request whose client gives up is logged while its call goes on, and only once', async () => {
  using cluster = await SimulatedCluster.of(1);
  const node = cluster.first;
  const { function_url: url } = await node.api.deploy('shop', SHOP, { url: 'public' });
  await node.as({ patienceMs: 1500 }).request('GET', new URL('/slow', url).href);
  await untilLogged(node, 1);
  await node.api.request('GET', new URL('/slow', url).href);
  await node.time.until('the second', async () => (await read(node, 'status=200')).entries.length === 1);
  const log = await read(node);
  assert.deepEqual(linesOf(log), ['499 GET /slow', '200 GET /slow']);
  assert.equal(Math.round((log.entries[0]?.duration_ms ?? 0) / 100), 15);
});
