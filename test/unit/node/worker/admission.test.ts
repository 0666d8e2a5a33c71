/** Tests which processes a pool starts, holds back and stops when its node is short of room. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pathOf } from '../../../../node/worker/handlers/fair-share.ts';
import type { HandlerProcess } from '../../../../node/worker/handlers/handler-process.ts';
import { ProcessPool } from '../../../../node/worker/handlers/process-pool.ts';
import { MAX_SHED, ScarceResource } from '../../../../node/worker/handlers/scarce-resource.ts';
import { type Executor, NO_USERS } from '../../../../node/worker/process/executor.ts';
import type { Workload } from '../../../../node/worker/workload.ts';
import type { Dispatch } from '../../../../protocols/schema/attempt.ts';
import { DEFAULT_IDLE_TIMEOUT_MS } from '../../../../protocols/schema/function.ts';
import { configOf, toSettings } from '../../../../protocols/schema/function-config.ts';
import { fail, succeed } from '../../../../protocols/schema/outcome.ts';
import { anInstance } from '../../../support/builders/workloads.ts';
import { FakeClock, settled } from '../../../support/fake-clock.ts';
import { FakeResident } from '../../../support/fake-resident.ts';
import { FakeExecutor } from './fakes.ts';

const MIB = 1024 ** 2;
const PROCESS_BYTES = 100 * MIB;
const FOUR_PROCESSES = { users: { users: 4 }, slots: { slots: 4 }, memory: { memoryBytes: 480 * MIB } };

const orderOf = (tenant: string, changes: Partial<Dispatch> = {}) =>
  anInstance({ taskId: `${tenant}-f`, domain: 0, tenant: { name: tenant, weights: [1] }, ...changes });

function setUp(changes = {}) {
  const machine = {
    users: 1e6,
    slots: 1e6,
    memoryBytes: 1e15,
    owed: 0,
    loads: true,
    isRunnable: true,
    ...changes,
  };
  const clock = new FakeClock();
  const users = new FakeExecutor();
  const launched: FakeResident[] = [];
  const alive = (): number => launched.filter(({ state }) => state !== 'ended').length;
  const executor: Pick<Executor, 'allocateUser'> & Partial<Executor> = {
    allocateUser: async (...name) =>
      users.users.size < machine.users ? users.allocateUser(...name) : fail(NO_USERS),
    readFreeSlots: (resident) => machine.slots - resident,
    countOwedUsers: () => machine.owed,
    readMemory: () => ({
      totalBytes: machine.memoryBytes,
      availableBytes: machine.memoryBytes - alive() * PROCESS_BYTES,
    }),
    launchResident: async (...request) => {
      const process = new FakeResident(...request);
      process.memoryBytes = () => PROCESS_BYTES;
      process.sample = () => ({
        cpuMs: 0,
        queuedMs: 0,
        memoryBytes: PROCESS_BYTES,
        isRunnable: machine.isRunnable,
      });
      launched.push(process);
      if (machine.loads) setImmediate(() => process.write('-', 'ready'));
      return succeed(process);
    },
  };
  let ids = 0;
  const pool = new ProcessPool({ executor, clock, random: { next: () => 0, id: () => `i${++ids}` } });
  /** Starts processes one after another. Each has a call in progress. */
  async function start(order: Workload, count = 1): Promise<HandlerProcess[]> {
    const started: HandlerProcess[] = [];
    while (started.length < count) {
      started.push(pool.start(order, { cpus: [0], enter: null, forCalls: true }));
      started.at(-1)?.acquire('call');
      await settled();
      await settled();
    }
    return started;
  }
  return { machine, clock, pool, launched, alive, start, [Symbol.asyncDispose]: () => pool.stop() };
}

const statesOf = (processes: readonly HandlerProcess[]): string[] => processes.map(({ state }) => state);

for (const [resource, limits] of Object.entries(FOUR_PROCESSES))
  test(`when ${resource} run short, a busy tenant gives up a process after its call, and cannot take it back`, async () => {
    await using node = setUp(limits);
    const big = orderOf('big');
    const small = orderOf('small');
    const busy = await node.start(big, 4);
    assert.equal(node.pool.healthWarning, null);
    node.machine.memoryBytes -= 40 * MIB;
    assert.ok(node.pool.makeRoom(small));
    const waiting = await node.start(small);
    await node.clock.pass(500);
    assert.deepEqual(statesOf([...busy, ...waiting]), [
      'retired',
      'serving',
      'serving',
      'serving',
      'loading',
    ]);
    assert.equal(node.pool.makeRoom(big), false);
    busy[0]?.release('call');
    const greedy = await node.start(big);
    await node.clock.pass(200);
    assert.deepEqual(statesOf([...waiting, ...greedy]), ['serving', 'ended']);
    assert.match(
      node.pool.healthWarning ?? '',
      { users: /user ids/, slots: /slots/, memory: /memory/ }[resource] ?? /$^/,
    );
    await node.clock.pass(61_000);
    assert.equal(node.pool.healthWarning, null);
  });

test('a process that waits for a user id gives up if the calls of other processes do not end', async () => {
  await using node = setUp({ users: 1 });
  await node.start(orderOf('big'));
  const [waiting] = await node.start(orderOf('small'));
  await node.clock.pass(24_000);
  assert.equal(waiting?.state, 'loading');
  await node.clock.pass(2000);
  assert.equal(waiting?.launchFailure?.message, NO_USERS.message);
});

test('a node frees the user ids that it owes to another node, from idle processes first', async () => {
  await using node = setUp();
  const processes = await node.start(orderOf('a'), 3);
  assert.ok(node.pool.makeRoom(orderOf('a')));
  processes[2]?.release('call');
  node.machine.owed = 2;
  await node.clock.pass(1000);
  assert.deepEqual(statesOf(processes), ['retired', 'serving', 'ended']);
});

test("only a function's first process on the node may use the memory reserve, whatever its domain", async () => {
  await using node = setUp({ memoryBytes: 1000 * MIB });
  await node.start(orderOf('a'), 8);
  const elsewhere = [orderOf('a', { domain: 1 }), orderOf('b', { domain: 1 })];
  assert.deepEqual(
    elsewhere.map((order) => node.pool.makeRoom(order)),
    [false, true],
  );
});

test('processes that start at the same moment do not count on the same free memory', async () => {
  await using node = setUp(FOUR_PROCESSES.memory);
  await node.start(orderOf('a'));
  await node.clock.pass(1000);
  for (let count = 0; count < 8; count++)
    node.pool.start(orderOf('a'), { cpus: [0, 1, 2, 3], enter: null, forCalls: true }).acquire('call');
  await node.clock.pass(500);
  assert.equal(node.launched.length, 4);
});

test('no count limits idle processes while memory is spare', async () => {
  await using node = setUp();
  const placement = { cpus: Array(600).fill(0), enter: null };
  for (let index = 0; index < 600; index++) node.pool.start(orderOf('a'), placement);
  await node.clock.pass(3000);
  assert.equal(node.alive(), 600);
});

test("the last process of a function's newest version outlives the idle timeout, unless that is set", async () => {
  await using node = setUp();
  const version = (name: string, number: number, config = {}) => {
    const { scaling } = toSettings(config);
    return orderOf('a', {
      taskId: name + number,
      function: { name, version: number },
      ...(scaling && { scaling }),
    });
  };
  const processes = [
    ...(await node.start(version('f', 2, { max_instances: 7 }), 2)),
    ...(await node.start(version('f', 1))),
    ...(await node.start(version('g', 1, { idle_timeout_seconds: 300 }))),
  ];
  for (const process of processes) process.release('call');
  node.clock.advance(DEFAULT_IDLE_TIMEOUT_MS + 2000);
  await settled();
  assert.deepEqual(statesOf(processes), ['serving', 'ended', 'ended', 'ended']);
});

test('an idle timeout that is set to the default time survives an update, and an unset one stays unset', () => {
  for (const config of [{ idle_timeout_seconds: 300 }, { idle_timeout_seconds: 299 }, { concurrency: 2 }])
    assert.deepEqual(configOf({ settings: toSettings(config) }), config);
});

test('two processes of a tenant load per CPU, and one that is ready, killed, waiting or slow lets the next load', async () => {
  await using node = setUp({ loads: false });
  const processes = await node.start(orderOf('a'), 9);
  await node.start(orderOf('b'));
  const counts = [node.launched.length];
  for (const step of [
    () => node.launched[0]?.write('-', 'ready'),
    () => processes[1]?.kill(),
    () => node.clock.pass(1900),
    () => node.clock.pass(100),
    () => Object.assign(node.machine, { isRunnable: false }) && node.clock.pass(100),
  ]) {
    await step();
    await settled();
    counts.push(node.launched.length);
  }
  assert.deepEqual(counts, [3, 4, 5, 5, 7, 9]);
});

test('the next process to load is the one whose calls have waited longest in total', async () => {
  await using node = setUp({ loads: false });
  await node.start(orderOf('a'), 2);
  const waiting: HandlerProcess[] = [];
  for (const queued of [1, 1, 2, 9]) {
    waiting.push(node.pool.start(orderOf('a'), { cpus: [0], enter: null, countQueued: () => queued }));
    await node.clock.pass(100);
  }
  for (const process of node.launched.slice(0, 2)) process.write('-', 'ready');
  await settled();
  assert.deepEqual(
    waiting.map(({ resident }) => resident !== null),
    [true, false, false, true],
  );
});

test("a function's first process waits for a user id from another node as long as for one of its own node", async () => {
  await using node = setUp({ users: 0 });
  const [early] = await node.start(orderOf('a'));
  await node.clock.pass(2000);
  const [late] = await node.start(orderOf('b'));
  await node.clock.pass(23_500);
  node.machine.users = 1;
  await node.clock.pass(200);
  assert.deepEqual([early?.launchFailure?.message, late?.state], [NO_USERS.message, 'serving']);
});

test('waiting requests each get a process retired, and reserve it against larger holders until they lapse', async () => {
  await using node = setUp();
  const big = orderOf('big');
  const processes = await node.start(big, 6);
  const holders = () =>
    processes.map((process) => ({ process, path: pathOf(big.taskId, big.policy), size: 1 }));
  const resource = new ScarceResource({ holders, clock: node.clock });
  const requestOf = (key: string) => ({
    key,
    path: pathOf(`${key}-f`, orderOf(key).policy),
    isEssential: true,
    validMs: 500,
  });
  const retiredAfter = (key: string): number => {
    assert.equal(resource.reclaim(requestOf(key), 1, 1), 'retiring');
    return processes.filter(({ state }) => state === 'retired').length;
  };
  assert.deepEqual(['a', 'a', 'b', 'a', 'b'].map(retiredAfter), [1, 1, 2, 2, 2]);
  const reserved = () => ['big', 'a', 'b'].map((key) => resource.reservedBefore(requestOf(key)));
  assert.deepEqual(reserved(), [2, 0, 0]);
  resource.withdraw(requestOf('a'));
  assert.deepEqual(reserved(), [1, 0, 0]);
  node.clock.advance(500);
  assert.deepEqual(reserved(), [0, 0, 0]);
});

test('one sweep stops a bounded number of processes, and the next ones stop the rest', () => {
  const processes = Array.from({ length: 2 * MAX_SHED }, () => ({
    state: 'serving' as const,
    takesWork: true,
    isIdle: true,
    usedAtMs: 0,
    finishingMs: 0,
    stop(): void {
      this.takesWork = false;
    },
    retire: () => assert.fail(),
  }));
  const holders = () => processes.map((process, at) => ({ process, path: pathOf(`f${at}`, {}), size: 1 }));
  const resource = new ScarceResource({ holders, clock: new FakeClock() });
  const countStopped = (): number => processes.filter(({ takesWork }) => !takesWork).length;
  resource.shed(MAX_SHED + 1, false);
  assert.equal(countStopped(), MAX_SHED);
  resource.shed(1, false);
  assert.equal(countStopped(), MAX_SHED + 1);
});
