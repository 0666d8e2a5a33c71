/** Route sets and domains across nodes. Their unit tests have the rules of one node. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SimulatedCluster } from '../cluster.ts';

const WEB = `exports.handler = (event, { functionVersion }) =>
  ({ statusCode: 200, body: (event.path ?? event.pathParameters?.id) + ' ' + functionVersion });`;

test('routes serve as soon as they are set, invalid ones change nothing, and a listing is valid input', async () => {
  using cluster = await SimulatedCluster.of(2);
  const { api } = await cluster.follower();
  const get = (url: string) => api.request('GET', url);
  await api.deploy('web', WEB);
  await api.deploy('web', WEB, { url: 'public' });
  const old = {
    method: 'GET',
    access: 'public',
    path: '/old/{proxy+}',
    function_name: 'web@1',
    payload: '1.0',
  };
  const routes = [
    old,
    { method: 'GET', access: 'public', path: '/items/{id}', function_name: 'web' },
    { method: 'ANY', path: '$default', function_name: 'web' },
  ];
  const listed = await api.ok('PUT', '/routes/shop', { routes });
  assert.equal((await get('http://shop.localhost/old/a/b')).text, '/old/a/b 1');
  assert.equal((await get('http://shop.localhost/items/%C3%A9')).text, 'é 2');
  assert.equal((await get('http://shop.localhost/other')).status, 401);
  const before = await api.ok('GET', '/routes');
  for (const [name, body, status] of [
    ['web', { routes }, 409],
    ['Shop', { routes }, 400],
    ['shop', { routes, cors: { origins: ['*'] } }, 400],
    ['shop', { routes: [{ ...old, path: '/a/' }] }, 400],
    ['shop', { routes: [{ ...old, function_name: 'web@9' }] }, 404],
  ] as const)
    assert.equal((await api.request('PUT', `/routes/${name}`, body)).status, status, JSON.stringify(body));
  await assert.rejects(api.deploy('shop', WEB, { url: 'public' }), /route set/);
  assert.equal((await get('/functions/shop')).status, 404);
  assert.deepEqual(await api.ok('GET', '/routes'), before);
  assert.deepEqual((await api.ok('PUT', '/routes/copy', { routes: listed.routes })).routes, listed.routes);
  await api.ok('DELETE', '/routes/shop');
  assert.equal((await get('http://shop.localhost/items/1')).status, 404);
});

test("every node serves a domain at once, except at the node's own names, and so does a restored cluster", async () => {
  using cluster = await SimulatedCluster.of(1);
  const master = cluster.first;
  const { api } = await cluster.join({ functionDomain: 'fn.example.com', allowedHost: ['api.example.com'] });
  const statusesOf = async (host: string) => ({
    master: (await master.api.request('GET', `http://${host}`)).status,
    other: (await api.request('GET', `http://${host}`)).status,
  });
  await api.deploy('web', WEB, { url: 'public' });
  await api.ok('PUT', '/domain-grants/*.example.com', { tenant: 'default' });
  for (const [host, other] of Object.entries({
    'shop.example.com': 200,
    'api.example.com': 404,
    'x.fn.example.com': 404,
  })) {
    await api.ok('PUT', `/domains/${host}`, { target: 'web' });
    assert.deepEqual(await statusesOf(host), { master: 200, other }, host);
  }
  const plan = { repository: 's3:https://s3.test/backups', password: 'a long enough password' };
  await api.ok('PUT', '/backups/plan', { ...plan, access_key_id: 'id', secret_access_key: 'key' });
  await cluster.time.until('a backup', async () => (await api.ok('GET', '/backups/plan')).complete_at);

  await api.ok('DELETE', '/domains/shop.example.com');
  assert.deepEqual(await statusesOf('shop.example.com'), { master: 404, other: 404 });
  await api.ok('DELETE', '/domain-grants/*.example.com?force=true');
  assert.equal((await statusesOf('api.example.com')).master, 404);
  const [copy] = await cluster.restore({ ...plan, address: plan.repository });
  await cluster.time.until('the domain', () =>
    copy.first.api.ok('GET', 'http://shop.example.com').then(() => true),
  );
});
