import assert from 'node:assert/strict';
import { test } from 'node:test';
import { WORKER_GRACE_MS } from '../../../../protocols/schema/process-types.ts';
import { SimulatedCluster } from '../cluster.ts';

const SERVER = 'exports.handler = () => null; setTimeout(() => {}, 1e9);';
const SHOP = { serve: 'node main.js', processes: { worker: 'node main.js', mail: 'node main.js' } };

test('workers follow deploys, rollbacks, the loss of their node and the deletion of their function', async () => {
  using cluster = await SimulatedCluster.of(3);
  const node = await cluster.follower();
  const { api, time } = node;
  const alive = new Map<object, { node: string; label: string }>();
  let starts = 0;
  let most = 0;
  for (const { faults, name } of cluster.nodes)
    faults.intercept = (process, { job, process: settings }) => {
      if (job.kind !== 'worker') return false;
      alive.set(process, { node: name, label: `${job.processType}@${settings.function?.version}` });
      starts += 1;
      most = Math.max(most, alive.size);
      void process.ended.then(() => alive.delete(process));
      return false;
    };
  const untilAlive = (label: string, count: number) =>
    time.until(
      `${count} of ${label}`,
      () => alive.size === count && alive.values().every((each) => each.label === label),
    );
  await api.deploy('shop', SERVER, { ...SHOP, scale: { worker: 3 } });
  await untilAlive('worker@1', 3);
  assert.equal(new Set(alive.values().map((each) => each.node)).size, 3);
  await api.ok('PATCH', '/functions/shop', { environment: { A: '1' } });
  await untilAlive('worker@2', 3);
  await api.ok('POST', '/functions/shop/rollback', { version: 1 });
  await untilAlive('worker@3', 3);

  const master = await cluster.master();
  master.crash();
  for (const [process, each] of alive) if (each.node === master.name) alive.delete(process);
  await untilAlive('worker@3', 3);
  await master.start();
  const { settings } = await api.ok('PATCH', '/functions/shop', { scale: { worker: 0, mail: 1 } });
  assert.deepEqual(settings.scale, { mail: 1, worker: 0 });
  await untilAlive('mail@4', 1);
  await api.ok('PATCH', '/functions/shop', { scale: null });
  await untilAlive('', 0);
  await api.ok('PATCH', '/functions/shop', { scale: { worker: 3 }, always_on: true });
  await untilAlive('worker@6', 3);

  await api.ok('PUT', '/functions/shop/aliases/live', { version: 2 });
  await api.ok('POST', '/schedules', { name: 'nightly', function_name: 'shop@live', cron: '@daily' });
  await api.ok('PUT', '/tenants/acme', {});
  const acme = node.as({ actsFor: 'acme' });
  assert.equal((await acme.request('DELETE', '/functions/shop')).status, 404);
  assert.deepEqual((await acme.ok('GET', '/functions')).functions, []);
  const resources = await api.ok('GET', '/functions/shop/resources');
  assert.partialDeepStrictEqual(resources, {
    versions: [1, 2, 3, 4, 5, 6],
    workers: 3,
    schedules: ['nightly'],
  });
  assert.deepEqual(await api.ok('DELETE', '/functions/shop'), resources);
  await untilAlive('', 0);
  await time.until('no instances', async () => (await api.ok('GET', '/instances')).instances.length === 0);
  assert.deepEqual({ starts, most }, { starts: 14, most: 3 });
  assert.deepEqual((await api.ok('GET', '/functions')).functions, []);
  assert.deepEqual((await api.ok('GET', '/schedules')).schedules, []);
  assert.partialDeepStrictEqual((await api.ok('GET', '/audit')).entries, [
    { action: 'DELETE /functions/:name', subject: 'shop' },
  ]);

  const deploying = assert.rejects(api.deploy('shop', SERVER, { ...SHOP, release: 'node main.js' }));
  const release = await time.until(
    'the release',
    async () => (await api.ok('GET', '/runs?state=running')).runs[0],
  );
  assert.match((await api.request('DELETE', '/functions/shop')).text, /deployment of shop is in progress/);
  const staged = release.task_id ?? assert.fail('the release names no task');
  assert.equal((await api.request('GET', `/tasks/${staged}`)).status, 404, 'a staged version is not shown');
  assert.deepEqual((await api.ok('GET', '/tasks')).tasks, [], 'a staged version is not listed');
  await api.ok('POST', '/runs/cancel', { run_ids: [release.run_id] });
  await deploying;
});

for (const isChanged of [false, true])
  test(`a deleted tenant leaves no worker's block to its namesake${isChanged ? ', although the block changes meanwhile' : ''}`, async (t) => {
    using cluster = await SimulatedCluster.of(1);
    const { api, time, parts, processes, faults } = cluster.first;
    const { stateStore } = parts;
    faults.intercept = (process, { job }) => {
      if (job.kind === 'worker') t.mock.method(process, 'terminate', () => true);
      return false;
    };
    await api.ok('PUT', '/tenants/acme', {});
    const acme = cluster.first.as({ actsFor: 'acme' });
    await acme.deploy('shop', SERVER, { ...SHOP, scale: { worker: 1 } });
    const workers = () => stateStore.blocks.all().filter(({ processType }) => processType === 'worker');
    await time.pass(3000);
    await acme.ok('DELETE', '/functions/shop');
    await time.pass(1000);
    assert.equal(workers().length, 1, 'the worker ignores SIGTERM');
    const outdated = stateStore.removalsOf('acme', 0).map((each) => ({ ...each, generation: 1000 }));
    if (isChanged) t.mock.method(stateStore, 'removalsOf', () => outdated, { times: 1 });
    await api.ok('DELETE', '/tenants/acme');
    assert.deepEqual(stateStore.blocks.all(), []);
    await time.until('the end of the worker', () => processes.size === 0, WORKER_GRACE_MS);
  });

test("a process that outlasts its tenant adds nothing to the namesake's usage", async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api, time, parts } = cluster.first;
  const cpuSeconds = async () =>
    (await api.ok('GET', '/tenants')).tenants.find(({ name }: { name: string }) => name === 'acme')
      .cpu_seconds;
  await api.ok('PUT', '/tenants/acme', {});
  await api.ok('PUT', '/tenants/acme.sub', {});
  const sample = { cpuMs: 2000, memoryBytes: 1 };
  parts.executor.usage.watch({ tenant: 'acme', sample: () => sample, isFrozen: () => false });
  assert.equal((await api.request('DELETE', '/tenants/acme')).status, 409);
  await time.pass(30_000);
  assert.equal(await cpuSeconds(), 2, 'a refused deletion changes nothing');
  await api.ok('DELETE', '/tenants/acme.sub');
  await api.ok('DELETE', '/tenants/acme');
  await api.ok('PUT', '/tenants/acme', {});
  sample.cpuMs = 5000;
  await time.pass(30_000);
  assert.equal(await cpuSeconds(), undefined);
});
