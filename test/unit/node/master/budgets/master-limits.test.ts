/**
 * Tests how blocks (budgets of processes on one node) share capacity with runs and with each other. These blocks count
 * against a concurrency limit or reserve CPUs.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { masterRig } from './master-rig.ts';

const reserving = (name: string, more = {}) => ({ ...handlerTask(name), needs: { cpus: 1 }, ...more });
const limited = (name: string, more = {}) => ({ ...handlerTask(name), maxRunning: 9, ...more });

test("the master holds a function's CPU reservation from its proposal until the node releases it", async () => {
  const { report, blocks, pass, tell, world, elect } = masterRig([reserving('f')]);
  const reported = report({ f: 2 });
  assert.deepEqual([...world.held.values()], ['pending', 'pending']);
  await reported;
  await report({ f: 1 });
  assert.deepEqual(world.events, ['arrive default', 'runs after 2']);
  world.held.clear();
  elect();
  assert.deepEqual([...world.held.values()], ['committed', 'committed']);
  await report({ f: 1 });
  await pass(5500);
  assert.deepEqual([blocks(), world.held.size], [['f a active cpu', 'f a releasing cpu'], 2]);
  await tell('instance-released', 'i2');
  world.events.length = 0;
  await pass(5000);
  assert.deepEqual(
    [blocks()[1], [...world.held.keys()], world.events],
    ['f a idle pre', ['i1'], ['charged i1']],
  );
  await report({ f: 2 });
  assert.deepEqual(blocks(), Array(2).fill('f a active cpu'));
});

test('in a full cluster, a function that reserves CPUs still gets one process, unless it has a limit', async () => {
  for (const [task, expected] of [
    [reserving('f'), ['f a idle pre']],
    [reserving('f', { maxRunning: 9 }), []],
  ] as const) {
    const { report, blocks, pass, world } = masterRig([task]);
    world.free = 0;
    await report({ f: 3 });
    await pass(1000);
    assert.deepEqual(blocks(), expected);
  }
});

test('scarce CPUs go to tenants by fair share, and then to the function with the fewest processes', async () => {
  for (const [tenant, expected] of [
    ['default', 'f,f,g,g'],
    ['acme', 'f,g,g,g'],
  ] as const) {
    const { report, blocks, world } = masterRig([reserving('f'), reserving('g', { tenant })]);
    world.free = 4;
    await report({ f: 3, g: 3 });
    assert.equal(
      blocks()
        .map((block) => block[0])
        .sort()
        .join(),
      expected,
    );
  }
});

test("a function's first process budget outranks its tenant's runs, except just after being released", async () => {
  for (const task of [reserving('f'), limited('f')])
    for (const [order, before] of [
      [-1, 2],
      [0, 1],
      [1, 0],
    ] as const) {
      const { report, world } = masterRig([task]);
      world.order = order;
      await report({ f: 2 });
      assert.deepEqual([world.events.at(-1), world.held.size], [`runs after ${before}`, 2]);
    }
  const { report, world, pass, tell, blocks } = masterRig([reserving('f')]);
  Object.assign(world, { order: 0, hasQueuedRuns: true });
  await report({ f: 1 });
  await pass(2750);
  assert.deepEqual(blocks(), ['f a active cpu']);
  world.free = 0;
  await pass(250);
  world.free = 1;
  await tell('instance-released', 'i1');
  assert.deepEqual([world.events.at(-1), blocks()], ['runs after 0', ['f a active cpu']]);
});

test('a process budget is released after its time slice only if other work waits for its resources', async () => {
  for (const [f, g, change, expected] of [
    [reserving('f'), reserving('g'), { free: 0 }, 'releasing'],
    [reserving('f'), limited('g'), { limit: 'l', sharesLimit: true, blocksRuns: true }, 'active'],
    [reserving('f'), reserving('g'), { free: 0, isOverQuota: true }, 'active'],
    [limited('f'), reserving('g'), { free: 0, hasQueuedRuns: true }, 'active'],
    [limited('f'), limited('g'), { limit: 'l' }, 'active'],
    [limited('f'), limited('g'), { limit: 'l', sharesLimit: true }, 'releasing'],
    [limited('f'), limited('g', { tenant: 'red' }), { limit: 'l', sharesLimit: true }, 'active'],
    [limited('f'), handlerTask('g'), { blocksRuns: true }, 'releasing'],
    [limited('f'), handlerTask('g'), { isOverQuota: true }, 'releasing'],
    [limited('f'), handlerTask('g'), { isOverLimit: true }, 'releasing'],
    [handlerTask('f'), limited('g'), { isOverLimit: true, limit: 'l', sharesLimit: true }, 'active'],
    [reserving('f'), handlerTask('g'), { free: 0 }, 'active'],
  ] as const) {
    const { report, world, pass, record } = masterRig([f, g]);
    await report({ f: 1 });
    Object.assign(world, change);
    await report({ f: 2, g: 1 });
    await pass(3000);
    assert.equal(record('i1').state, expected, JSON.stringify(change));
  }
});

test('a new quota drains oversized process budgets, and the master reactivates idle budgets first', async () => {
  const { report, world, quota, pass, blocks, tell } = masterRig([handlerTask('f')]);
  await report({ f: 1 });
  quota('default', 1);
  assert.deepEqual([...world.held], [['i1', 'processes']]);
  Object.assign(world, { isOverLimit: true, limit: 'l' });
  await pass(250);
  assert.deepEqual(blocks(), ['f a draining 2']);
  world.limit = null;
  await tell('instance-released', 'i1');
  world.limit = 'l';
  await pass(250);
  await tell('instance-released', 'i2');
  assert.deepEqual([blocks(), world.held.size], [['f a idle 1'], 0]);
  Object.assign(world, { isOverLimit: false, limit: null });
  await pass(250);
  assert.deepEqual([blocks(), [...world.held.keys()]], [['f a active 1'], ['i2']]);
});

test('a function without a limit holds nothing, and its new limit counts the processes that it has', async () => {
  const { report, world, apply } = masterRig([handlerTask('f')]);
  await report({ f: 1 });
  apply({ type: 'task-limit', taskId: 'f', maxRunning: 9 });
  assert.deepEqual([...world.counted], [['i1', 2]]);
  apply({ type: 'task-limit', taskId: 'f', maxRunning: null });
  assert.deepEqual([...world.counted], []);
});

test('a call that a function waits for gets a process beyond the quota, one at a time', async () => {
  const { report, blocks, world } = masterRig([limited('f')]);
  await report({ f: 1 });
  world.limit = 'default may have 1 runs at the same time';
  const processesAfter = async (isAwaited: boolean) => {
    const load = { taskId: 'f', concurrency: 5, inputSize: null, ...(isAwaited && { isAwaited }) };
    await report({}, { loads: [load] });
    return blocks().length;
  };
  assert.equal(await processesAfter(true), 1, 'the excess is used up');
  world.mayExceedQuota = true;
  assert.equal(await processesAfter(false), 1, 'only clients wait');
  assert.equal(await processesAfter(true), 2);
});

test('a process beyond the quota is taken back only after its call has had time to reach it', async () => {
  const { report, blocks, world, pass } = masterRig([limited('f')]);
  Object.assign(world, { limit: 'l', mayExceedQuota: true });
  await report({}, { loads: [{ taskId: 'f', concurrency: 1, inputSize: null, isAwaited: true }] });
  world.isOverLimit = true;
  await report({ f: 1 });
  await pass(2000);
  assert.deepEqual(blocks(), ['f a active 1']);
  await pass(2000);
  assert.deepEqual(blocks(), ['f a releasing 1']);
});
