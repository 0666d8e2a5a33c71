import assert from 'node:assert/strict';
import { test } from 'node:test';
import { REST_MS } from '../../../../../node/master/budgets/review-turns.ts';
import { fenceOf } from '../../../../../protocols/schema/budget.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { observationOf } from '../../../../support/builders/observation.ts';
import { assignment, spec } from '../../cluster/state/fixtures.ts';
import { masterRig } from './master-rig.ts';

const guaranteed = (name: string, more = {}) => ({
  ...handlerTask(name),
  settings: { maxSlowdown: 1.05 },
  ...more,
});

async function dispatchOf(rig: ReturnType<typeof masterRig>, id: string) {
  const answer = await rig.master().handle('a', { type: 'instance-order', ...fenceOf(rig.record(id)) });
  return answer.type === 'instance-order' ? answer.dispatch : assert.fail(answer.type);
}

test('the dispatch carries the need of a slowdown target, and the log holds no ways for it', async () => {
  const rig = masterRig([guaranteed('f'), handlerTask('plain')]);
  await rig.report({ f: 1 });
  await rig.report({ f: 1, plain: 1 });
  await rig.pass(1000);
  assert.ok(rig.stateStore.blocks.all().every((each) => !each.isAllocated && each.processes !== 0));
  const needs = async () => [
    (await dispatchOf(rig, 'i1')).guaranteedWays,
    (await dispatchOf(rig, 'i2')).guaranteedWays,
  ];
  assert.deepEqual(await needs(), [4, undefined]);
  assert.equal(rig.record('i1').assignment.ways, 4, 'calls are charged for their need');
  rig.world.neededWays = 16;
  assert.deepEqual(await needs(), [16, undefined]);
});

test('a node without partitions learns of a slowdown target once there is a curve, and no ways are charged for it', async () => {
  const rig = masterRig([guaranteed('f')]);
  Object.assign(rig.world.offers[0] ?? {}, { isPartitioned: false });
  await rig.report({ f: 1 });
  assert.equal((await dispatchOf(rig, 'i1')).guaranteedWays, undefined);
  rig.benchmark('f', 2);
  await rig.pass(500);
  assert.deepEqual([(await dispatchOf(rig, 'i1')).guaranteedWays, rig.record('i1').assignment.ways], [4, 2]);
});

test('the need of a slowdown target follows the largest recent input size', async () => {
  const rig = masterRig([guaranteed('f')]);
  const sizeAfter = async (size: number, ms: number) => {
    await rig.report({ f: 1 }, {}, size);
    await rig.pass(ms);
    return (await dispatchOf(rig, 'i1')).inputSize;
  };
  assert.deepEqual([await sizeAfter(9, 500), await sizeAfter(2, 500)], [9, 9]);
});

test("under a tenant's way limit, processes count their need while half of the limit stays free", async () => {
  for (const [wayLimit, counted] of [
    [16, [4, 4, 1, 1]],
    [6, [4, 1, 1, 1]],
    [3, [1, 1, 1, 1]],
  ] as const) {
    const rig = masterRig([guaranteed('f', { tenant: 'red' })]);
    rig.quota('red', 10);
    rig.world.wayLimit = wayLimit;
    await rig.report({ f: 4 });
    assert.deepEqual([...rig.world.counted.values()], counted);
    rig.world.counted.clear();
    rig.elect();
    assert.deepEqual([...rig.world.counted.values()], counted, 'a new master counts the same');
  }
});

test('a first benchmark lowers the ways that a block counts as, even if it used the whole limit', async () => {
  const rig = masterRig([guaranteed('f', { tenant: 'red' })]);
  rig.quota('red', 10);
  Object.assign(rig.world, { wayLimit: 16, neededWays: 16 });
  await rig.report({ f: 1 });
  assert.deepEqual([...rig.world.counted.values()], [16]);
  rig.world.neededWays = 4;
  rig.benchmark('f', 2);
  await rig.pass(500);
  assert.deepEqual([...rig.world.counted.values()], [4]);
});

test('the master removes the reservations of cache ways that release 0.2.0 made for calls', async () => {
  const rig = masterRig([guaranteed('f')]);
  const instance = {
    spec: spec('old', { taskId: 'f' }),
    assignment: assignment({ node: 'a' }),
    generation: 1,
    isAllocated: true,
    processes: 0,
    state: 'active',
  } as const;
  rig.apply({ type: 'instance-put', instance, atMs: 1 });
  assert.equal(rig.blocks().length, 1);
  await rig.pass(500);
  assert.deepEqual(rig.blocks(), []);
});

/** @param needed the ways for the default target, which need not be the function's */
function observe({ apply, world }: ReturnType<typeof masterRig>, needed: number): void {
  const bounds = { expectedSlowdown: 1, atMost: 1, maxSlowdown: 1.05 };
  const choice = { ...bounds, needed, ways: needed, model: 'm', modelVersion: 1 };
  world.prediction = { mode: 'INOP', ways: needed, choice };
  apply({ type: 'observations-put', observations: [observationOf()] });
}

test('a block follows the observed need, with one log entry for each change', async () => {
  for (const task of [handlerTask('f'), guaranteed('f')]) {
    const rig = masterRig([task]);
    await rig.report({ f: 1 });
    const { generation } = rig.record('i1');
    for (const ways of [10, 3, 3, 5]) {
      rig.world.neededWays = ways;
      observe(rig, task.settings?.maxSlowdown === undefined ? ways : 3);
      await rig.pass(REST_MS + 1000);
      assert.equal(rig.record('i1').assignment.ways, ways);
    }
    assert.equal(rig.record('i1').generation, generation + 3);
  }
});

test('a node without partitions learns of a target as soon as there is an observed curve', async () => {
  const rig = masterRig([guaranteed('f')]);
  Object.assign(rig.world.offers[0] ?? {}, { isPartitioned: false });
  await rig.report({ f: 1 });
  observe(rig, 2);
  assert.equal((await dispatchOf(rig, 'i1')).guaranteedWays, 4);
});
