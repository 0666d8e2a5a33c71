/** Real routers and hosts that lose their master, grant themselves provisional blocks, and get a master back. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sumProcesses } from '../../../../../node/calls/host/budget.ts';
import { EXCLUSIVE_MS, OUTAGE_MS } from '../../../../../node/calls/routing/lease.ts';
import { TICK_MS } from '../../../../../node/calls/routing/policy.ts';
import {
  HANDOVER,
  type LocalStarts,
  provisionalSize,
  UNFIT_MS,
  UsableBlocks,
} from '../../../../../node/calls/routing/usable-blocks.ts';
import { keyOfFunction } from '../../../../../node/cluster/state/task-versions.ts';
import { NO_INSTANCE } from '../../../../../protocols/schema/invocation.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { assignment, spec } from '../../cluster/state/fixtures.ts';
import { NODE_A, NODE_B } from '../../master/runs/scheduling-fixture.ts';
import { cluster } from './fixture.ts';

const f = handlerTask('f', { maxInstances: 1 });
const UNTIL_OUTAGE_MS = OUTAGE_MS + 2 * TICK_MS;

/** The functions in `warm` have an instance on the first node when the master is lost. */
async function withoutMaster(tasks: Task[], warm: Task[] = []) {
  const world = cluster(tasks);
  const { master, state, nodes, pass, within, call } = world;
  await pass(TICK_MS);
  for (const task of warm) await within(100, call(task));
  assert.ok(world.launched.every(({ node }) => node === NODE_A));
  master.stop();
  state.hasMaster = false;
  const restore = () => {
    state.hasMaster = true;
    master.start();
  };
  return { ...world, restore, granted: () => nodes.map((node) => sumProcesses(node.provisionalBlocks)) };
}

test('nodes share what is left of the maximum, and a function without a host gets at least one process', () => {
  for (const [maxInstances, isReserved, held, nodes, expected] of [
    [10, false, 0, 1, 10],
    [10, false, 3, 2, 3],
    [1, false, 1, 1, 0],
    [1, false, 2, 1, 0],
    [1, false, 0, 3, 1],
    [10, true, 0, 1, 1],
    [10, true, 1, 1, 0],
  ] as const)
    assert.equal(provisionalSize({ maxInstances, isReserved }, held, nodes), expected);
});

test('a function without a block waits out an election, then starts, and is restarted after a crash', async () => {
  const { call, within, pass, launched, granted } = await withoutMaster([f]);
  const first = call(f);
  assert.deepEqual([await within(OUTAGE_MS - 1, first), granted()], ['pending', [0, 0]]);
  assert.deepEqual([await within(3 * TICK_MS, first), granted()], ['value', [1, 0]]);
  await pass(2 * EXCLUSIVE_MS);
  launched[0]?.process.exit();
  assert.deepEqual([await within(100, call(f)), launched.length], ['value', 2]);
});

test('a function at its maximum stays on its host while that serves, and moves if it is silent or refuses', async () => {
  for (const fault of ['none', 'silent', 'unreachable'] as const) {
    const world = await withoutMaster([f], [f]);
    if (fault !== 'none') world[fault].add(NODE_A);
    await world.pass(2 * EXCLUSIVE_MS);
    assert.equal(await world.within(2_000, world.call(f, 10, 1)), 'value', fault);
    assert.equal(world.alive(NODE_B), fault === 'none' ? 0 : 1, fault);
  }
});

test('a function at its maximum stays on a host that is only busy, or that refused for a moment', async () => {
  for (const fault of ['busy', 'moment'] as const) {
    const { call, within, pass, unreachable, granted } = await withoutMaster([f], [f]);
    await pass(UNTIL_OUTAGE_MS);
    if (fault === 'busy') void call(f, 3_500);
    else unreachable.add(NODE_A);
    const waiting = call(f, 10, 1);
    await pass(100);
    unreachable.clear();
    assert.equal(await within(4_000, waiting), 'value', fault);
    assert.deepEqual([await within(100, call(f, 10, 1)), granted()], ['value', [0, 0]], fault);
  }
});

/** The blocks of the first node, whose lease reports an outage whether or not there is a master. */
const inOutage = (world: ReturnType<typeof cluster>, place: LocalStarts['place']): UsableBlocks =>
  new UsableBlocks({
    ...world,
    self: NODE_A,
    lease: { isOutage: true, wasCurrent: true, holds: () => true, refusal: () => null },
    localStarts: { place, order: () => assert.fail() },
    onChange: () => undefined,
    logger: silentLogger,
  });

test('a provisional block gives way to a logged block on its node before the lease notices the master', async () => {
  const world = await withoutMaster([f]);
  const blocks = inOutage(world, () =>
    succeed({ spec: spec('provisional', { taskId: f.id }), assignment: assignment({ node: NODE_A }) }),
  );
  assert.equal(sumProcesses(blocks.ofTask(f.id)), 1);
  world.restore();
  assert.equal(await world.within(100, world.call(f)), 'value');
  blocks.review();
  assert.deepEqual(blocks.hosted(), world.stateStore.blocks.ofTask(f.id));
});

test('a host that refuses its own calls does not grant itself more than the maximum', async () => {
  const world = await withoutMaster([f], [f]);
  const { stateStore, clock } = world;
  const blocks = inOutage(world, () => assert.fail('a block was placed'));
  blocks.noteResult(NODE_A, f.id, NO_INSTANCE);
  await clock.pass(2_000);
  assert.deepEqual(blocks.ofTask(f.id), stateStore.blocks.ofTask(f.id));
});

test('functions scale up without a master, within their maximum', async () => {
  const wide = handlerTask('wide', { maxInstances: 8 });
  const { load, pass, state, budget, granted } = await withoutMaster([wide], [wide]);
  await pass(UNTIL_OUTAGE_MS);
  const outcomes = load(wide, 20);
  await pass(3_000);
  assert.deepEqual([budget(), granted(), state.peak, new Set(outcomes)], [2, [3, 3], 8, new Set(['value'])]);
});

test('a function that cannot start is refused at once with the cause, and is tried again later', async () => {
  const { call, within, pass, obstacles, nodes } = await withoutMaster([f]);
  obstacles.set(NODE_A, 'the cause');
  assert.equal(await within(UNTIL_OUTAGE_MS, call(f)), 'UNAVAILABLE');
  const answer = await nodes[0]?.invoke(f, { requestId: 'r', event: Buffer.from('1') });
  assert.match(answer?.ok === false ? answer.error.message : '', /the cause/);
  obstacles.clear();
  await pass(UNFIT_MS + TICK_MS);
  assert.equal(await within(100, call(f)), 'value');
});

test('a call fails within a tick if the process cannot be started', async () => {
  const { call, within, pass, faults } = await withoutMaster([f]);
  faults.set(NODE_A, 'broken');
  await pass(UNTIL_OUTAGE_MS);
  assert.equal(await within(TICK_MS, call(f)), 'UNAVAILABLE');
});

test("a node that cannot make a dispatch restarts instances from the master's", async () => {
  const wide = handlerTask('wide', { maxInstances: 8 });
  const { call, within, pass, obstacles, launched } = await withoutMaster([wide], [wide]);
  obstacles.set(NODE_A, 'no key');
  for (const round of [1, 2]) {
    await pass(EXCLUSIVE_MS);
    launched.at(-1)?.process.exit();
    assert.deepEqual([await within(100, call(wide)), launched.length], ['value', round + 1]);
  }
});

test('a function with a concurrency limit or a quota gets no provisional block, and stops after 30 s', async () => {
  const limited = { ...f, maxRunning: 1 };
  const cold = { ...handlerTask('cold'), tenant: 'red' };
  const { call, within, pass, tenant, alive, granted, stateStore } = await withoutMaster(
    [limited, cold],
    [limited],
  );
  assert.equal(stateStore.maxRunning(keyOfFunction(limited)), 1);
  tenant('red', { runs: 5 });
  await pass(EXCLUSIVE_MS - 2_000);
  const waiting = call(cold);
  assert.deepEqual([await within(1_000, call(limited, 10, 1)), granted()], ['value', [0, 0]]);
  assert.deepEqual(
    [await within(2_000, waiting), await call(limited), alive()],
    ['UNAVAILABLE', 'UNAVAILABLE', 0],
  );
});

test('a returning master takes over without a failed call or a new process, and commits the usage', async () => {
  const { load, pass, restore, granted, budget, launched, stateStore } = await withoutMaster([f]);
  await pass(UNTIL_OUTAGE_MS);
  const outcomes = load(f, 3, 100, 1);
  await pass(5_000);
  const withoutCommit = outcomes.length;
  assert.deepEqual([withoutCommit > 40, stateStore.tenants.account('default')?.calls ?? 0], [true, 0]);
  restore();
  await pass(5_500);
  assert.deepEqual(
    [new Set(outcomes), granted(), budget(), launched.length],
    [new Set(['value']), [0, 0], 1, 1],
  );
  assert.ok((stateStore.tenants.account('default')?.calls ?? 0) >= withoutCommit + 40);
});

test('a provisional block serves until the master has replaced the block of a dead node', async () => {
  const { load, pass, restore, granted, silent, unreachable, stateStore } = await withoutMaster([f], [f]);
  silent.add(NODE_A);
  unreachable.add(NODE_A);
  await pass(10_000);
  const outcomes = load(f, 2, 100, 2);
  await pass(1_000);
  restore();
  await pass(HANDOVER.shortestMs + 1_000);
  assert.equal(granted()[1], 1);
  await pass(5_000);
  assert.deepEqual(
    [granted(), stateStore.blocks.all().map(({ assignment }) => assignment.node), new Set(outcomes)],
    [[0, 0], [NODE_B], new Set(['value'])],
  );
});

test('a provisional block ends even if its function gets no more calls, and at once if it gets a limit', async () => {
  const red = { ...handlerTask('red'), tenant: 'red' };
  const { call, within, pass, restore, tenant, alive } = await withoutMaster([f, red]);
  await within(UNTIL_OUTAGE_MS + 2_000, Promise.all([call(f), call(red)]));
  restore();
  await pass(TICK_MS);
  assert.equal(alive(), 2);
  tenant('red', { runs: 5 });
  await pass(1);
  assert.equal(alive(), 1);
  await pass(HANDOVER.longestMs);
  assert.equal(alive(), 0);
});
