/**
 * Real routers, hosts and a master, with fake processes. Unless a test says otherwise, there are two nodes, and calls
 * enter at the first. The file is long because it has a scenario for each rule of placement.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { REST, TURN_MS, UNKNOWN_MS } from '../../../../../../node/master/budgets/cache/cache-placer.ts';
import { MOVE_WAIT_MS } from '../../../../../../node/master/budgets/function-move.ts';
import { FunctionScaler } from '../../../../../../node/master/budgets/function-scaler.ts';
import type { DomainOffer } from '../../../../../../node/master/scheduler/capacity/offers.ts';
import type { Task } from '../../../../../../protocols/schema/task.ts';
import { handlerTask } from '../../../../../support/builders/handler-task.ts';
import { observationOf } from '../../../../../support/builders/observation.ts';
import { cluster } from '../../../calls/routing/fixture.ts';
import { NODE_A, NODE_B } from '../../runs/scheduling-fixture.ts';
import { masterRig } from '../master-rig.ts';
import { IDS, nameOf, version, workerCluster } from '../workers/fixture.ts';

const SENSITIVE = { sensitivity: 3, pressure: 0.1 };
const STREAMING = { sensitivity: 1, pressure: 1 };
const QUIET = { sensitivity: 1, pressure: 0 };
const MOVABLE = handlerTask('compute-f');
/** It never moves. */
const NEIGHBOUR = handlerTask('compute-neighbour', { maxInstances: 1 });
const THREE_NODES = { cpus: 32, ids: Object.values(IDS) };
const EITHER_ORDER = [
  ['b', 'c'],
  ['c', 'b'],
] as const;

type World = ReturnType<typeof cluster>;

const withTarget = (task: Task): Task => ({ ...task, settings: { ...task.settings, maxSlowdown: 1.05 } });

/** The nodes on which the function's processes have started, in that order. */
const startsOf = ({ launched }: World, task: Task): string =>
  launched.flatMap(({ taskId, node }) => (taskId === task.id ? nameOf(node) : [])).join('');

/** Changes what the master knows of the nodes, by their names. Later edits of the returned object count too. */
function changeOffers({ scheduler }: World, changes: Record<string, Partial<DomainOffer>>) {
  const domains = scheduler.domains.bind(scheduler);
  scheduler.domains = () => domains().map((offer) => ({ ...offer, ...changes[nameOf(offer.node)] }));
  return changes;
}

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
  assert.match(why() ?? '', /^on \S+, and moving to \S+ once it has loaded there$/);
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
  const { pass, hosts, learn, faults, failures, startsOn, why } = await setUp();
  faults.set(NODE_B, 'damaged');
  learn();
  await pass(60_000);
  assert.ok(startsOn(NODE_B).length > 0, 'it has tried');
  assert.match(why() ?? '', /^on \S+; its last move failed, because it did not load on \S+$/);
  assert.deepEqual([hosts()[0], startsOn(NODE_A).length, failures()], ['a', 1, []]);
  assert.notEqual(startsOn(NODE_A)[0]?.process.state, 'ended');
});

for (const [title, task, reason] of [
  [
    'one instance at most',
    handlerTask('compute-f', { maxInstances: 1 }),
    /--max-instances, and a move needs one more$/,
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
  assert.match(obstacleOf(server) ?? '', /only with a --health-path/);
  assert.equal(obstacleOf({ ...server, settings: { healthPath: '/up' } }), null);
});

test('a function with known traits starts on the best of several better nodes', async () => {
  for (const [smaller, best] of EITHER_ORDER) {
    const world = cluster([MOVABLE], THREE_NODES);
    changeOffers(world, { a: { ways: 4 }, [smaller]: { ways: 12 } });
    world.traits.set(MOVABLE.id, SENSITIVE);
    await world.within(500, world.call(MOVABLE));
    assert.equal(startsOf(world, MOVABLE), best);
  }
});

test('a cache of twice the size attracts only a function that clearly gains from it', async () => {
  const homeAt = async (sensitivity: number) => {
    const world = cluster([MOVABLE], { cpus: 32 });
    changeOffers(world, { a: { ways: 8 } });
    world.traits.set(MOVABLE.id, { sensitivity, pressure: 0 });
    await world.within(500, world.call(MOVABLE));
    return startsOf(world, MOVABLE);
  };
  assert.equal(await homeAt(1.3), 'a');
  assert.equal(await homeAt(2), 'b');
});

test('a function with a target starts where its ways are free, even before its traits are known', async () => {
  const first = withTarget(NEIGHBOUR);
  const second = withTarget(MOVABLE);
  const world = cluster([first, second], { cpus: 32 });
  changeOffers(world, { a: { isPartitioned: true }, b: { isPartitioned: true } });
  world.load(first, 1, 250, 1);
  await world.pass(3000);
  await world.within(500, world.call(second));
  assert.equal(startsOf(world, first), 'a');
  assert.equal(startsOf(world, second), 'b');
});

test('a new observation of a neighbour counts at once', async () => {
  const world = cluster([MOVABLE, NEIGHBOUR], { cpus: 32 });
  world.traits.set(MOVABLE.id, SENSITIVE).set(NEIGHBOUR.id, QUIET);
  world.load(NEIGHBOUR, 1, 250, 1);
  await world.pass(10_000);
  world.traits.set(NEIGHBOUR.id, STREAMING);
  world.apply({ type: 'observations-put', observations: [observationOf({ taskId: NEIGHBOUR.id })] });
  await world.pass(1000);
  await world.within(500, world.call(MOVABLE));
  assert.equal(startsOf(world, MOVABLE), 'b');
});

test('workers of one type start on different nodes, even if one cache suits them better', async () => {
  const worker = version('v1', { processes: { mail: 'mail' }, scale: { mail: 2 } });
  const world = workerCluster([worker], 2);
  changeOffers(world, { a: { ways: 4 } });
  world.traits.set('v1 mail', SENSITIVE);
  assert.equal(await world.after(3), 'v1@a v1@b');
  assert.equal(world.launched.length, 2, 'no worker was restarted');
});

test('a function that leaves a faulty node goes to the cache that suits it', async () => {
  for (const [smaller, best] of EITHER_ORDER) {
    const world = cluster([MOVABLE], THREE_NODES);
    changeOffers(world, { [smaller]: { ways: 4 } });
    world.traits.set(MOVABLE.id, SENSITIVE);
    world.faults.set(NODE_A, 'crashing');
    world.clock.every(250, () => void world.call(MOVABLE));
    await world.pass(10_000);
    assert.equal(startsOf(world, MOVABLE).replaceAll('a', '')[0], best);
  }
});

test('of two functions that harm each other, only one moves', async () => {
  const other = handlerTask('compute-other');
  const world = cluster([MOVABLE, other], { cpus: 32 });
  world.traits.set(MOVABLE.id, SENSITIVE).set(other.id, STREAMING);
  for (const task of [MOVABLE, other]) world.load(task, 1, 250, 1);
  await world.pass(35_000);
  assert.equal(world.launched.map(({ node }) => nameOf(node)).join(''), 'aab');
});

/** A sensitive function starts on the first node. From then on, the second node has a far larger cache. */
async function onSmallCache(task: Task = MOVABLE, options = {}) {
  const world = cluster([task, NEIGHBOUR], { cpus: 32, ...options });
  world.traits.set(task.id, SENSITIVE);
  world.load(task, 1, 250, 1);
  await world.pass(1000);
  const offers = changeOffers(world, { a: { ways: 4 }, c: { ways: 4 } });
  const starts = () => startsOf(world, task);
  const isRunningOnA = () =>
    world.launched.some(
      ({ taskId, node, process }) => taskId === task.id && node === NODE_A && process.state !== 'ended',
    );
  return { ...world, offers, starts, isRunningOnA };
}

test('a gain that lasts for only one review at a time moves nothing', async () => {
  const { clock, offers, pass, starts } = await onSmallCache();
  const stopChanging = clock.every(TURN_MS, () => {
    offers.b = offers.b?.ways === 4 ? {} : { ways: 4 };
  });
  await pass(45_000);
  assert.equal(starts(), 'a');
  stopChanging();
  offers.b = {};
  await pass(3 * TURN_MS);
  assert.equal(starts(), 'ab', 'the gain has lasted');
});

test('a function rests after a move, and twice as long after the next', async () => {
  const { clock, offers, state } = await onSmallCache();
  const movesAtMs: number[] = [];
  state.onLaunch = (node) => {
    movesAtMs.push(clock.monotonicMs());
    Object.assign(offers, { a: {}, b: {}, [nameOf(node)]: { ways: 4 } });
  };
  await clock.until(() => movesAtMs.length === 3, 150_000);
  const [first = 0, second = 0, third = 0] = movesAtMs;
  assert.equal(Math.floor((second - first) / REST.firstMs), 1, 'the first rest');
  assert.equal(Math.floor((third - second) / REST.firstMs), 2, 'the second rest');
});

test('a node that has just become available gets no moved function yet', async () => {
  const { offers, pass, starts } = await onSmallCache();
  offers.b = { takesRuns: false };
  await pass(20_000);
  offers.b = {};
  await pass(19_000);
  assert.equal(starts(), 'a');
  await pass(3 * TURN_MS);
  assert.equal(starts(), 'ab');
});

test('nothing moves until a draining node has lost its instances', async () => {
  const { call, offers, pass, starts } = await onSmallCache(MOVABLE, THREE_NODES);
  void call(NEIGHBOUR, 40_000, 2);
  await pass(1000);
  offers.c = { takesRuns: false };
  await pass(35_000);
  assert.equal(starts(), 'a');
  await pass(20_000);
  assert.equal(starts(), 'ab');
});

test('minimum instances stay on different nodes', async () => {
  const task = handlerTask('compute-f', { minInstances: 2 });
  const world = cluster([task], { cpus: 32 });
  world.traits.set(task.id, SENSITIVE);
  await world.pass(1000);
  world.load(task, 1, 250, 1);
  changeOffers(world, { a: { ways: 4 } });
  await world.pass(35_000);
  assert.equal(startsOf(world, task), 'ab');
  assert.equal(world.alive(NODE_A), 1);
});

test('a process that loads on the old node does not end a move', async () => {
  const { clock, machine, master, pass, starts, isRunningOnA } = await onSmallCache();
  machine.loadMs = 4000;
  await clock.until(() => starts() === 'ab', 35_000);
  await master.handle(NODE_A, {
    type: 'instance-condition',
    taskId: MOVABLE.id,
    state: 'loaded',
    reason: '',
  });
  await pass(2000);
  assert.ok(isRunningOnA());
});

test('a move completes although the load takes longer than the idle timeout', async () => {
  const task = handlerTask('compute-f', { idleTimeoutMs: 1000 });
  const { machine, pass, starts, isRunningOnA } = await onSmallCache(task);
  machine.loadMs = 4000;
  await pass(35_000);
  assert.equal(starts(), 'ab');
  assert.equal(isRunningOnA(), false);
});

test('a move whose destination loads too late is given up, and tried again', async () => {
  const { machine, pass, isRunningOnA } = await onSmallCache();
  machine.fetchMs = MOVE_WAIT_MS + 5000;
  await pass(35_000);
  machine.fetchMs = 0;
  await pass(MOVE_WAIT_MS - 5000);
  assert.equal(isRunningOnA(), true, 'the first move was given up');
  await pass(25_000);
  assert.equal(isRunningOnA(), false, 'the second move has ended');
});

test('a staged version is not ready for a move', () => {
  const isBusy = (task: Task) =>
    new FunctionScaler(task, masterRig([task], { level: 10 }).scalerDependencies()).move.isBusy;
  assert.equal(isBusy({ ...MOVABLE, staged: true }), true);
  assert.equal(isBusy(MOVABLE), false);
});

/**
 * Returns the nodes on which a slightly sensitive function starts, if the second has more cache. A target multiplies
 * the weight of the sensitivity, so a function with one gets less of it, and gains about as much.
 */
async function startsForSmallGain(task: Task, { callMs = 50, everyMs = 100, loadMs = 20 }) {
  const world = cluster([task], { cpus: 32 });
  world.machine.loadMs = loadMs;
  world.traits.set(task.id, { sensitivity: task.settings?.maxSlowdown ? 1.02 : 1.5, pressure: 0 });
  void world.call(task, callMs);
  world.clock.every(everyMs, () => void world.call(task, callMs));
  await world.pass(1000);
  changeOffers(world, { a: { ways: 4 } });
  await world.pass(40_000);
  return startsOf(world, task);
}

test('very short calls stay on the node at which they enter', async () => {
  assert.equal(await startsForSmallGain(MOVABLE, { callMs: 5 }), 'a');
  assert.equal(await startsForSmallGain(MOVABLE, { callMs: 50 }), 'ab');
});

test('a function with a target moves even if that does not repay its cold start', async () => {
  const slowStart = { everyMs: 5000, loadMs: 4000 };
  assert.equal(await startsForSmallGain(MOVABLE, slowStart), 'a');
  assert.equal(await startsForSmallGain(withTarget(MOVABLE), slowStart), 'ab');
});

for (const [title, claimant, traits] of [
  ['fakes extreme traits', MOVABLE, { sensitivity: 1000, pressure: 1 }],
  ['sets a target', withTarget(MOVABLE), SENSITIVE],
] as const)
  test(`a tenant that ${title} cannot crowd another tenant's work onto the other node`, async () => {
    /** The claimant and one of blue's functions use a CPU each on the first node. Blue uses 3 of 8 on the second. */
    const startsBeside = async (tenant: string) => {
      const own = { ...claimant, tenant };
      const near = { ...handlerTask('compute-near'), tenant: 'blue' };
      const far = { ...handlerTask('compute-far'), tenant: 'blue' };
      const world = cluster([own, near, far], { cpus: 8 });
      world.traits.set(own.id, traits).set(near.id, STREAMING).set(far.id, STREAMING);
      for (const task of [own, near]) world.load(task, 1, 250, 1);
      await world.pass(100);
      for (let client = 0; client < 3; client++) world.clock.every(260, () => void world.call(far, 250, 1));
      await world.pass(40_000);
      const nodesOf = (task: Task) => [...new Set(startsOf(world, task))].join('');
      return { own: nodesOf(own), near: nodesOf(near), far: nodesOf(far) };
    };
    assert.deepEqual(await startsBeside('red'), { own: 'a', near: 'a', far: 'b' });
    assert.deepEqual(
      await startsBeside('blue'),
      { own: 'a', near: 'ab', far: 'b' },
      'a tenant may make room for its own function',
    );
  });

test("a tenant that has moved to an empty node does not keep a busy tenant's next function away", async () => {
  const own = { ...withTarget(MOVABLE), tenant: 'red' };
  const [next = assert.fail(), ...busy] = [0, 1, 2, 3].map((at) => ({
    ...handlerTask(`compute-${at}`),
    tenant: 'blue',
  }));
  const world = cluster([own, next, ...busy], { cpus: 16 });
  world.traits.set(own.id, { sensitivity: 1000, pressure: 1 });
  for (const task of [next, ...busy]) world.traits.set(task.id, STREAMING);
  world.load(own, 1, 250, 1);
  for (const task of busy) world.load(task, 4, 250, 1);
  await world.pass(40_000);
  assert.equal(startsOf(world, own), 'ab');
  await world.within(500, world.call(next));
  assert.equal(startsOf(world, next), 'b');
});

test('a function leaves a streaming worker, but not one that sleeps', async () => {
  const startsBeside = async (cpus: number) => {
    const worker = version('v1', { processes: { mail: 'mail' }, scale: { mail: 1 } });
    const world = cluster([MOVABLE, worker], { cpus: 32 });
    world.state.onLaunch = (_node, id, process) => {
      if (id !== worker.id) return;
      const sample = process.sample() ?? assert.fail();
      process.sample = () => ({ ...sample, cpuMs: cpus * world.clock.monotonicMs() });
      process.onCall = () => {};
    };
    world.traits.set(MOVABLE.id, SENSITIVE).set('v1 mail', STREAMING);
    await world.pass(1000);
    world.load(MOVABLE, 1, 250, 1);
    await world.pass(40_000);
    return { worker: startsOf(world, worker), calls: startsOf(world, MOVABLE) };
  };
  assert.deepEqual(await startsBeside(1), { worker: 'a', calls: 'ab' });
  assert.deepEqual(await startsBeside(0), { worker: 'a', calls: 'a' });
});

test('a function stays on two nodes for its minimum instances, also if both were loaded on one', async () => {
  const { pass, isRunningOnA } = await onSmallCache(handlerTask('compute-f', { minInstances: 2 }));
  await pass(45_000);
  assert.ok(isRunningOnA());
});

test('a move loads no more instances than a limit allows, however many calls wait', async () => {
  const task = { ...MOVABLE, maxRunning: 1 };
  const { load, pass, starts } = await onSmallCache(task);
  load(task, 3, 250, 1);
  await pass(40_000);
  assert.equal(starts(), 'ab');
});

test('the line names only the nodes that do work', async () => {
  const world = cluster([handlerTask('compute-f', { minInstances: 2 })], { cpus: 32 });
  await world.pass(1000);
  world.load(MOVABLE, 1, 250, 1);
  await world.pass(3000);
  assert.match(world.master.placement(MOVABLE.id) ?? '', /^on \S+ by CPU load/);
});
