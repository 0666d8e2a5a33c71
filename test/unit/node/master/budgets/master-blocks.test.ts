/** Tests the master's decisions about blocks (budgets of processes on one node) that reserve no CPU. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BATCH_MS } from '../../../../../node/master/budgets/call-evidence.ts';
import { fenceOf } from '../../../../../protocols/schema/budget.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { statusOf } from '../../../../support/builders/scheduling.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { notice } from '../runs/scheduling-fixture.ts';
import { masterRig } from './master-rig.ts';

const f = handlerTask('f', { idleTimeoutMs: 2000, maxInstances: 100 });
const use = (processes: number) => ({
  uses: [{ taskId: 'f', domain: 0, cpuShare: 1, cpus: 0, memoryBytes: null, samples: [], processes }],
});

test("a function's process budgets grow with load, and the newest ends first after the idle timeout", async () => {
  const { report, blocks, pass, tell, world } = masterRig([
    handlerTask('f', { idleTimeoutMs: 2000, concurrency: 2, maxInstances: 100 }),
  ]);
  assert.deepEqual([await report({ f: 2, gone: 1 }, use(50)), blocks()], [[], ['f a active 4']]);
  await report({ f: 5 });
  await pass(3000);
  assert.deepEqual([blocks(), world.held.size], [['f a active 4', 'f a active 8'], 0]);
  assert.deepEqual(world.events, ['uses of a', 'runs after 0', 'runs after 0']);
  await report({ f: 4 });
  await pass(2000);
  assert.equal(await tell('instance-released', 'i2'), 'refused');
  await pass(250);
  assert.deepEqual(blocks(), ['f a active 4', 'f a draining 8']);
  assert.deepEqual([await tell('instance-released', 'i2'), blocks()], ['ok', ['f a active 4']]);
});

test('when a function lacks capacity, the master tells the router whether waiting can help', async () => {
  const limited = { ...f, maxRunning: 5 };
  for (const [task, change, expected] of [
    [f, { offers: [] }, 'no-node: no room'],
    [f, { build: 'building' }, 'busy: building'],
    [limited, { limit: 'at its limit' }, 'busy: at its limit'],
    [limited, { limit: 'at its limit', isOverQuota: true }, 'quota: no room'],
    [{ ...f, needs: { cpus: 1 } }, { free: 0 }, 'busy: no room'],
  ] as const) {
    const { report, world } = masterRig([task]);
    Object.assign(world, change);
    assert.deepEqual([await report({ f: 1 }), await report({ f: 0 })], [[expected], []]);
  }
  const { report, world, blocks } = masterRig([f]);
  world.limit = 'applies only to limited functions';
  assert.deepEqual([await report({ f: 1 }), blocks()], [[], ['f a active 2']]);
});

test('the master avoids a node that cannot start a function, and ignores its process budget, for 5 s', async () => {
  const { report, blocks, tell, pass, stateStore } = masterRig([handlerTask('f', { maxInstances: 1 })]);
  await report({ f: 1 });
  assert.deepEqual(
    [await tell('instance-unfit', 'i1'), await tell('instance-unfit', 'i1')],
    ['ok', 'refused'],
  );
  await pass(4750);
  assert.deepEqual([await report({ f: 1 }), blocks()], [['no-node: broken'], ['f a draining 1']]);
  await pass(250);
  assert.equal(stateStore.blocks.all().length, 1, 'the draining block counts again');
  await tell('instance-released', 'i1');
  assert.deepEqual(blocks(), ['f a active 1']);
});

test("the master moves a process budget off a stopping node at once, and drops a silent node's in 5 s", async () => {
  const small = handlerTask('f', { maxInstances: 1 });
  const leaving = masterRig([small], { nodes: ['a', 'b'] });
  await leaving.report({ f: 1 });
  leaving.world.offers.reverse();
  leaving.stopNodes();
  Object.assign(leaving.world.offers[1] ?? {}, { takesRuns: false, cpus: 1, freeCpus: 0 });
  await leaving.pass(250);
  assert.deepEqual(leaving.blocks(), ['f a draining 1', 'f b idle pre']);
  await leaving.pass(250);
  assert.deepEqual(leaving.blocks(), ['f a draining 1', 'f b active pre']);

  const { report, world, pass, blocks } = masterRig([handlerTask('f')], { nodes: ['a', 'b'] });
  await report({ f: 1 });
  world.offers.shift();
  await pass(5000);
  assert.deepEqual(blocks(), ['f a active 2', 'f b active 2']);
  await pass(250);
  assert.deepEqual(blocks(), ['f b active 2']);
});

test("at the instance limit, the master moves a node's unusable process budgets away one at a time", async () => {
  const { report, blocks, world, pass, tell } = masterRig([handlerTask('f', { maxInstances: 16 })]);
  await report({ f: 10 }, use(50));
  await report({ f: 6 }, use(1));
  assert.deepEqual(blocks(), Array(4).fill('f a active 4'));
  world.offers.push({ ...(world.offers[0] ?? assert.fail()), node: 'b' });
  await pass(1000);
  assert.deepEqual(blocks(), [...Array(3).fill('f a active 4'), 'f a draining 4']);
  await tell('instance-released', 'i4');
  assert.equal(blocks()[3], 'f b active 2');
});

test('minimum instances follow the live version, fit the CPUs, and replace idle process budgets', async () => {
  const first = handlerTask('f', { minInstances: 99, maxInstances: 99, idleTimeoutMs: 1000 });
  const { blocks, pass, apply } = masterRig([first]);
  await pass(6000);
  assert.deepEqual(blocks(), Array(16).fill('f a active pre'));
  apply({ type: 'task-create', task: { ...handlerTask('f', { minInstances: 1 }), id: 'f2' } });
  await pass(1500);
  assert.deepEqual(blocks(), [...Array(16).fill('f a draining pre'), 'f2 a active pre']);

  const full = masterRig([handlerTask('f', { minInstances: 1, maxInstances: 1 })]);
  await full.report({ f: 1 });
  await full.pass(500);
  assert.deepEqual(full.blocks(), ['f a active 1']);
  await full.report({});
  await full.pass(250);
  assert.deepEqual(full.blocks(), ['f a draining 1']);
});

test("a deleted function's process budgets drain, but end on a forced deletion or a node failure", async () => {
  for (const how of ['force', 'lost']) {
    const { report, blocks, pass, apply, master, world } = masterRig([f]);
    await report({ f: 1 });
    apply({ type: 'task-delete', taskId: 'f' });
    await pass(1000);
    assert.deepEqual([blocks(), world.commits.length], [['f a draining 2'], 2]);
    if (how === 'force') master().endCalls('f');
    else world.offers = [];
    await (how === 'force' ? settled() : pass(5250));
    assert.deepEqual(blocks(), []);
  }
});

test('an instance starts with the latest prediction after a failover, and drains if its dispatch fails', async () => {
  const { benchmark, report, world, pass, record, master, elect, blocks } = masterRig([handlerTask('f')]);
  const order = () => master().handle('a', { type: 'instance-order', ...fenceOf(record('i1')) });
  await report({ f: 1 }, {}, 7);
  await report({});
  elect();
  assert.partialDeepStrictEqual(await order(), { dispatch: { runId: 'i1', inputSize: 7, ways: 2 } });
  benchmark('f', 5);
  await pass(1750);
  assert.equal(record('i1').assignment.ways, 2);
  await pass(750);
  assert.deepEqual([record('i1').assignment.ways, record('i1').generation], [5, 2]);
  await report({ f: 1 }, {}, 9);
  await pass(250);
  assert.partialDeepStrictEqual(await order(), { dispatch: { runId: 'i1', inputSize: 9 } });
  world.orderFault = 'no key';
  assert.partialDeepStrictEqual(await order(), { type: 'refused', code: 'NO_KEY' });
  await settled();
  assert.deepEqual(blocks(), ['f a draining 2']);
});

test('the master commits call usage every 5 s, omitting deleted tenants', async () => {
  const usage = ['default', 'red', 'late', 'gone'].map((tenant) => ({
    tenant,
    calls: 1,
    callMs: 2,
    wayMs: 3,
  }));
  const { report, pass, quota, apply, world } = masterRig([]);
  for (const name of ['red', 'gone']) quota(name, null);
  await report({}, { usage });
  quota('late', null);
  apply({ type: 'tenant-delete', name: 'gone' });
  quota('gone', null);
  await pass(10_000);
  const expected = usage.slice(0, 2);
  assert.deepEqual(
    world.commits.map((each) => 'usage' in each && each.usage),
    [expected],
  );
  for (const name of ['red', 'late', 'gone']) apply({ type: 'tenant-delete', name });
  await report({}, { usage });
  await pass(5000);
  assert.equal(world.commits.length, 2);
});

test("a loading version gets process budgets like the old version's, but inactive ones under a limit", async () => {
  for (const [changes, expected] of [
    [{}, ['f2 a active pre', 'f2 a active 2']],
    [{ maxRunning: 9 }, ['f2 a idle pre', 'f2 a idle pre']],
  ] as const) {
    const { report, blocks, apply, master, pass } = masterRig([{ ...f, ...changes }], { nodes: ['a'] });
    await report({ f: 2 }, use(3));
    const before = blocks();
    apply({
      type: 'task-create',
      task: { ...handlerTask('f', { minInstances: 1, idleTimeoutMs: 1000 }), ...changes, id: 'f2' },
    });
    const stopping = new AbortController();
    const loaded = master().load('f2', { replaces: 'f', signal: stopping.signal });
    await pass(2000);
    assert.deepEqual(blocks(), [...before, ...expected]);
    stopping.abort();
    await loaded;
    await pass(1500);
    assert.deepEqual(
      blocks()
        .slice(-2)
        .map((block) => block.includes('draining')),
      [false, true],
    );
  }
});

test("the call times in a node's reports are committed for a benchmarked function", async () => {
  const { report, benchmark, world, clock } = masterRig([f]);
  world.status = statusOf(notice('a', 16, 4));
  benchmark('f', 2);
  const cache = { class: 'shared', ways: 16, mask: null, enforcement: 'unenforced' };
  const samples = Array(3).fill({ inputSize: 4, cpuMs: 500, cache });
  clock.advance(BATCH_MS);
  await report({}, { uses: use(1).uses.map((each) => ({ ...each, samples })) });
  assert.partialDeepStrictEqual(world.commits, [
    { type: 'call-times', series: [{ taskId: 'f', inputSize: 4 }] },
  ]);
});

test('a function gets its block at once if its load was reported before the master knew it', async () => {
  const { report, apply, blocks } = masterRig([]);
  await report({ f: 1 });
  apply({ type: 'task-create', task: f });
  await report({ f: 1 });
  assert.deepEqual(blocks(), ['f a active 2']);
});

test('no shortage is reported if only the margin above the calls is missing', async () => {
  const { report, world, blocks } = masterRig([f]);
  await report({ f: 1 });
  world.build = 'building';
  assert.deepEqual([await report({ f: 2 }), blocks()], [[], ['f a active 2']]);
  assert.deepEqual(await report({ f: 3 }), ['busy: building']);
});

test('a master that has stepped down does not replace a released block', async () => {
  const { report, tell, blocks, master } = masterRig([f], { nodes: ['a', 'b'] });
  await report({ f: 1 });
  await tell('instance-unfit', 'i1');
  master().stop();
  assert.deepEqual([await tell('instance-released', 'i1'), blocks()], ['ok', []]);
});

test('an unfit node stays avoided when the function has neither calls nor blocks in between', async () => {
  const { report, tell, pass } = masterRig([f]);
  await report({ f: 1 });
  await tell('instance-unfit', 'i1');
  await tell('instance-released', 'i1');
  await report({});
  await pass(1000);
  assert.deepEqual(await report({ f: 1 }), ['no-node: broken']);
});

test('the minimum retains the preloaded instance, and not an older block', async () => {
  const { report, pass, blocks } = masterRig([handlerTask('f', { minInstances: 1, idleTimeoutMs: 1000 })]);
  await report({ f: 1 });
  await report({});
  await pass(2000);
  assert.deepEqual(blocks(), ['f a draining 2', 'f a active pre']);
});

test('of two functions that need another CPU, the one that got one longer ago goes first', async () => {
  for (const [early, late] of ['fg', 'gf']) {
    assert.ok(early && late);
    const tasks = ['f', 'g'].map((name) => ({ ...handlerTask(name), needs: { cpus: 1 } }));
    const { report, pass, blocks, world } = masterRig(tasks);
    await pass(250);
    await report({ [early]: 1 });
    await pass(250);
    await report({ [early]: 1, [late]: 1 });
    world.free = 1;
    await report({ f: 2, g: 2 });
    assert.deepEqual(blocks().slice(2), [`${early} a active cpu`]);
  }
});

test('the removal of a reserved block frees its CPU, also if an earlier master proposed it', async () => {
  const { report, apply, record, world } = masterRig([{ ...f, needs: { cpus: 1 } }]);
  await report({ f: 1 });
  assert.equal(world.held.size, 1);
  apply({ type: 'instance-remove', ...fenceOf(record('i1')), atMs: 0 });
  assert.equal(world.held.size, 0);
});

test('a limited function activates its idle instances at once, and never holds more than its calls', async () => {
  const task = { ...handlerTask('f', { minInstances: 3 }), maxRunning: 9 };
  const { report, pass, blocks, world } = masterRig([task]);
  world.order = 1;
  await pass(750);
  await report({ f: 2 }, use(1));
  assert.deepEqual(blocks(), ['f a active pre', 'f a active pre', 'f a idle pre']);
  world.offers.push({ ...(world.offers[0] ?? assert.fail()), node: 'b' });
  await pass(500);
  assert.equal(blocks().length, 3);
});

test('an instance that cannot start is logged, unless its version was deleted', async (t) => {
  for (const isDeleted of [false, true]) {
    const { report, tell, apply, dependencies } = masterRig([f]);
    await report({ f: 1 });
    const { mock } = t.mock.method(dependencies.logger, 'warn');
    if (isDeleted) assert.ok(apply({ type: 'task-delete', taskId: 'f', atMs: 1, keepsVersions: true }).ok);
    assert.equal(await tell('instance-unfit', 'i1'), 'ok');
    const warnings = mock.calls.map((call) => call.arguments[1]);
    assert.deepEqual(warnings, isDeleted ? [] : ['instance cannot start']);
    mock.restore();
  }
});
