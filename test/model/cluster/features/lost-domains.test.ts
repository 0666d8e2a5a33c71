/** Each plan names the domains that its change then leaves without a site. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Caller, formOf, RAW } from '../caller.ts';
import { SimulatedCluster } from '../cluster.ts';

const WEB = 'exports.handler = () => ({ statusCode: 200, body: "shop" });';
const LIVE = '/functions/web/aliases/live';

const namedIn = (warnings: readonly string[] = []): string[] =>
  warnings.flatMap((warning) => /\w+\.example\.com/.exec(warning) ?? []);
const planned = async (api: Caller, path: string, body: object): Promise<string[]> =>
  namedIn((await api.ok('POST', path, body)).lost_domains);
const statusOf = async (api: Caller, domain: string): Promise<number> =>
  (await api.request('GET', `http://${domain}`)).status;
const codeOf = async (api: Caller): Promise<object> => ({
  name: 'web',
  sha256: (await api.ok('POST', '/files', WEB, RAW)).sha256,
  file_name: 'main.js',
});

test('a deploy, update, rollback, upload or deletion of a version names the domain that loses its site', async () => {
  using cluster = await SimulatedCluster.of(2);
  const { api } = await cluster.follower();
  const shop = ['shop.example.com'];
  await api.deploy('web', WEB);
  await api.deploy('web', WEB, { url: 'public' });
  await api.ok('PUT', '/domains/shop.example.com', { target: 'web' });
  const code = await codeOf(api);
  assert.deepEqual(await planned(api, '/deployments/plan', code), shop);
  assert.deepEqual(await planned(api, '/deployments/plan', { ...code, keep_settings: true }), []);
  for (const change of [{ update: { url: null } }, { rollback: 1 }, { delete: 2 }])
    assert.deepEqual(await planned(api, '/functions/web/volume-plan', change), shop);
  for (const change of [{ update: { url: 'token' } }, { rollback: 2 }, { delete: 1 }])
    assert.deepEqual(await planned(api, '/functions/web/volume-plan', change), []);
  assert.equal(await statusOf(api, 'shop.example.com'), 200);

  assert.deepEqual(namedIn((await api.deploy('web', WEB)).warnings), shop);
  assert.equal(await statusOf(api, 'shop.example.com'), 404);
  const { task_id: id } = await api.ok('POST', '/functions/web/rollback', { version: 2 });
  assert.deepEqual(namedIn((await api.ok('DELETE', `/tasks/${id}`)).warnings), shop);
  await api.ok('POST', '/functions/web/rollback', { version: 2 });
  const form = formOf({ name: 'web' }, { name: 'main.js', content: 'console.log(1)' });
  assert.deepEqual(namedIn((await api.ok('POST', '/controller/task/new', ...form)).warnings), shop);
  // An upload does not wait for the followers, so ask the master.
  assert.equal((await api.ok('GET', '/domains')).domains[0].status, 'no_url');
});

test("changes of aliases and projects name the domains that lose their site, but not another tenant's", async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api } = cluster.first;
  const routes = [{ method: 'ANY', path: '$default', function_name: 'web', access: 'public' }];
  const functions = [{ ...(await codeOf(api)), url: 'public', alias: 'live' }];
  await api.ok('PUT', '/projects/shop', { functions, http: { routes } });
  await api.ok('PUT', '/domains/live.example.com', { target: 'web@live' });
  await api.ok('PUT', '/domains/shop.example.com', { target: 'routes:shop' });
  await api.ok('PUT', '/tenants/acme', {});
  const plan = (change: object, caller = api) => planned(caller, '/domain-plan', change);
  const alias = { function_name: 'web', name: 'live' };
  assert.deepEqual(await plan({ alias: { ...alias, url: 'none' } }), ['live.example.com']);
  assert.deepEqual(await plan({ delete: 'web@live' }), ['live.example.com']);
  assert.deepEqual(await plan({ delete: 'routes:shop' }), ['shop.example.com']);
  assert.deepEqual(await plan({ project: 'shop' }), ['shop.example.com']);
  assert.deepEqual(await plan({ delete: 'routes:shop' }, cluster.first.as({ actsFor: 'acme' })), []);
  assert.equal((await api.request('POST', '/domain-plan', {})).status, 400);
  const code = await codeOf(api);
  assert.deepEqual(await planned(api, '/deployments/plan', code), []);
  assert.deepEqual(await planned(api, '/deployments/plan?alias=live', code), ['live.example.com']);

  const deployed = await api.ok('PUT', '/projects/shop', { functions: [{ ...code, alias: 'live' }] });
  assert.deepEqual(namedIn(deployed.warnings), ['shop.example.com']);
  assert.deepEqual(namedIn(deployed.functions[0].warnings), ['live.example.com']);
  assert.equal(await statusOf(api, 'shop.example.com'), 404);
  assert.equal(await statusOf(api, 'live.example.com'), 404);
  await api.ok('PUT', LIVE, { version: 1 });
  assert.deepEqual(await plan({ alias: { ...alias, version: 2 } }), ['live.example.com']);
});
