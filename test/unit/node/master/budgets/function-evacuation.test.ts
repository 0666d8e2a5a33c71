/** The master's decisions when node `a` leaves. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MAX_LOADS_PER_TENANT } from '../../../../../node/calls/routing/load-turns.ts';
import { STOP_HANDOVER_MS } from '../../../../../node/calls/routing/policy.ts';
import { RETRY_MS } from '../../../../../node/master/budgets/function-evacuation.ts';
import { MOVE_WAIT_MS } from '../../../../../node/master/budgets/function-move.ts';
import { FunctionScaler } from '../../../../../node/master/budgets/function-scaler.ts';
import { fenceOf } from '../../../../../protocols/schema/budget.ts';
import { SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { noticeOf } from '../../../../support/builders/entities.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { offerOf } from '../../../../support/builders/scheduling.ts';
import { assignment, finish, spec } from '../../cluster/state/fixtures.ts';
import { masterRig } from './master-rig.ts';

const F = handlerTask('f');
const LOADING = ['f a active 2', 'f b idle pre'];
const MOVED = ['f a draining 2', 'f b idle pre'];
const COLD = ['f a draining 2'];

/** Each function has had a call on `a`, and is quiet. The other nodes have joined since. */
async function setUp(tasks: readonly Task[] = [F], { others = ['b'], level = SUPPORTED_LEVEL } = {}) {
  const rig = masterRig(tasks, { level });
  const { world } = rig;
  await rig.pass(250);
  await rig.report(Object.fromEntries(tasks.map(({ id }) => [id, 1])));
  await rig.report({});
  world.offers.push(...others.map((node) => offerOf(node, { takesRuns: true })));
  const after = async (ms: number): Promise<string[]> => {
    await rig.pass(ms);
    return rig.blocks();
  };
  const drain = (isDrained = true): Promise<string[]> => {
    world.offers[0] = offerOf('a', { takesRuns: !isDrained });
    return after(500);
  };
  const gossip = (fields: Parameters<typeof noticeOf>[1]): void => {
    world.status = { notice: noticeOf('a', fields), receivedAtMs: 0, aheadMs: 0, isStalled: false };
  };
  const stop = (freeMemoryBytes = 4): Promise<string[]> => {
    gossip({ takesRuns: false, memoryBytes: 4, freeMemoryBytes });
    return drain();
  };
  const progress = () => {
    const { inProgress, obstacles } = rig.master().drains.progressOf('a');
    return { inProgress, obstacles: obstacles.length };
  };
  return { ...rig, after, drain, stop, gossip, progress };
}

test('the old block stays until the new node has loaded the function', async () => {
  const { world, drain, after } = await setUp();
  assert.deepEqual(await drain(), LOADING);
  world.loads.set('b', 'partial');
  assert.deepEqual(await after(10_000), LOADING);
  world.loads.set('b', 'loaded');
  assert.deepEqual(await after(250), MOVED);
});

test("a slow load continues without a stopping node's block", async () => {
  const { stop, after } = await setUp();
  await stop();
  assert.deepEqual(await after(STOP_HANDOVER_MS - 500), LOADING);
  assert.deepEqual(await after(250), MOVED);
  assert.deepEqual(await after(2 * MOVE_WAIT_MS), MOVED);
});

test("a drained node's block outlasts a slow load, also with a low disk, but not the node's stop", async () => {
  const { drain, after, gossip, progress } = await setUp([handlerTask('f', { idleTimeoutMs: 600_000 })]);
  gossip({ takesRuns: false, lowDisk: { takesCalls: true } });
  await drain();
  await after(MOVE_WAIT_MS - 1000);
  assert.deepEqual(progress(), { inProgress: true, obstacles: 0 });
  assert.deepEqual(await after(MOVE_WAIT_MS), LOADING);
  assert.deepEqual(progress(), { inProgress: false, obstacles: 1 });
  gossip({ takesRuns: false });
  assert.deepEqual(await after(250), MOVED);
});

test('a drain loads first even at the maximum, with always-on work, and on a node that is short of memory', async () => {
  const single = handlerTask('f', { maxInstances: 1 });
  const { drain, gossip } = await setUp([{ ...single, settings: { ...single.settings, alwaysOn: true } }]);
  gossip({ memoryBytes: 4, freeMemoryBytes: 1 });
  assert.deepEqual(await drain(), ['f a active 1', 'f b idle pre']);
});

test('a drain keeps a replaced version that still has calls', async () => {
  const { apply, report, drain } = await setUp();
  apply({ type: 'task-create', task: { ...F, id: 'next', createdAtMs: F.createdAtMs + 1 } });
  await report({ f: 1 });
  assert.deepEqual(await drain(), LOADING);
});

test('a stop stays within the maximum number of instances, and retains an old block if it can', async () => {
  for (const [maxInstances, expected] of [
    [1, ['f a draining 1', 'f b idle pre']],
    [2, ['f a active 1', 'f a draining 1', 'f b idle pre']],
  ] as const) {
    const { stop } = await setUp([handlerTask('f', { maxInstances })]);
    assert.deepEqual(await stop(), expected);
  }
});

test('a volume, always-on work in a stop, a newer version and a used-up quota each rule the load out', async () => {
  const mounting = await setUp([{ ...F, settings: { volumes: [{ name: 'data', path: '/data' }] } }]);
  assert.deepEqual(await mounting.drain(), COLD);
  const alwaysOn = await setUp([{ ...F, settings: { alwaysOn: true } }]);
  assert.deepEqual(await alwaysOn.stop(), COLD);
  const replaced = await setUp();
  replaced.apply({ type: 'task-create', task: { ...F, id: 'next', createdAtMs: F.createdAtMs + 1 } });
  assert.deepEqual(await replaced.drain(), COLD);
  const unfunded = await setUp();
  unfunded.world.isOverQuota = true;
  assert.deepEqual(await unfunded.drain(), COLD);
});

test('in a stop, only a function with calls is loaded on a node that is short of memory', async () => {
  for (const [calls, expected] of [
    [{}, COLD],
    [{ f: 1 }, LOADING],
  ] as const) {
    const { stop, report } = await setUp();
    await report(calls);
    assert.deepEqual(await stop(1), expected);
  }
});

test('in a stop, a quiet function is not loaded on a node whose calls use half of its CPUs', async () => {
  const { stop, master, world } = await setUp();
  const work = (world.offers[1]?.cpus ?? 0) / 2;
  for (let count = 0; count < 20; count++)
    await master().handle('b', { type: 'instance-load', loads: [], usage: [], uses: [], work });
  assert.deepEqual(await stop(), COLD);
});

test('a function that does not load stays on a drained node, and is tried again after a pause', async () => {
  const { world, drain, after, tell, progress } = await setUp();
  world.loads.set('b', 'failed');
  await drain();
  await tell('instance-released', 'i2');
  assert.deepEqual(await after(RETRY_MS - 1000), ['f a active 2']);
  assert.deepEqual(progress(), { inProgress: false, obstacles: 1 });
  world.loads.set('b', 'loaded');
  assert.deepEqual(await after(1500), MOVED);
  await tell('instance-released', 'i1');
  assert.deepEqual(progress(), { inProgress: false, obstacles: 0 });
});

test('a function that does not load is tried once on each node, and then leaves a stopping one', async () => {
  const { world, stop, after } = await setUp([F], { others: ['b', 'c'] });
  world.loads.set('b', 'failed');
  assert.deepEqual(await stop(), ['f a active 2', 'f b draining pre', 'f c idle pre']);
  world.loads.set('c', 'failed');
  assert.deepEqual(await after(500), ['f a draining 2', 'f b draining pre', 'f c draining pre']);
});

test('a function tries another node when the new one falls silent', async () => {
  const { world, drain, after } = await setUp([F], { others: ['b', 'c'] });
  await drain();
  world.offers.splice(1, 1);
  assert.deepEqual(await after(1000), ['f a active 2', 'f b draining pre', 'f c idle pre']);
});

test('an undrain ends the move, and the next drain begins another', async () => {
  const { drain, tell } = await setUp();
  await drain();
  assert.deepEqual(await drain(false), ['f a active 2', 'f b draining pre']);
  await tell('instance-released', 'i2');
  assert.deepEqual(await drain(), LOADING);
});

test("a node's return does not end a move whose old block has gone", async () => {
  const { drain, stop } = await setUp([handlerTask('f', { maxInstances: 1 })]);
  await stop();
  assert.deepEqual(await drain(false), ['f a draining 1', 'f b idle pre']);
});

test('a new master continues the move without a second instance, and the old one changes nothing', async () => {
  const { world, drain, after, elect } = await setUp([F], { others: ['b', 'c'] });
  await drain();
  elect();
  assert.deepEqual(await after(1000), LOADING);
  world.loads.set('b', 'loaded');
  assert.deepEqual(await after(250), MOVED);
});

test('the deletion of the function ends its move', async () => {
  const { apply, drain, after } = await setUp([F], { others: ['b', 'c'] });
  await drain();
  apply({ type: 'task-delete', taskId: 'f', atMs: 1 });
  assert.deepEqual(await after(1000), ['f a draining 2', 'f b draining pre']);
});

test('quiet functions take turns, also after their old blocks have gone, and one with calls goes first', async () => {
  const tasks = Array.from({ length: MAX_LOADS_PER_TENANT + 3 }, (_, index) => handlerTask(`f${index}`));
  const { world, drain, after, gossip, report, stateStore, tell } = await setUp(tasks);
  const busy = tasks.at(-1)?.id ?? assert.fail();
  const loading = (): string[] => [...new Set(stateStore.blocks.onNode('b').map(({ spec }) => spec.taskId))];
  await report({ [busy]: 1 });
  gossip({ takesRuns: false, memoryBytes: 4, freeMemoryBytes: 4 });
  await drain();
  assert.deepEqual(loading().toSorted(), ['f0', 'f1', busy]);
  await after(STOP_HANDOVER_MS);
  assert.equal(loading().length, MAX_LOADS_PER_TENANT + 1);
  world.offers.shift();
  await after(500);
  for (const { spec } of stateStore.blocks.onNode('a'))
    assert.equal(await tell('instance-released', spec.id), 'ok');
  world.loads.set('b', 'loaded');
  await after(2000);
  assert.equal(loading().length, tasks.length);
});

test('a minimum instance moves to a node that has none', async () => {
  const rig = masterRig([handlerTask('f', { minInstances: 2 })], { nodes: ['a', 'b', 'c'] });
  await rig.pass(1000);
  rig.world.offers[0] = offerOf('a', { takesRuns: false });
  await rig.pass(500);
  assert.deepEqual(rig.blocks(), ['f a active pre', 'f b active pre', 'f c idle pre']);
});

test('a function gets as many new instances as its calls occupy', async () => {
  const { world, drain, report } = await setUp([F], { others: [] });
  await report({ f: 2 });
  world.offers.push(offerOf('b', { takesRuns: true }));
  assert.equal((await drain()).filter((block) => block.startsWith('f b idle')).length, 2);
});

test('a rise in load does not activate the block that is still loading', async () => {
  const { drain, report, blocks } = await setUp();
  await drain();
  await report({ f: 2 });
  assert.deepEqual(blocks().slice(0, 2), LOADING);
  assert.match(blocks()[2] ?? '', /^f b active \d/);
});

test('the master does not forget a function whose load waits for its turn', async () => {
  const { world, apply, record, blocks, scalerDependencies } = await setUp();
  world.offers[0] = offerOf('a', { takesRuns: false });
  const scaler = new FunctionScaler(F, { ...scalerDependencies(), loadTurns: { add() {} } });
  const review = (): boolean => scaler.review({ forCpu: false, forLimit: false });
  review();
  apply({ type: 'instance-remove', ...fenceOf(record('i1')), atMs: 1 });
  assert.deepEqual(blocks(), []);
  assert.equal(review(), true);
});

test('calls get the block that is still loading if no other is left, and a failed load does not take it away', async () => {
  const { world, stop, report, after } = await setUp([handlerTask('f', { maxInstances: 1 })]);
  await stop();
  await report({ f: 1 });
  assert.deepEqual(await after(250), ['f a draining 1', 'f b active pre']);
  world.loads.set('b', 'failed');
  assert.deepEqual(await after(250), ['f a draining 1', 'f b active pre']);
});

test('a function at its maximum does not return to a node that was cut off, once its new block has calls', async () => {
  const { world, clock, report, blocks, after } = await setUp([handlerTask('f', { maxInstances: 1 })]);
  const loads = [{ taskId: 'f', concurrency: 1, inputSize: null, unreachable: ['a'] }];
  const cutOff = world.offers.splice(0, 1);
  for (let count = 0; count < 4; count++) {
    await report({}, { loads });
    await clock.pass(250);
  }
  assert.deepEqual(blocks(), ['f a active 1', 'f b active pre']);
  world.offers.unshift(...cutOff);
  await report({ f: 1 });
  assert.deepEqual(await after(500), ['f a draining 1', 'f b active pre']);
});

test('under a limit, a function gets no more new instances than it had', async () => {
  const { world, drain, report } = await setUp([{ ...F, maxRunning: 1 }]);
  world.limit = 'at its limit';
  await report({ f: 4 });
  assert.deepEqual(await drain(), ['f a active 1', 'f b idle pre']);
});

test('a new block does not expire while it loads', async () => {
  const { drain, after, report } = await setUp([handlerTask('f', { idleTimeoutMs: 2000 })]);
  await report({ f: 1 });
  await drain();
  assert.deepEqual(await after(10_000), LOADING);
});

test('a leaving node that falls silent retains no block', async () => {
  const { world, drain, after, apply } = await setUp();
  await drain();
  world.offers.shift();
  apply({ type: 'member-remove', id: 'a', atMs: 1 });
  assert.deepEqual(await after(1000), MOVED);
});

test('a minimum instance loads first even on a node that is short of memory', async () => {
  const { stop } = await setUp([handlerTask('f', { minInstances: 1 })]);
  assert.match((await stop(1)).join(), /^f a active .*f b idle pre$/);
});

test("one tenant's slow loads do not hold up the move of another tenant's function", async () => {
  const slow = Array.from({ length: MAX_LOADS_PER_TENANT + 1 }, (_, index) => handlerTask(`f${index}`));
  const { apply, quota, report, drain, after, world } = await setUp(slow, { others: [] });
  quota('other', null);
  apply({ type: 'task-create', task: { ...handlerTask('g'), tenant: 'other' } });
  await report({ g: 1 });
  await report({});
  world.offers.push(offerOf('b', { takesRuns: true }));
  await drain();
  assert.ok((await after(2000)).includes('g b idle pre'), 'g is loading');
});

test('a function that has enough on another node gets no block, and retains the old one until that has loaded', async () => {
  for (const maxInstances of [3, 4]) {
    const { world, apply, record, drain, after } = await setUp([handlerTask('f', { maxInstances })], {
      others: ['b', 'c'],
    });
    const old = record('i1');
    const there = { spec: { ...old.spec, id: 'there' }, assignment: { ...old.assignment, node: 'c' } };
    apply({ type: 'instance-put', instance: { ...old, ...there }, atMs: 1 });
    assert.deepEqual(await drain(), ['f a active 1', 'f a active 1', 'f c active 1']);
    world.loads.set('c', 'loaded');
    assert.deepEqual(await after(250), ['f a draining 1', 'f a draining 1', 'f c active 1']);
  }
});

const quietFunctions = (length: number): Task[] => Array.from({ length }, (_, at) => handlerTask(`f${at}`));

test('a function whose calls begin while it waits for its turn is loaded at once, and only once', async () => {
  const { world, drain, after, report } = await setUp(quietFunctions(10));
  const ofLast = async (ms: number) => (await after(ms)).filter((block) => block.startsWith('f9 b'));
  await drain();
  assert.deepEqual(await ofLast(2000), [], 'slow loads are ahead of it');
  await report({ f9: 1 });
  assert.deepEqual(await ofLast(250), ['f9 b idle pre']);
  world.loads.set('b', 'loaded');
  assert.equal((await ofLast(5000)).filter((block) => block.endsWith('pre')).length, 1);
});

test('a function that has waited for its turn does not move to the node that it has left', async () => {
  const { world, drain, after, gossip, stateStore, tell } = await setUp(quietFunctions(6));
  gossip({ takesRuns: false, memoryBytes: 4, freeMemoryBytes: 4 });
  await drain();
  await after(STOP_HANDOVER_MS + 1000);
  for (const { spec } of stateStore.blocks.onNode('a')) await tell('instance-released', spec.id);
  gossip({ takesRuns: true, memoryBytes: 4, freeMemoryBytes: 4 });
  await drain(false);
  for (const node of ['a', 'b']) world.loads.set(node, 'loaded');
  await after(3000);
  assert.deepEqual(stateStore.blocks.onNode('a'), []);
  assert.equal(stateStore.blocks.onNode('b').length, 6);
});

test('the minimum instances of one node go to different nodes, and the old ones wait for all', async () => {
  const { world, pass, blocks } = masterRig([handlerTask('f', { minInstances: 2 })], {
    level: SUPPORTED_LEVEL,
  });
  await pass(1000);
  world.offers = ['a', 'b', 'c'].map((node) => offerOf(node, { takesRuns: node !== 'a' }));
  world.loads.set('b', 'loaded');
  await pass(5000);
  assert.deepEqual(blocks(), ['f a active pre', 'f a active pre', 'f b idle pre', 'f c idle pre']);
  world.loads.set('c', 'loaded');
  await pass(500);
  assert.deepEqual(blocks(), ['f a draining pre', 'f a draining pre', 'f b idle pre', 'f c idle pre']);
});

test('a new instance that fails "GET /" is not excused by an old one that was too busy to be asked', async () => {
  const { world, drain, after, progress } = await setUp();
  const empty = { body: '', output: '' };
  world.probes.set('a', { ...empty, status: null, problem: 'GET / could not be sent', wasSent: false });
  world.probes.set('b', { ...empty, status: 500, problem: 'GET / returned 500', wasSent: true });
  world.loads.set('b', 'loaded');
  await drain();
  assert.ok((await after(1000)).includes('f a active 2'));
  assert.equal(progress().obstacles, 1);
});

test('a drain is in progress until the last run on the node has finished', async () => {
  const { apply, pass, master } = masterRig([F], { level: SUPPORTED_LEVEL });
  const run = spec('r', { taskId: F.id });
  assert.ok(apply({ type: 'run-create', spec: run, assignment: assignment({ node: 'a' }) }).ok);
  await pass(2000);
  assert.equal(master().drains.progressOf('a').inProgress, true);
  apply(finish('r'));
  assert.equal(master().drains.progressOf('a').inProgress, false);
});
