/** Tests the warm pool's size, expiry and eviction, with fake processes. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { NativeProcess } from '../../../../node/worker/exec/native-driver.ts';
import { WarmPool, type WarmPoolOptions } from '../../../../node/worker/exec/warm-pool.ts';
import type { LaunchSpec } from '../../../../node/worker/process/launch.ts';
import type { AttemptJob } from '../../../../node/worker/workload.ts';
import type { Dispatch } from '../../../../protocols/schema/attempt.ts';
import { aLaunch } from '../../../support/builders/workloads.ts';
import { FakeClock, settled } from '../../../support/fake-clock.ts';
import { silentLogger } from '../../../support/silent-logger.ts';

const orderOf = (taskId: string, changes: Partial<Dispatch> = {}): LaunchSpec<AttemptJob> => ({
  ...aLaunch({ taskId, warm: 2, ...changes }),
  user: null as unknown as LaunchSpec['user'],
});

function setUp(options: WarmPoolOptions = {}) {
  const clock = new FakeClock();
  /** The live processes, by pid. */
  const living = new Map<number, { readonly taskId: string; readonly requests: string[] }>();
  const world = { canWarm: true, started: 0, memoryBytes: 10, observed: [] as string[] };
  const pool = new WarmPool(options, {
    start: async ({ taskId }, end) => {
      world.started += 1;
      const pid = world.started;
      const requests: string[] = [];
      const ended = Promise.withResolvers<unknown>();
      living.set(pid, { taskId, requests });
      end.addEventListener('abort', () => {
        living.delete(pid);
        ended.resolve(null);
      });
      const program = {
        warmed: Promise.resolve(world.canWarm),
        resume: (text: string) => requests.push(text),
      };
      const observed = { noteWork: ({ name }: LaunchSpec) => world.observed.push(name) };
      return { pid, program, observed, ended: ended.promise } as unknown as NativeProcess;
    },
    variablesOf: ({ name }) => ({ RUN: name }),
    readMemoryBytes: () => world.memoryBytes,
    clock,
    logger: silentLogger,
  });
  const tasks = () => [...living.values()].map(({ taskId }) => taskId);
  const refill = async (order: LaunchSpec<AttemptJob>) => {
    pool.refill(order);
    await settled();
  };
  return { pool, clock, living, world, tasks, refill };
}

test("a run gets a pre-warmed process of its task, which receives the run's request", async () => {
  const { pool, living, refill, tasks, world } = setUp();
  const kill = new AbortController();
  const order = orderOf('a', { runId: 'r7', inputSize: 5 });
  assert.equal(await pool.launch(order, kill.signal), null);
  await refill(order);
  assert.deepEqual(tasks(), ['a', 'a']);
  assert.equal(await pool.launch(orderOf('b'), kill.signal), null);
  assert.equal(await pool.launch({ ...order, cpus: [1] }, kill.signal), null, 'pinned elsewhere');
  const launched = await pool.launch(order, kill.signal);
  assert.ok(launched?.ok && launched.value.isWarm);
  const request = { environment: { RUN: 'r7' }, arguments: ['5'] };
  assert.deepEqual(living.get(launched.value.pid)?.requests, [JSON.stringify(request)]);
  assert.deepEqual(world.observed, ['r7']);
  kill.abort();
  assert.deepEqual(tasks(), ['a'], 'killing the run kills its process');
  await pool.stop();
  assert.deepEqual(tasks(), []);
});

test('a pre-warmed process that cannot enter its cache partition is killed, and the launch fails', async () => {
  const { pool, refill, living } = setUp();
  await refill(orderOf('a', { warm: 1 }));
  const enter = async () => {
    throw new Error('no way');
  };
  const launched = await pool.launch({ ...orderOf('a'), enter }, new AbortController().signal);
  assert.match(launched?.ok === false ? launched.error.message : '', /no way/);
  assert.equal(living.size, 0);
});

test("idle pre-warmed processes expire, and the least recently used are evicted at the pool's limits", async () => {
  const { clock, tasks, refill } = setUp({ processes: 3, memoryBytes: 1000, idleMs: 60_000 });
  await refill(orderOf('a'));
  clock.advance(1);
  await refill(orderOf('b'));
  assert.deepEqual(tasks(), ['a', 'b', 'b']);
  await refill(orderOf('a'));
  assert.deepEqual(tasks(), ['a', 'b', 'b'], 'an evicted task is not refilled at once');
  clock.advance(59_999);
  await refill(orderOf('b'));
  clock.advance(10_000);
  assert.deepEqual(tasks(), ['b', 'b']);
  clock.advance(60_000);
  assert.deepEqual(tasks(), []);
  assert.deepEqual(clock.pending(), [], 'an empty pool has no timer');
  const small = setUp({ memoryBytes: 19 });
  await small.refill(orderOf('a'));
  assert.deepEqual(small.tasks(), ['a']);
});

test('at either limit, the tenant with the most pre-warmed processes loses one', async () => {
  for (const limit of [{ processes: 4 }, { memoryBytes: 40 }]) {
    const { clock, tasks, refill } = setUp(limit);
    await refill(orderOf('quiet', { tenant: { name: 'b', weights: [1] }, warm: 1 }));
    for (const name of ['w', 'x', 'y', 'z']) {
      clock.advance(1);
      await refill(orderOf(name, { tenant: { name: `a.${name}`, weights: [1, 1] }, warm: 1 }));
    }
    assert.deepEqual(tasks(), ['quiet', 'x', 'y', 'z']);
  }
});

test('a process that exceeds the memory of the pool evicts only itself', async () => {
  const { tasks, refill, world, clock } = setUp({ memoryBytes: 40 });
  await refill(orderOf('small'));
  clock.advance(1);
  world.memoryBytes = 41;
  await refill(orderOf('large'));
  assert.deepEqual(tasks(), ['small', 'small']);
});

test('the processes of a deleted task are stopped, including one that is still warming up', async () => {
  const { pool, clock, tasks, refill } = setUp();
  await refill(orderOf('a', { warm: 1 }));
  await refill(orderOf('b', { warm: 1 }));
  pool.forget('a');
  assert.deepEqual(tasks(), ['b']);
  pool.refill(orderOf('c', { warm: 1 }));
  pool.forget('c');
  await settled();
  clock.advance(10_000);
  assert.deepEqual(tasks(), ['b']);
});

test('a failed warm-up is not retried until a cooldown has passed', async () => {
  const { clock, world, refill, tasks } = setUp();
  world.canWarm = false;
  for (let run = 0; run < 5; run++) await refill(orderOf('a', { warm: 1 }));
  assert.deepEqual([world.started, tasks()], [1, []]);
  world.canWarm = true;
  clock.advance(60_000);
  await refill(orderOf('a', { warm: 1 }));
  assert.deepEqual(tasks(), ['a']);
});
