/** The routes for tenants, and what a tenant sees through other routes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { CertificateView } from '../../../../node/master/certificates/schedule.ts';
import { type Caller, RAW } from '../caller.ts';
import { addTenant, runOf, SLEEPER, WAIT } from '../features/steps.ts';
import { askedOf, column, HANDLER, shareScene, watchAudit } from './scene.ts';

const shared = shareScene();

test('a tenant can be created with limits, listed and deleted', async (t) => {
  const { api, master } = await shared();
  await api.ok('PUT', '/tenants/shop', {});
  const body = { weight: 3, limits: { runs: 8, way_seconds_per_day: 100 } };
  const made = await api.ok('PUT', '/tenants/shop.web', body);
  assert.partialDeepStrictEqual(made, { name: 'shop.web', weight: 3 });
  assert.deepEqual(made.limits, {
    runs: 8,
    ways: null,
    way_seconds_per_day: 100,
    queued: null,
    stored_bytes: null,
  });
  const list = async () =>
    (await api.ok('GET', '/tenants', undefined, { 'fsched-tenant': 'shop.web' })).tenants;
  assert.deepEqual(await list(), [{ ...made, memory_bytes: 0 }]);
  const used = master.tenants.list().map((view) => ({ ...view, wayMs: 6000, wayMsToday: 7500 }));
  t.mock.method(master.tenants, 'list').mock.mockImplementationOnce(() => used);
  assert.partialDeepStrictEqual(await list(), [{ way_seconds: 6, way_seconds_today: 7.5 }]);
  assert.equal((await api.request('DELETE', '/tenants/shop.web')).status, 200);
  assert.equal((await api.request('DELETE', '/tenants/shop.web')).status, 404);
  for (const name of ['Acme', 'a..b', '-a', 'a.b.c.d.e'])
    assert.equal((await api.request('PUT', `/tenants/${name}`, body)).status, 400, name);
});

test("a list has only the objects of the caller's tenant and its sub-tenants", async () => {
  const { node, api } = await shared();
  const tenants = ['acme', 'acme-labs', 'acme.web', 'default'];
  for (const tenant of tenants) {
    await api.ok('PUT', `/tenants/${tenant}`, {});
    const own = node.as({ actsFor: tenant });
    const function_name = 'job';
    const { sha256 } = await own.ok('POST', '/files', HANDLER, RAW);
    await own.ok('PUT', '/projects/p', {
      functions: [{ name: function_name, sha256, file_name: 'main.js' }],
    });
    await own.ok('POST', '/files', 'input', RAW);
    await own.ok('PUT', '/functions/job/aliases/live', { version: 1 });
    await own.ok('POST', '/arrays', { function_name, items: [{}] });
    await own.ok('PUT', '/registries/registry.test', { username: 'u', password: 'password' });
    await own.ok('PUT', '/routes/shop', { routes: [{ method: 'GET', path: '/', function_name }] });
    await own.ok('POST', '/schedules', { name: 's', function_name, cron: '@yearly' });
    await own.ok('POST', '/triggers', { name: 't', queue: tenant, function_name, url: 'amqp://mq.test' });
    await own.ok('POST', '/webhooks', { name: 'w', url: 'https://ci.test/', secret: 'a'.repeat(32) });
  }
  for (const list of [
    'aliases',
    'arrays',
    'files',
    'projects',
    'registries',
    'routes',
    'schedules',
    'triggers',
    'webhooks',
  ]) {
    const tenantsSeen = async (caller: Caller) =>
      column((await caller.ok('GET', `/${list}`))[list.replace('routes', 'route_sets')], 'tenant').sort();
    assert.deepEqual(await tenantsSeen(api), tenants, list);
    assert.deepEqual(await tenantsSeen(node.as({ actsFor: 'acme' })), ['acme', 'acme.web'], list);
  }
});

test('a caller that acts for a tenant reaches the tasks and runs of its sub-tenants, and a token no other tenant', async () => {
  const { node } = await shared();
  const red = await addTenant(node, 'red');
  const web = await addTenant(node, 'red.web');
  const id = await web.upload('f', SLEEPER);
  const run = `/runs/${(await web.ok('POST', WAIT, runOf('f'))).run_id}`;
  for (const [actsFor, status] of Object.entries({ red: 200, 'red.web': 200, 'red.we': 404, default: 404 })) {
    const caller = node.as({ actsFor });
    for (const path of [`/tasks/${id}`, run, `${run}/output`])
      assert.equal((await caller.request('GET', path)).status, status, `${path} as ${actsFor}`);
    assert.equal((await caller.request('DELETE', run)).status, status === 200 ? 409 : 404);
    assert.equal(column((await caller.ok('GET', '/tasks')).tasks, 'task_id').includes(id), status === 200);
  }
  for (const [tenant, status] of Object.entries({ 'red.web': 200, other: 403, A: 400 }))
    assert.equal((await red.request('GET', '/tasks', undefined, { 'fsched-tenant': tenant })).status, status);
  assert.equal((await red.request('DELETE', '/tasks/nothing')).status, 404);
});

test("a tenant's token sees only its own workers and failed deployments", async () => {
  const { node } = await shared();
  const blue = await addTenant(node, 'blue');
  const green = await addTenant(node, 'green');
  for (const caller of [blue, green]) {
    await caller.deploy('broken', HANDLER);
    await assert.rejects(caller.deploy('broken', `${HANDLER} throw new Error();`), /422/);
  }
  const workers = { processes: { mail: 'node main.js' }, scale: { mail: 1 } };
  for (const caller of [blue, green])
    for (const name of ['a', 'b'])
      await caller.deploy(name, `${HANDLER} setTimeout(() => {}, 1e9);`, workers);
  const list = async (query: string) =>
    (await blue.ok('GET', `/process-types${query}`)).process_types.map(
      (each: Record<string, string>) => `${each.tenant}/${each.function_name}`,
    );
  assert.deepEqual(await list(''), ['blue/a', 'blue/b']);
  assert.deepEqual(await list('?function_name=b'), ['blue/b']);
  const failed = async (caller: Caller) => (await caller.ok('GET', '/deployments/failed')).failed_deployments;
  assert.deepEqual(column(await failed(blue), 'tenant'), ['blue']);
  const [{ id }] = await failed(green);
  await green.ok('GET', `/deployments/failed/${id}`);
  assert.equal((await blue.request('GET', `/deployments/failed/${id}`)).status, 404);
});

test("an audit entry names its object's tenant unless that is the default, and is charged to the token's", async () => {
  const { node } = await shared();
  const pink = await addTenant(node, 'pink');
  const audited = watchAudit(node);
  for (const actsFor of ['pink', 'default']) await node.as({ actsFor }).request('DELETE', '/webhooks/ci');
  await pink.request('DELETE', '/functions/none');
  assert.deepEqual(column(audited(), 'subject'), ['pink/ci', 'ci', 'pink/none']);
  assert.deepEqual(column(audited(), 'tenant'), [undefined, undefined, 'pink']);
});

test("a node's warnings are withheld from a tenant's token, but not from an operator who acts for it", async (t) => {
  const { node } = await shared();
  const grey = await addTenant(node, 'grey');
  const { localNode, cluster: service } = node.parts.services;
  const subject = { kind: 'node', tenant: null, name: 'a' };
  const health = { ...localNode.health(), troubles: [{ code: 'other', subject, details: 'secret' }] };
  t.mock.method(localNode, 'health', () => health);
  const view = t.mock.method(service, 'view');
  const seenBy = async (caller: Caller) => {
    view.mock.resetCalls();
    for (const path of ['/cluster', '/cluster/worker/list']) await caller.ok('GET', path);
    return {
      viewers: askedOf(view),
      troubles: (await caller.ok('GET', '/healthz')).troubles,
      metric: /^fsched_troubles (.*)/m.exec((await caller.request('GET', '/metrics')).text)?.[1],
    };
  };
  assert.deepEqual(await seenBy(node.as({ actsFor: 'grey' })), {
    viewers: [null, null],
    troubles: ['secret'],
    metric: '1',
  });
  assert.deepEqual(await seenBy(grey), { viewers: ['grey', 'grey'], troubles: [], metric: '0' });
});

const viewOf = (name: string, tenant: string, kind: CertificateView['kind'] = 'domain'): CertificateView => ({
  name,
  tenant,
  kind,
  state: 'pending',
  expiresAtMs: null,
  error: null,
  retryAtMs: null,
});

test("a tenant sees only its own certificates and its sub-tenants'", async (t) => {
  const { node, api, master } = await shared();
  const tenants = ['gold', 'gold-labs', 'gold.web', 'default'];
  t.mock.method(master.certificates, 'views', () =>
    tenants.map((tenant) => viewOf(`${tenant}.test`, tenant)),
  );
  const listed = async (caller: Caller) =>
    column((await caller.ok('GET', '/domains')).certificates, 'tenant');
  assert.deepEqual(await listed(api), tenants);
  assert.deepEqual(await listed(await addTenant(node, 'gold')), ['gold', 'gold.web']);
});

test("a master without --https knows from the certificates of other nodes' HTTPS and API name", async (t) => {
  const { api, master } = await shared();
  await api.ok('PUT', '/domain-grants/*.example.org', { tenant: 'default' });
  await api.deploy('web', HANDLER, { url: 'public' });
  const put = (name: string) => api.request('PUT', `/domains/${name}.example.org`, { target: 'web' });
  assert.deepEqual(Object.hasOwn((await put('a')).json, 'https'), false);
  t.mock.method(master.certificates, 'views', () => [
    viewOf('api.example.org', 'default', 'api'),
    viewOf('a.example.org', 'default'),
  ]);
  assert.equal((await put('a')).json.https, true);
  assert.equal((await put('api')).status, 409);
});
