/** Deploys that meet a drain, an outage, a limit or another deploy. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fingerprintOf } from '../../../../../../node/master/budgets/workers/fingerprint.ts';
import type { Task } from '../../../../../../protocols/schema/task.ts';
import { IDS, version, workerCluster } from './fixture.ts';

const scaled = (id: string, worker: number, more: Partial<Task> = {}) =>
  version(id, { scale: { worker } }, more);
const countOf = (id: string, listed: string) => listed.split(`${id}@`).length - 1;

async function haltedRollout(scale: number) {
  const world = workerCluster([scaled('v1', scale)]);
  await world.after(15);
  world.damage('v2');
  world.deploy(scaled('v2', scale));
  await world.after(30);
  return world;
}

test('the last old worker of a halted rollout survives a drain of each node', async () => {
  const { after, apply, counts } = await haltedRollout(2);
  for (const id of Object.values(IDS)) {
    apply({ type: 'member-drain', id, drained: true, atMs: 1 });
    assert.equal(countOf('v1', await after(15)), 1);
    apply({ type: 'member-drain', id, drained: false, atMs: 1 });
  }
  assert.equal(counts.most, 2);
});

test('the old workers of a halted rollout return after an outage', async () => {
  const { after, damage, lifetimes } = await haltedRollout(3);
  damage('v1');
  await after(30);
  lifetimes.delete('v1');
  assert.equal(countOf('v1', await after(70)), 2);
});

test('broken deploys in quick succession cost one worker in all', async () => {
  const { after, damage, deploy, counts } = workerCluster([scaled('v1', 3)]);
  await after(15);
  for (const seconds of [0.1, 0.4, 1, 2, 4, 7]) {
    damage(`broken${seconds}`);
    deploy(scaled(`broken${seconds}`, 3));
    await after(seconds);
  }
  deploy(scaled('v2', 3));
  assert.deepEqual([await after(30), counts], ['v2@a v2@b v2@c', { most: 3, least: 2 }]);
});

test('a fix replaces all crashing workers at once', async () => {
  const { after, damage, deploy } = workerCluster([scaled('v1', 3)]);
  damage('v1');
  await after(30);
  deploy(scaled('v2', 3));
  assert.equal(countOf('v2', await after(3)), 3);
});

test('a rollout under a quota counts as blocked only once it is complete', async () => {
  const { after, deploy, tenant, status } = workerCluster([scaled('v1', 5, { tenant: 'acme' })]);
  tenant('acme', { runs: 4 });
  await after(15);
  deploy(scaled('v2', 5, { tenant: 'acme' }));
  for (let left = 40; left > 0 && status()?.state === 'starting'; left--) await after(1);
  assert.partialDeepStrictEqual(status(), { state: 'blocked', running: 3, outdated: 0 });
});

test('larger workers replace those that hold their CPUs', async () => {
  const { after, deploy } = workerCluster([scaled('v1', 3, { needs: { cpus: 1 } })]);
  await after(15);
  deploy(scaled('v2', 3, { needs: { cpus: 1.5 } }));
  assert.equal(await after(40), 'v2@a v2@b v2@c');
});

test('another image or other dependencies restart a worker', () => {
  const base = scaled('v1', 1);
  const fingerprints = ['a', 'b']
    .flatMap((hash) => [{ image: { sha256: hash } }, { dependencies: { lock: hash } }])
    .map((part) => fingerprintOf({ ...base, deployment: { ...base.deployment, ...part } } as Task, 'worker'));
  assert.equal(new Set(fingerprints).size, 4);
});

test('the master dismisses a replaced worker, but not one that may go on', async () => {
  const { after, deploy, master, stateStore, dropped } = workerCluster([scaled('v1', 1)]);
  await after(15);
  const id = stateStore.blocks.all()[0]?.spec.id ?? assert.fail();
  const workers = [{ id, exits: 0, ranMs: 0, reason: '', upMs: 15_000, isStuck: false }];
  const report = () => master.handle(IDS.a, { type: 'instance-workers', workers });
  assert.deepEqual(await report(), { type: 'instance-workers', dismissed: [] });
  dropped.add(`${IDS.a} instance-released`);
  deploy(scaled('v2', 1));
  await after(2);
  assert.deepEqual(await report(), { type: 'instance-workers', dismissed: [id] });
});

test('a failure is forgotten once a worker stays up', async () => {
  const { after, damage, deploy, lifetimes, status } = workerCluster([scaled('v1', 1)], 1);
  damage('v1');
  await after(10);
  lifetimes.clear();
  await after(30);
  deploy({ ...scaled('v1', 2), id: 'v2' });
  await after(3);
  assert.partialDeepStrictEqual(status(), { state: 'starting', reason: null });
});

async function drainEach({ apply, after }: ReturnType<typeof workerCluster>) {
  for (const id of Object.values(IDS)) {
    apply({ type: 'member-drain', id, drained: true, atMs: 1 });
    await after(3);
    apply({ type: 'member-drain', id, drained: false, atMs: 1 });
  }
}

test('a version that is too large for the nodes or for its share stops no worker, even in a drain', async () => {
  for (const [cpus, nodes] of [
    [4, 3],
    [1.5, 1],
  ] as const) {
    const world = workerCluster([scaled('v1', 3)], nodes);
    await world.after(15);
    world.deploy(scaled('v2', 3, { needs: { cpus } }));
    assert.deepEqual(
      [countOf('v1', await world.after(15)), world.launched.length, world.status()?.state],
      [3, 3, 'blocked'],
    );
    await drainEach(world);
    assert.equal(countOf('v1', await world.after(2)), 3);
  }
});

test('a crashing version on a full cluster takes the CPUs of one new worker, and then restarts nothing', async () => {
  for (const [cpus, left] of [
    [1, 4],
    [2, 3],
  ] as const) {
    const { after, damage, deploy, status, launched } = workerCluster([
      scaled('v1', 5, { needs: { cpus: 1 } }),
    ]);
    const starts = () => launched.filter(({ taskId }) => taskId === 'v1').length;
    await after(15);
    damage('v2');
    deploy(scaled('v2', 5, { needs: { cpus } }));
    await after(50);
    const before = starts();
    assert.deepEqual([countOf('v1', await after(40)), starts(), status()?.state], [left, before, 'failing']);
  }
});

test('old workers give way if their places are too scattered for a larger one', async () => {
  const { after, deploy } = workerCluster([scaled('v1', 3, { needs: { cpus: 0.5 } })]);
  await after(15);
  deploy(scaled('v2', 2, { needs: { cpus: 2 } }));
  assert.equal(countOf('v2', await after(50)), 2);
});

test('a new master falls back on the old version, although its last worker is lost', async () => {
  const { after, silent, elect } = await haltedRollout(2);
  silent.add(IDS.a);
  await after(6);
  elect();
  assert.match(await after(15), /v1@[bc]/);
});

test('a halted rollout that is scaled keeps its good workers', async () => {
  const { after, deploy, damage, status } = await haltedRollout(2);
  for (const [scale, good] of [
    [4, 3],
    [1, 1],
  ] as const) {
    damage(`v2-${scale}`);
    deploy({ ...scaled('v2', scale), id: `v2-${scale}` });
    assert.deepEqual([countOf('v1', await after(15)), status()?.state], [good, 'failing']);
  }
});

test('the old workers of a halted rollout back off during an outage', async () => {
  const { after, damage, launched } = await haltedRollout(3);
  damage('v1');
  await after(300);
  const before = launched.length;
  await after(120);
  assert.ok(launched.length - before <= 12, `${launched.length - before} launches`);
});
