import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { test } from 'node:test';
import type { Run } from '../../../../client/index.ts';
import type { Caller } from '../caller.ts';
import { SimulatedCluster } from '../cluster.ts';
import { addTenant, runOf, SLEEPER, untilHas, untilWarns, WAIT } from './steps.ts';

const REPORT = runOf('report');
const execution = (task_id: string) => ({ task_id, command: 'node', input_size: 1, unmeasured: true });
const tenantsOf = (rows: readonly { tenant: string }[]) =>
  [...new Set(rows.map(({ tenant }) => tenant))].sort();

/** The operator, two tenants and a sub-tenant each have report@1 and report@2. `sees` is what their listings show. */
async function addNamesakes({ first: node }: SimulatedCluster) {
  const add = async (tenant: string, sees: string[]) => {
    const api = tenant === 'default' ? node.api : await addTenant(node, tenant);
    const v1 = await api.upload('report', '// the same in every tenant');
    const v2 = await api.upload('report', `// ${tenant}`);
    await api.upload(`only-${tenant}`, '//');
    return { tenant, api, admin: node.as({ actsFor: tenant }), v1, v2, sees };
  };
  // Callers that see more tenants come first, so the newest `report` in their listings is never their own.
  const operator = await add('default', ['blue', 'default', 'red', 'red.web']);
  const red = await add('red', ['red', 'red.web']);
  const blue = await add('blue', ['blue']);
  const web = await add('red.web', ['red.web']);
  return { operator, red, blue, web, all: [operator, red, blue, web] };
}

test('names are resolved only in the tenant of the token or header, even if it may list others', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { all } = await addNamesakes(cluster);
  const taskIdsOf = async (api: Caller, function_name: string) => {
    const replies = [
      (await api.request('GET', `/functions/${function_name}`)).json,
      (await api.request('GET', `/predictor/explain?function=${function_name}&input_size=1`)).json,
      (await api.request('POST', WAIT, { function_name })).json,
    ];
    return [...new Set(replies.map((json) => json.task_id ?? json.code))];
  };
  for (const { tenant, api, admin, v1, v2 } of all) {
    for (const caller of [api, admin])
      for (const [name, id] of Object.entries({ report: v2, 'report@1': v1, 'report@3': 'NOT_FOUND' }))
        assert.deepEqual(await taskIdsOf(caller, name), [id], `${name} of ${tenant}`);
    for (const other of all.filter((each) => each.tenant !== tenant)) {
      const stray = { function_name: `only-${other.tenant}` };
      assert.deepEqual(await taskIdsOf(api, stray.function_name), ['NOT_FOUND']);
      assert.equal((await api.ok('POST', '/runs/batch', { runs: [stray] })).runs[0].code, 'NOT_FOUND');
      assert.equal(
        (await api.request('POST', '/schedules', { ...stray, name: 's', cron: '@yearly' })).status,
        404,
      );
    }
  }
  for (const { api, sees } of all)
    for (const list of ['tasks', 'runs'])
      assert.deepEqual(tenantsOf((await api.ok('GET', `/${list}`))[list]), sees);
});

test("a tenant cannot use another tenant's ids", async () => {
  using cluster = await SimulatedCluster.of(1);
  const { red, blue } = await addNamesakes(cluster);
  const { run_id: run } = await blue.api.ok('POST', WAIT, REPORT);
  const requests: Parameters<Caller['request']>[] = [
    ['GET', `/tasks/${blue.v2}`],
    ['PUT', `/tasks/${blue.v2}/limits`, { max_running: 1 }],
    ['DELETE', `/tasks/${blue.v2}`],
    ['GET', `/predictor/explain?task_id=${blue.v2}&input_size=1`],
    ['POST', '/controller/task/run', execution(blue.v2)],
    ['POST', '/controller/task/benchmark', { task_id: blue.v2, command: 'node', input_size: 1 }],
    ['POST', '/submit', { ...REPORT, after: run }],
    ['GET', `/runs/${run}`],
    ['GET', `/runs/${run}/output`],
    ['DELETE', `/runs/${run}`],
  ];
  for (const caller of [red.api, red.admin]) {
    for (const request of requests)
      assert.equal((await caller.request(...request)).status, 404, request.join(' '));
    assert.deepEqual((await caller.ok('GET', `/runs?task_id=${blue.v2}`)).runs, []);
  }
});

test('tenants that use the same idempotency key each get exactly one run of their own', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { operator, red, web, all } = await addNamesakes(cluster);
  const check = async ({ api, v2 }: typeof red, kind: 'submit' | 'batch' | 'run', key: string = kind) => {
    const post = (path: string, body: object) => api.ok('POST', path, body, { 'idempotency-key': key });
    const start = {
      submit: async () => (await post('/submit', REPORT)).run_id,
      batch: async () => (await post('/runs/batch', { runs: [REPORT] })).runs[0].run_id,
      run: async () => (await post('/controller/task/run', execution(v2))).result.id,
    }[kind];
    const id = await start();
    assert.equal((await api.ok('GET', `/runs/${id}`)).task_id, v2, key);
    assert.equal(await start(), id);
  };
  for (const kind of ['submit', 'batch', 'run'] as const) for (const party of all) await check(party, kind);
  // A key that was used for another tenant's task, addressed by id, is still free for the caller's own function.
  for (const party of [operator, red]) {
    await check({ ...party, v2: web.v2 }, 'run', 'by-id');
    await check(party, 'submit', 'by-id');
  }
  // This key equals the hash under which the key of the tenant `red` is stored.
  await check(operator, 'submit', hash('sha256', 'red\nsubmit'));
});

test('each tenant has its own schedules and webhooks of the same name, also after a restart', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { operator, red, blue, all } = await addNamesakes(cluster);
  const schedule = { name: 'nightly', function_name: 'report', cron: '@yearly' };
  for (const { api, tenant } of all.toReversed()) {
    for (const method of ['GET', 'DELETE'])
      assert.equal((await api.request(method, '/schedules/nightly')).status, 404);
    assert.equal((await api.request('POST', '/schedules/nightly/pause', { paused: true })).status, 404);
    assert.equal((await api.ok('POST', '/schedules', schedule)).tenant, tenant);
    assert.equal((await api.ok('POST', '/schedules/nightly/pause', { paused: true })).tenant, tenant);
  }
  const webhook = { name: 'ci', url: 'https://ci.test/', secret: 'a'.repeat(32) };
  const add = async (api: Caller, fields = {}) =>
    (await api.request('POST', '/webhooks', { ...webhook, ...fields })).status;
  for (const { tenant, admin } of [red, blue, { ...operator, admin: operator.api }]) {
    await add(admin, { url: webhook.url + tenant });
    await add(admin, { name: 'reports', url: `${webhook.url}${tenant}-report`, function_name: 'report' });
  }
  assert.equal(await add(red.api, { name: 'new' }), 403);
  assert.equal(await add(red.admin), 409);
  assert.equal(await add(red.admin, { name: 'new', function_name: 'only-default' }), 404);
  assert.equal(await add(red.admin, { name: 'new', function_name: 'report@1' }), 400);
  assert.equal(await add(cluster.first.as({ actsFor: 'green' })), 404);

  await cluster.first.stop();
  await cluster.first.start();
  for (const { api, sees } of all) {
    await api.ok('POST', WAIT, REPORT);
    assert.deepEqual(tenantsOf((await api.ok('GET', '/schedules')).schedules), sees);
  }
  await cluster.time.pass(5000);
  const receivedBy = (path: string) =>
    tenantsOf(
      cluster.world.outside.posts.flatMap(({ url, body }) =>
        url === webhook.url + path ? JSON.parse(body).data : [],
      ),
    );
  for (const { tenant, sees } of [operator, red, blue]) {
    assert.deepEqual(receivedBy(tenant), sees);
    assert.deepEqual(receivedBy(`${tenant}-report`), [tenant]);
  }
});

test("a tenant's limit of one concurrent run survives a failover", async () => {
  using cluster = await SimulatedCluster.of(3);
  const node = await cluster.follower();
  const api = await addTenant(node, 'acme', { limits: { runs: 1 } });
  await api.upload('sleeper', SLEEPER);
  await api.ok('POST', '/runs/batch', { runs: Array(4).fill(runOf('sleeper', 2000)) });
  cluster.first.crash();
  await untilHas(node, '/tenants', { tenants: [{ name: 'acme', ended_runs: 4, running: 0, queued: 0 }] });
  const runs: Run[] = (await api.ok('GET', '/runs?state=succeeded')).runs;
  const times = runs
    .map((run) => [run.started_at, run.finished_at])
    .sort()
    .flat();
  assert.equal(runs.length, 4);
  assert.deepEqual(times, times.toSorted(), 'each run begins after the previous one has finished');
});

test('a tenant sees only its own triggers and their warnings, and cannot add one', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { red, blue } = await addNamesakes(cluster);
  const trigger = { name: 'jobs', queue: 'jobs', function_name: 'report', url: 'amqp://mq.test' };
  assert.equal((await red.api.request('POST', '/triggers', trigger)).status, 403);
  await red.admin.ok('POST', '/triggers', trigger);
  assert.equal((await blue.api.request('GET', '/triggers/jobs')).status, 404);
  assert.deepEqual((await blue.api.ok('GET', '/triggers')).triggers, []);
  cluster.world.outside.fault = () => 'connection refused';
  await cluster.first.stop();
  await untilWarns(await cluster.first.start(), /fsched trigger list/);
  for (const path of ['/cluster', '/cluster/worker/list', '/healthz']) {
    const warns = async ({ api }: typeof red) =>
      (await api.request('GET', path)).text.includes('fsched trigger list');
    assert.deepEqual(
      { own: await warns(red), other: await warns(blue) },
      { own: path !== '/cluster/worker/list', other: false },
      path,
    );
  }
});
