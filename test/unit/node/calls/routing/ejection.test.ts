/** Real routers, hosts and a master beside nodes on which a function fails, or which its calls cannot reach. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { NODE_A, NODE_B } from '../../master/runs/scheduling-fixture.ts';
import { cluster } from './fixture.ts';

const f = handlerTask('f');
const single = handlerTask('f', { maxInstances: 1 });

function setUp(task = f, options = {}) {
  const world = cluster([task], options);
  /** Makes two calls a second, and returns the first letters of their outcomes. */
  const steady = async (seconds: number, via = 0) => {
    const calls = [];
    while (calls.length < 2 * seconds) {
      calls.push(world.call(task, 10, via));
      await world.pass(500);
    }
    const outcomes = await Promise.all(calls.map((each) => Promise.race([each, 'pending'])));
    return outcomes.map((each) => each[0]).join('');
  };
  const hosts = () => world.stateStore.blocks.all().map(({ assignment }) => assignment.node);
  return { ...world, steady, hosts };
}

test('no call fails on a node that cannot load the handler, which health names until a probe loads it', async () => {
  const { faults, steady, master, launched, hosts } = setUp();
  faults.set(NODE_A, 'damaged');
  assert.equal(await steady(8), 'v'.repeat(16));
  assert.match(master.healthWarning ?? '', /fail on \S+, so .*\(f of tenant default on /);
  const probes = launched.filter(({ node }) => node === NODE_A).length;
  assert.ok(probes >= 2 && probes <= 4, `${probes} starts on the sick node`);
  faults.clear();
  assert.equal(await steady(9), 'v'.repeat(18));
  assert.deepEqual([master.healthWarning, hosts()], [null, [NODE_B]]);
});

test('a function with one instance, a strict limit or reserved CPUs leaves such a node too', async () => {
  for (const task of [single, { ...f, maxRunning: 1 }, { ...f, needs: { cpus: 1 } }])
    for (const sick of [NODE_A, NODE_B]) {
      const { faults, steady } = setUp(task);
      faults.set(sick, 'damaged');
      assert.equal(await steady(2), 'vvvv');
    }
});

test('after five failed calls in a row, calls go elsewhere, and no node is blamed', async () => {
  const { faults, steady, master, hosts, state } = setUp(single);
  await steady(1);
  faults.set(NODE_A, 'crashing');
  assert.equal(await steady(5), 'eeeeevvvvv');
  assert.deepEqual([master.healthWarning, hosts(), state.started], [null, [NODE_B], 12]);
});

test('a function that fails everywhere gets its own error, blames no node and gains no budget', async () => {
  for (const fault of ['damaged', 'throwing'] as const) {
    const { faults, steady, master, hosts, state } = setUp();
    faults.set(NODE_A, fault).set(NODE_B, fault);
    assert.equal(await steady(8), 'e'.repeat(16));
    assert.deepEqual([master.healthWarning, new Set(hosts()).size], [null, 1]);
    assert.ok(state.commits <= 6, `${state.commits} commits`);
  }
});

test('an ejected node is used again when no other is left', async () => {
  const { faults, silent, steady, pass, hosts } = setUp();
  faults.set(NODE_A, 'crashing');
  await steady(4);
  faults.clear();
  silent.add(NODE_B);
  await pass(11_000);
  assert.deepEqual([await steady(1), hosts()], ['vv', [NODE_A]]);
});

test('a function leaves a node that its calls cannot reach, unless it has a strict limit', async () => {
  for (const [task, outcomes, host] of [
    [single, 'vv', NODE_B],
    [{ ...f, maxRunning: 1 }, 'pp', NODE_A],
  ] as const) {
    const { unreachable, steady, hosts } = setUp(task);
    await steady(1);
    unreachable.add(NODE_A);
    assert.deepEqual([await steady(1, 1), hosts()], [outcomes, [host]]);
  }
});

test('a function stays on a node that some calls cannot reach if no other node can run it', async () => {
  const { silent, unreachable, steady, pass, launched } = setUp();
  silent.add(NODE_B);
  await pass(11_000);
  await steady(1);
  unreachable.add(NODE_A);
  assert.deepEqual([await steady(1, 1), await steady(1), launched.length], ['pp', 'vv', 1]);
});

test('a node passes a relayed call on to its host', async () => {
  const { nodes, steady, within, hosts } = setUp(single);
  await steady(1);
  const relay = { node: NODE_A, timeLimitMs: 1000 };
  const served = nodes[1]?.serve(single.id, { requestId: 'r', event: Buffer.from('1'), relay });
  const type = served?.then((result) => result.type) ?? assert.fail();
  assert.deepEqual([await within(100, type), hosts()], ['value', [NODE_A]]);
});

test('a probe of a sick node does not exceed the maximum of instances', async () => {
  const { faults, steady, launched } = setUp(single);
  faults.set(NODE_A, 'damaged');
  await steady(8);
  assert.deepEqual(
    launched.map(({ node }) => node),
    [NODE_A, NODE_B],
  );
});

/** Starts a function whose instance takes 20 s to load. `timed` makes a call through the other node. */
async function slowToLoad() {
  const task = handlerTask('f', { minInstances: 1, maxInstances: 1 });
  const world = setUp(task);
  world.machine.loadMs = 20_000;
  await world.pass(21_000);
  await world.steady(1);
  const [host = assert.fail()] = world.hosts();
  const timed = () => world.within(1500, world.call(task, 10, Number(host === NODE_A)));
  return { ...world, host, timed };
}

test('bad events make no good call wait for a cold start, because the old instance serves until the new one has loaded', async () => {
  const { faults, steady, host, hosts, timed, pass } = await slowToLoad();
  faults.set(host, 'throwing');
  await steady(2.5);
  faults.clear();
  assert.deepEqual([await timed(), await timed(), hosts().length], ['value', 'value', 2]);
  await pass(20_000);
  assert.deepEqual([await timed(), hosts()], ['value', [host === NODE_A ? NODE_B : NODE_A]]);
});

test('a node that is unreachable for a moment keeps its instance', async () => {
  const { unreachable, host, hosts, timed, pass, launched } = await slowToLoad();
  unreachable.add(host);
  const call = timed();
  await pass(200);
  unreachable.clear();
  assert.equal(await call, 'value');
  await pass(2000);
  assert.deepEqual([hosts(), launched.filter(({ node }) => node === host).length], [[host], 1]);
});

test('a damaged node without a master leaves its calls to a healthy host', async () => {
  const { faults, steady, master, state, pass, call } = setUp();
  faults.set(NODE_A, 'damaged');
  await steady(3);
  master.stop();
  state.hasMaster = false;
  await pass(5000);
  const calls = [call(f, 800), call(f, 800), call(f, 800)];
  await pass(4000);
  assert.deepEqual(await Promise.all(calls), ['value', 'value', 'value']);
});
