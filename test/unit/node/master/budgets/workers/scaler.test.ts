/** How the master starts, replaces and limits workers. The test acts as the nodes. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { dayOf } from '../../../../../../node/cluster/state/tenants.ts';
import { WARN_AFTER_MS } from '../../../../../../node/master/budgets/workers/status.ts';
import { SUPPORTED_LEVEL } from '../../../../../../protocols/schema/features.ts';
import type { Task } from '../../../../../../protocols/schema/task.ts';
import { NO_LIMITS } from '../../../../../../protocols/schema/tenant.ts';
import { masterRig } from '../master-rig.ts';
import { version } from './fixture.ts';

function rig(scale: Record<string, number>, more: Partial<Task> = {}) {
  const all = masterRig([version('v1', { scale }, more)], { nodes: ['a', 'b'], level: SUPPORTED_LEVEL });
  const records = () => all.stateStore.blocks.all().filter(({ processType }) => processType !== undefined);
  return {
    ...all,
    /** Lists the workers after the next reviews. */
    async workers(ms = 500) {
      for (let left = ms; left > 0; left -= 1000) {
        await all.pass(Math.min(left, 1000));
        for (const { spec, assignment } of records()) {
          const workers = [{ id: spec.id, exits: 0, ranMs: 0, reason: '', upMs: 3_600_000, isStuck: false }];
          await all.master().handle(assignment.node, { type: 'instance-workers', workers });
        }
      }
      return records().map(({ spec, processType, assignment, state }) =>
        [spec.taskId, processType, assignment.node, ...(state === 'active' ? [] : [state])].join(' '),
      );
    },
    /** The oldest draining worker exits. */
    exit: () =>
      all.tell('instance-released', records().find(({ state }) => state === 'draining')?.spec.id ?? ''),
    warning: () =>
      all
        .master()
        .workers.problems()
        .find(({ code }) => code === 'workers-short')?.details ?? null,
  };
}

test('workers are spread over nodes, take no calls, and survive a failover', async () => {
  const { workers, stateStore, elect, report } = rig({ worker: 2, clock: 1, mail: 0 });
  const placed = ['v1 clock a', 'v1 worker b', 'v1 worker a'];
  assert.deepEqual(await workers(), placed);
  assert.deepEqual(stateStore.blocks.ofTask('v1'), []);
  elect();
  await report({ v1: 1 });
  assert.equal(stateStore.blocks.ofTask('v1').length, 1);
  await report({});
  assert.deepEqual(await workers(20_000), placed);
});

test('a new version starts each worker only after an old one has exited, and a staged one starts none', async () => {
  const { workers, apply, exit } = rig({ worker: 2 });
  await workers();
  apply({ type: 'task-create', task: version('staged', { scale: { worker: 3 } }, { staged: true }) });
  assert.deepEqual(await workers(), ['v1 worker a', 'v1 worker b']);
  apply({ type: 'task-create', task: version('v2', { scale: { worker: 2 } }) });
  assert.deepEqual(await workers(5000), ['v1 worker a', 'v1 worker b draining']);
  await exit();
  assert.deepEqual(await workers(), ['v1 worker a', 'v2 worker b'], 'until the new one is reported');
  assert.deepEqual(await workers(), ['v1 worker a draining', 'v2 worker b']);
  await exit();
  assert.deepEqual(await workers(), ['v2 worker b', 'v2 worker a']);
});

test('the workers of a deleted version end before those of the previous one start', async () => {
  const { workers, apply, exit } = rig({ worker: 1 });
  apply({ type: 'task-create', task: version('v2', { scale: { worker: 1 } }) });
  assert.deepEqual(await workers(), ['v2 worker a']);
  apply({ type: 'task-delete', taskId: 'v2' });
  assert.deepEqual(await workers(), ['v2 worker a draining']);
  await exit();
  assert.deepEqual(await workers(), ['v1 worker a']);
  apply({ type: 'task-create', task: version('v3', {}) });
  assert.deepEqual(await workers(), ['v1 worker a draining']);
  await exit();
  assert.deepEqual(await workers(), []);
});

test('a worker moves when its node is lost, drained or unfit, but not during a short silence', async () => {
  const { workers, world, exit, tell, stateStore } = rig({ worker: 1 });
  await workers();
  const [a, b] = world.offers;
  assert.ok(a && b);
  world.offers = [b];
  assert.deepEqual(await workers(4500), ['v1 worker a']);
  assert.deepEqual(await workers(1500), ['v1 worker b']);
  world.offers = [a, { ...b, takesRuns: false }];
  assert.deepEqual(await workers(), ['v1 worker b draining']);
  await exit();
  assert.deepEqual(await workers(), ['v1 worker a']);
  world.offers = [a, b];
  await tell('instance-unfit', stateStore.blocks.all()[0]?.spec.id ?? '');
  assert.deepEqual(await workers(), ['v1 worker a draining']);
  await exit();
  assert.deepEqual(await workers(), ['v1 worker b']);
});

test("workers count against their tenant's limit, leave one process of it, and are charged", async () => {
  const { workers, quota, world, warning, exit } = rig({ worker: 5 });
  quota('default', 4);
  assert.equal((await workers()).length, 3);
  assert.deepEqual([[...world.counted.values()], warning()], [[1, 1, 1], null]);
  await workers(WARN_AFTER_MS);
  assert.match(warning() ?? '', /of type worker .* one process of the quota of default/);
  assert.ok(world.commits.some(({ type }) => type === 'call-usage'));
  quota('default', 3);
  assert.deepEqual(await workers(), ['v1 worker a', 'v1 worker b', 'v1 worker a draining']);
  await exit();
  world.isOverQuota = true;
  assert.deepEqual(await workers(), ['v1 worker a draining', 'v1 worker b draining']);
  assert.match(warning() ?? '', /daily quota/);
});

test('a worker that waits for a slot gets the next one that calls release', async () => {
  const { workers, world, report, blocks, warning } = rig({}, { maxRunning: 2 });
  const all = rig({ worker: 1 }, { maxRunning: 2 });
  await report({ v1: 2 });
  await all.report({ v1: 2 });
  for (const each of [world, all.world]) Object.assign(each, { limit: 'it is full', sharesLimit: true });
  assert.deepEqual([await workers(4000), await all.workers(4000)], [[], []]);
  assert.deepEqual(
    [blocks().join().includes('releasing'), all.blocks().join().includes('releasing')],
    [false, true],
  );
  await all.pass(WARN_AFTER_MS);
  assert.deepEqual([warning(), all.warning()?.endsWith('it is full')], [null, true]);
  all.world.limit = null;
  const before = all.world.commits.length;
  await all.tell('instance-released', 'i1');
  assert.partialDeepStrictEqual(all.world.commits[before + 1], { instance: { processType: 'worker' } });
});

test('a worker with --cpus starts only with a reservation', async () => {
  const { workers, world, blocks, warning } = rig({ worker: 2 }, { needs: { cpus: 1 } });
  world.free = 1;
  await workers(WARN_AFTER_MS + 500);
  assert.deepEqual([blocks(), warning()?.endsWith('no room')], [['v1 a active cpu'], true]);
  world.free = 1;
  await workers();
  assert.deepEqual([blocks().length, warning()], [2, null]);
});

test('workers with --cpus leave room for a release command, unless a silent node hides the size of the cluster', async () => {
  for (const [cpus, expected] of [
    [1, 3],
    [0.5, 6],
    [2, 1],
  ] as const) {
    const { workers, world, warning } = rig({ worker: 9 }, { needs: { cpus } });
    world.offers = world.offers.map((each) => ({ ...each, cpus: 2 }));
    assert.equal((await workers(WARN_AFTER_MS + 500)).length, expected);
    assert.match(warning() ?? '', /the cluster's CPUs/);
    world.offers = world.offers.slice(1);
    assert.doesNotMatch((await workers(2000)).join(), /draining/);
  }
});

test("a worker counts as one way of its tenant's limit", async () => {
  const { workers, apply } = rig({ worker: 5 });
  apply({
    type: 'tenant-put',
    tenant: { name: 'default', weight: 1, limits: { ...NO_LIMITS, ways: 3 }, createdAtMs: 1 },
  });
  assert.equal((await workers()).length, 2);
});

test('an always-on version keeps an instance, which stops soon after the version is replaced', async () => {
  const { pass, blocks, apply } = masterRig([version('v1', { always_on: true })], { level: SUPPORTED_LEVEL });
  await pass(3000);
  assert.deepEqual(blocks(), ['v1 a active pre']);
  apply({ type: 'task-create', task: version('v2', { always_on: true, min_instances: 0 }) });
  await pass(1500);
  assert.deepEqual(blocks(), ['v1 a draining pre']);
});

test('workers and always-on instances are charged while they run, and stop at the daily quota', async () => {
  for (const [config, seconds] of [
    [{ min_instances: 1 }, 0],
    // An instance is charged the two ways of its function's prediction, and a worker one.
    [{ always_on: true }, 20],
    [{ scale: { worker: 2 } }, 20],
  ] as const) {
    const { pass, blocks, world, stateStore, clock } = masterRig([version('v1', config)], {
      level: SUPPORTED_LEVEL,
    });
    await pass(10_000);
    assert.equal(Math.round(stateStore.tenants.wayMsOn('default', dayOf(clock.nowMs())) / 1000), seconds);
    world.isOverQuota = true;
    await pass(2000);
    assert.equal(
      blocks().every((each) => each.includes('draining')),
      seconds > 0,
    );
  }
});

test('a large scale starts over several reviews', async () => {
  const { workers } = rig({ a: 10, b: 10, c: 10, d: 10, e: 10 });
  const first = await workers(250);
  assert.deepEqual([first.length, first.filter((each) => each.startsWith('v1 a')).length], [32, 8]);
  assert.equal((await workers(500)).length, 50);
});
