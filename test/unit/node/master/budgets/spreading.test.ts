/** Tests how the master's budgets follow the work of all functions. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MOVE_WAIT_MS } from '../../../../../node/master/budgets/function-move.ts';
import { MOVE_MS } from '../../../../../node/master/budgets/function-spreader.ts';
import { MAX_SPREAD_PER_NODE, REBALANCE_MS } from '../../../../../node/master/budgets/rebalance.ts';
import { IDLE_PER_REVIEW } from '../../../../../node/master/budgets/review-turns.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { offerOf } from '../../../../support/builders/scheduling.ts';
import { cluster } from '../../calls/routing/fixture.ts';
import { NODE_A, NODE_B } from '../runs/scheduling-fixture.ts';
import { masterRig } from './master-rig.ts';

const useOf = (taskId: string, cpus: number) => ({
  taskId,
  cpus,
  domain: 0,
  cpuShare: 0.01,
  memoryBytes: null,
  samples: [],
  processes: 100,
});

/** Starts `f` on node `a` with this many calls, and then adds node `b`. Each node has two CPUs. */
async function twoNodes(task: Task, calls: number, level = 4) {
  const rig = masterRig([task], { level });
  await rig.report({ f: calls }, { uses: [useOf('f', 0)] });
  rig.world.offers.push({ ...(rig.world.offers[0] ?? assert.fail()), node: 'b' });
  const setCpus = (a: number, b: number) => {
    rig.world.offers = Object.entries({ a, b }).map(([node, cpus]) =>
      offerOf(node, { cpus, freeCpus: cpus }),
    );
  };
  /** Lets time pass while the nodes report this work, of which `share` belongs to `f`. */
  const work = async (ms: number, a: number, b: number, share = 0.1) => {
    for (let left = ms; left > 0; left -= 500) {
      const uses = [useOf('f', share), useOf('other', 1 - share)];
      await rig.report({ f: calls }, { uses, work: a });
      await rig.master().handle('b', { type: 'instance-load', loads: [], usage: [], uses, work: b });
      await rig.pass(500);
    }
    return rig.blocks();
  };
  return { ...rig, work, setCpus };
}

test('a function spreads if its node stays at three quarters of its CPUs, and at twice the other load', async () => {
  const task = handlerTask('f', { idleTimeoutMs: 3000 });
  for (const [ms, a, b, nodes] of [
    [3000, 1.5, 0.75, 2],
    [3000, 1.48, 0, 1],
    [3000, 8, 4.2, 1],
    [1000, 18, 0, 1],
  ] as const) {
    const { work } = await twoNodes(task, 1);
    assert.equal((await work(ms, a, b)).length, nodes, `${a} and ${b} CPUs`);
  }
  // It returns once all work would take less than three eighths of its first node.
  const { work, setCpus } = await twoNodes(task, 1);
  setCpus(4, 2);
  await work(3000, 8, 0);
  assert.deepEqual(await work(6000, 1, 0.5), ['f a active 4', 'f b active 2']);
  assert.deepEqual(await work(6000, 1, 0.4), ['f a active 4', 'f b draining 2']);
});

test('blocks move until the loads are even, and never if that would only move the imbalance', async () => {
  for (const [title, calls, share, a, b, cpusOfB, moved] of [
    ['its one process does all the work', 1, 1, 2, 0, 2, 0],
    ['the nodes would swap their loads', 1, 0.5, 4, 2, 2, 0],
    ['it does half of the work', 1, 0.5, 4, 0, 2, 1],
    ['the other node is larger', 1, 1, 2, 0, 8, 1],
    ['half of its processes even the loads', 4, 1, 16, 0, 2, 2],
    ['it does little of the work', 3, 0.04, 16, 0, 2, 2],
  ] as const) {
    const { work, setCpus } = await twoNodes(handlerTask('f', { maxInstances: calls }), calls);
    setCpus(2, cpusOfB);
    const blocks = await work(3000, a, b, share);
    assert.equal(blocks.filter((block) => block.includes('draining')).length, moved, title);
  }
});

test('a round spreads the largest functions of a busy node, only as far as needed and within a limit', async () => {
  for (const [used, reserving, added, expected] of [
    [[1, 2, 2, 1, 1, 1], -1, 'b', [1, 2, 0, 3]],
    [[1, 100], -1, 'bc', [1]],
    [[1, 100, 0], 1, 'b', [0]],
    [[1, 1], -1, '', []],
    [Array(200).fill(1), -1, 'b', [...Array(MAX_SPREAD_PER_NODE).keys()]],
  ] as const) {
    const tasks = used.map((_, index) => ({
      ...handlerTask(`f${index}`),
      ...(index === reserving && { needs: { cpus: 1 } }),
    }));
    const { report, pass, world, stateStore } = masterRig(tasks);
    const calls = Object.fromEntries(tasks.map(({ id }) => [id, 1]));
    const uses = used.map((cpus, index) => useOf(`f${index}`, cpus));
    for (let count = 0; count < 3; count++) await report(calls, { uses, work: 8 });
    for (const node of added) world.offers.push(offerOf(node));
    await pass(REBALANCE_MS);
    const spread = stateStore.blocks.all().filter(({ assignment }) => assignment.node !== 'a');
    assert.deepEqual(
      spread.map(({ spec }) => spec.taskId),
      expected.map((index) => `f${index}`),
    );
  }
});

test("a quiet function gets a second node while other work keeps its own busy, and returns once that's over", async () => {
  const { work, world } = await twoNodes(handlerTask('f', { idleTimeoutMs: 3000 }), 1);
  for (const [ms, a, b] of [
    [1000, 50, 0],
    [3000, 1.4, 0],
    [3000, 4, 4],
  ] as const)
    assert.deepEqual(await work(ms, a, b), ['f a active 4']);
  assert.deepEqual(await work(2000, 4, 0), ['f a active 4', 'f b active 2']);
  await work(6000, 4, 0);
  await work(6000, 0.4, 0.4);
  assert.equal(world.commits.length, 2);
  assert.deepEqual(await work(5000, 0.3, 0.3), ['f a active 4', 'f b draining 2']);
});

test('a function at its maximum moves blocks only once their node has released them, and not straight back', async () => {
  const { work, tell, blocks } = await twoNodes(handlerTask('f', { maxInstances: 3 }), 3);
  assert.deepEqual(await work(5000, 4, 0), ['f a active 1', 'f a draining 1', 'f a draining 1']);
  await work(2000, 0, 0);
  for (const id of ['i2', 'i3']) await tell('instance-released', id);
  const moved = ['f a active 1', 'f b active 1', 'f b active 1'];
  assert.deepEqual([blocks(), await work(MOVE_MS - 7000, 0, 4)], [moved, moved]);
  assert.deepEqual(await work(4000, 0, 4), ['f a active 1', 'f b draining 1', 'f b draining 1']);
});

test('under a limit, a block moves instead of being added, even if it is the only one', async () => {
  const { work, tell, blocks, world } = await twoNodes({ ...handlerTask('f'), maxRunning: 9 }, 1);
  world.limit = 'at its limit';
  assert.deepEqual(await work(5000, 4, 0), ['f a active 1', 'f b idle pre'], 'it loads first');
  world.loads.set('b', 'loaded');
  assert.deepEqual(await work(500, 4, 0), ['f a draining 1', 'f b idle pre']);
  world.limit = null;
  await tell('instance-released', 'i1');
  assert.deepEqual(blocks(), ['f b active pre']);
  assert.deepEqual(await work(MOVE_MS + 3000, 0, 4), ['f b active pre', 'f a idle pre'], 'it can move again');
});

test('a block stays on its busy node if the new instance fails to load, or loads too slowly', async () => {
  for (const state of ['failed', 'loading'] as const) {
    const { work, world } = await twoNodes({ ...handlerTask('f'), maxRunning: 9 }, 1);
    await work(5000, 4, 0);
    world.loads.set('b', state);
    assert.deepEqual(await work(MOVE_WAIT_MS, 4, 0), ['f a active 1', 'f b draining pre'], state);
  }
});

test('an always-on instance stops before it moves, so that it does not run twice', async () => {
  const task = { ...handlerTask('f'), maxRunning: 9, settings: { alwaysOn: true } };
  const { work, world } = await twoNodes(task, 1);
  world.limit = 'at its limit';
  assert.deepEqual(await work(5000, 4, 0), ['f a draining 1']);
});

test('no block moves if it has reserved CPUs or serves all of several calls', async () => {
  for (const [task, level] of [
    [{ ...handlerTask('f'), needs: { cpus: 1 } }, 4],
    [handlerTask('f', { maxInstances: 1, concurrency: 2 }), 4],
  ] as const) {
    const { work, blocks } = await twoNodes(task, 1, level);
    const before = blocks();
    assert.deepEqual(await work(3000, 4, 0), before);
  }
});

test('functions without calls take turns in the review, except when their node leaves or runs wait', async () => {
  const tasks = Array.from({ length: 2 * IDLE_PER_REVIEW }, (_, index) =>
    handlerTask(`f${index}`, { idleTimeoutMs: 400 }),
  );
  for (const [isLeaving, hasQueuedRuns, expected] of [
    [false, false, [0, 1, 2]],
    [true, false, [2, 2, 2]],
    [false, true, [0, 2, 2]],
  ] as const) {
    const { report, pass, blocks, world, stopNodes } = masterRig(tasks);
    await report(Object.fromEntries(tasks.map(({ id }) => [id, 1])));
    await pass(250);
    await report({});
    stopNodes();
    Object.assign(world.offers[0] ?? {}, { takesRuns: !isLeaving });
    world.hasQueuedRuns = hasQueuedRuns;
    const draining: number[] = [];
    for (let review = 0; review < 3; review++) {
      await pass(250);
      draining.push(blocks().filter((block) => block.includes('draining')).length / IDLE_PER_REVIEW);
    }
    assert.deepEqual(draining, expected);
  }
});

test('a node that returns takes calls of functions that each fit one CPU, and then no more is committed', async () => {
  for (const maxInstances of [100, 1]) {
    const tasks = [0, 1, 2, 3].map((index) => handlerTask(`compute-${index}`, { maxInstances }));
    const { load, pass, silent, state, nodes } = cluster(tasks, { cpus: 1, ids: [NODE_A, NODE_B] });
    silent.add(NODE_B);
    await pass(6000);
    const outcomes = tasks.map((task) => load(task, 1, 200, 1));
    await pass(2000);
    const busy = () => nodes.map(({ hosted }) => hosted.processes().filter(({ calls }) => calls > 0).length);
    assert.deepEqual(busy(), [4, 0]);
    silent.delete(NODE_B);
    await pass(7000);
    const { commits } = state;
    await pass(5000);
    assert.deepEqual(
      [busy(), state.commits, new Set(outcomes.flat())],
      [[2, 2], commits, new Set(['value'])],
    );
  }
});

test('a budget covers all domains of its node, but instances with reserved CPUs stay on their own', async () => {
  for (const [more, expected] of [
    [{}, [0, 1]],
    [{ needs: { cpus: 1 } }, [0, 0]],
  ] as const) {
    const task = { ...handlerTask('compute', { maxInstances: 2 }), ...more };
    const { load, pass, nodes } = cluster([task], { domains: 2, ids: [NODE_A] });
    load(task, 2, 200);
    await pass(2000);
    assert.deepEqual(
      nodes[0]?.hosted.processes().map(({ domain }) => domain),
      expected,
    );
  }
});
