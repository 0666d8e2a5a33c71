/** Real routers, hosts and a master on two nodes, with fake processes. All calls enter at the first node. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { UNKNOWN_MS } from '../../../../../../node/master/budgets/cache/cache-placer.ts';
import { FunctionScaler } from '../../../../../../node/master/budgets/function-scaler.ts';
import type { Task } from '../../../../../../protocols/schema/task.ts';
import { handlerTask } from '../../../../../support/builders/handler-task.ts';
import { cluster } from '../../../calls/routing/fixture.ts';
import { NODE_A, NODE_B } from '../../runs/scheduling-fixture.ts';
import { masterRig } from '../master-rig.ts';
import { nameOf, version, workerCluster } from '../workers/fixture.ts';

const SENSITIVE = { sensitivity: 3, pressure: 0.1 };
const STREAMING = { sensitivity: 1, pressure: 1 };
const QUIET = { sensitivity: 1, pressure: 0 };
const MOVABLE = handlerTask('compute-f');
/** It never moves. */
const NEIGHBOUR = handlerTask('compute-neighbour', { maxInstances: 1 });

/** Both functions start on the first node, before their traits are known. */
async function setUp(task: Task = MOVABLE, options = {}, callMs = 250) {
  const world = cluster([task, NEIGHBOUR], { cpus: 32, ...options });
  const outcomes = [task, NEIGHBOUR].map((each) => world.load(each, 1, callMs, 1));
  await world.pass(2000);
  const hosts = (of = task) =>
    [...new Set(world.stateStore.blocks.ofTask(of.id).map(({ assignment }) => nameOf(assignment.node)))].join(
      '',
    );
  assert.deepEqual([hosts(), hosts(NEIGHBOUR)], ['a', 'a']);
  const learn = (own: object = SENSITIVE, other: object = STREAMING) => {
    world.traits.set(task.id, own).set(NEIGHBOUR.id, other);
  };
  const why = () => world.master.placement(task.id)?.replaceAll(NODE_A, 'a').replaceAll(NODE_B, 'b');
  const failures = () => outcomes.flat().filter((each) => each !== 'value');
  const startsOn = (node: string) =>
    world.launched.filter((each) => each.taskId === task.id && each.node === node);
  return { ...world, hosts, learn, why, failures, startsOn };
}

test('a function moves once its traits are known, loads before the old instance stops, and then stays', async () => {
  const { pass, hosts, learn, why, failures, machine, startsOn, state } = await setUp();
  assert.match(why() ?? '', /^on \S+ by CPU load, because its cache need is not known yet$/);
  machine.loadMs = 3000;
  learn();
  while (hosts() === 'a') await pass(1000);
  assert.match(why() ?? '', /^on \S+ and 1 more/);
  const started = state.started;
  await pass(1500);
  assert.ok(state.started >= started + 11, 'calls continue while the new instance loads');
  await pass(5000);
  assert.equal(hosts(), 'b');
  assert.ok(startsOn(NODE_A).every(({ process }) => process.state === 'ended'));
  assert.match(why() ?? '', /^on \S+, because on \S+ it would compete more for the cache$/);
  await pass(45_000);
  assert.deepEqual([hosts(), startsOn(NODE_B).length, failures()], ['b', 1, []]);
});

test('functions that do not compete stay together', async () => {
  const { pass, hosts, learn, why } = await setUp();
  learn(SENSITIVE, QUIET);
  await pass(45_000);
  assert.equal(hosts(), 'a');
  assert.match(why() ?? '', /by CPU load; no other node's cache is clearly better or worse for it$/);
});

test('a function whose traits stay unknown waits, and is then placed by the defaults', async () => {
  const { pass, hosts, learn } = await setUp();
  learn({}, { sensitivity: 9, pressure: 0 });
  await pass(UNKNOWN_MS - 5000);
  assert.equal(hosts(), 'a');
  await pass(20_000);
  assert.equal(hosts(), 'b');
});

test('a function stays if the destination cannot load it, and no call fails', async () => {
  const { pass, hosts, learn, faults, failures, startsOn } = await setUp();
  faults.set(NODE_B, 'damaged');
  learn();
  await pass(60_000);
  assert.ok(startsOn(NODE_B).length > 0, 'it has tried');
  assert.deepEqual([hosts()[0], startsOn(NODE_A).length, failures()], ['a', 1, []]);
  assert.notEqual(startsOn(NODE_A)[0]?.process.state, 'ended');
});

for (const [title, task, reason] of [
  [
    'one instance at most',
    handlerTask('compute-f', { maxInstances: 1 }),
    /a move needs room below --max-instances$/,
  ],
  [
    'an always-on instance',
    { ...MOVABLE, settings: { ...MOVABLE.settings, alwaysOn: true } },
    /would repeat its background work$/,
  ],
] as const)
  test(`a function with ${title} stays, and says why`, async () => {
    const { pass, hosts, learn, why } = await setUp(task as Task);
    learn();
    await pass(45_000);
    assert.equal(hosts(), 'a');
    assert.match(why() ?? '', /the cache of \S+ would suit it better, but/);
    assert.match(why() ?? '', reason);
  });

test('a function under a concurrency limit moves within that limit', async () => {
  const { pass, hosts, learn, failures, state } = await setUp({ ...MOVABLE, maxRunning: 1 });
  learn();
  await pass(50_000);
  assert.deepEqual([hosts(), failures(), state.peak], ['b', [], 2]);
});

test('nothing moves while an older release is a member', async () => {
  const { pass, hosts, learn } = await setUp(MOVABLE, { level: 9 });
  learn();
  await pass(45_000);
  assert.equal(hosts(), 'a');
});

test('a function whose start takes longer than the move would save stays', async () => {
  const world = cluster([MOVABLE, NEIGHBOUR], { cpus: 32 });
  world.load(NEIGHBOUR, 1, 250, 1);
  await world.pass(1000);
  world.machine.loadMs = 4000;
  world.clock.every(5000, () => void world.call(MOVABLE, 50));
  await world.pass(10_000);
  world.traits.set(MOVABLE.id, SENSITIVE).set(NEIGHBOUR.id, STREAMING);
  await world.pass(70_000);
  assert.deepEqual(new Set(world.launched.map(({ node }) => nameOf(node))), new Set('a'));
  assert.match(world.master.placement(MOVABLE.id) ?? '', /moves if that lasts and repays a cold start$/);
});

test('a function with known traits starts on the node that suits it', async () => {
  const world = cluster([MOVABLE, NEIGHBOUR], { cpus: 32 });
  world.traits.set(MOVABLE.id, SENSITIVE).set(NEIGHBOUR.id, STREAMING);
  world.load(NEIGHBOUR, 1, 250, 1);
  await world.pass(12_000);
  assert.equal(world.master.placement(MOVABLE.id), null);
  assert.equal(await world.within(500, world.call(MOVABLE)), 'value');
  assert.deepEqual(
    world.launched.map(({ node }) => nameOf(node)),
    ['a', 'b'],
  );
});

test('a worker starts on the less loaded node, unless it would harm a function there', async () => {
  const homes = [];
  for (const traits of [QUIET, STREAMING]) {
    const world = workerCluster([MOVABLE, NEIGHBOUR], 2);
    world.state.onLaunch = () => {};
    world.traits.set(MOVABLE.id, QUIET).set(NEIGHBOUR.id, SENSITIVE).set('v1 mail', traits);
    world.clock.every(500, () => void world.call(MOVABLE, 300));
    await world.pass(3000);
    world.clock.every(500, () => void world.call(NEIGHBOUR, 150, 1));
    await world.pass(12_000);
    world.deploy(version('v1', { processes: { mail: 'mail' }, scale: { mail: 1 } }));
    homes.push(await world.after(3));
  }
  assert.deepEqual(
    homes,
    ['b', 'a'].map((node) => `compute-f@a compute-neighbour@b v1@${node}`),
  );
});

test('reserved CPUs keep a function in place, and so does a limit on a server', () => {
  const server = {
    ...MOVABLE,
    deployment: { handler: { runtime: 'http', file: 'a', name: 'a' }, dependencies: null },
  } as Task;
  const obstacleOf = (task: Task) => {
    const dependencies = masterRig([task], { level: 10 }).scalerDependencies();
    return new FunctionScaler(task, dependencies).move.obstacle;
  };
  assert.equal(obstacleOf({ ...MOVABLE, needs: { cpus: 1 } }), 'its instances reserve CPUs');
  assert.match(obstacleOf({ ...server, maxRunning: 4 }) ?? '', /could cut long responses/);
  assert.equal(obstacleOf(server), null);
});
