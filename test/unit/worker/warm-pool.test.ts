/** Tests the warm pool's size, expiry and eviction, with fake processes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { LaunchOrder } from '../../../node/worker/exec/executor.ts';
import type { NativeProcess } from '../../../node/worker/exec/native-driver.ts';
import { WarmPool, type WarmPoolOptions } from '../../../node/worker/warm/warm-pool.ts';
import { dispatchOf } from '../../builders/nouns.ts';
import { FakeClock } from '../../support/fake-clock.ts';
import { silentLogger } from '../../support/silent-logger.ts';

const settled = () => new Promise<void>((resolve) => setImmediate(resolve));
const orderOf = (taskId: string, changes: Partial<LaunchOrder> = {}): LaunchOrder => ({
  ...dispatchOf({ taskId, warm: 2 }),
  user: null as unknown as LaunchOrder['user'],
  filePath: '/shelf/file',
  cpus: [0],
  outputLimitBytes: 100,
  ...changes,
});

function setUp(options: WarmPoolOptions = {}) {
  const clock = new FakeClock();
  /** The live processes, by pid. */
  const living = new Map<number, { readonly taskId: string; readonly asked: string[] }>();
  const world = { canWarm: true, started: 0 };
  const pool = new WarmPool(options, {
    start: async ({ taskId }, end) => {
      world.started += 1;
      const pid = world.started;
      const asked: string[] = [];
      const ended = Promise.withResolvers<unknown>();
      living.set(pid, { taskId, asked });
      end.addEventListener('abort', () => {
        living.delete(pid);
        ended.resolve(null);
      });
      const program = { warmed: Promise.resolve(world.canWarm), ask: (text: string) => asked.push(text) };
      return { pid, program, ended: ended.promise } as unknown as NativeProcess;
    },
    variablesOf: ({ runId }) => ({ RUN: runId }),
    readMemoryBytes: () => 10,
    clock,
    logger: silentLogger,
  });
  const tasks = () => [...living.values()].map(({ taskId }) => taskId);
  const refill = async (order: LaunchOrder) => {
    pool.refill(order);
    await settled();
  };
  return { pool, clock, living, world, tasks, refill };
}

test('a run gets one that stands ready for its task, and is all that it is asked', async () => {
  const { pool, living, refill, tasks } = setUp();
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
  assert.deepEqual(living.get(launched.value.pid)?.asked, [JSON.stringify(request)]);
  kill.abort();
  assert.deepEqual(tasks(), ['a'], 'the end of the run is its end');
  await pool.stop();
  assert.deepEqual(tasks(), []);
});

test('one that can not enter the partition of its run ends, and so does the run', async () => {
  const { pool, refill, living } = setUp();
  await refill(orderOf('a', { warm: 1 }));
  const enter = async () => {
    throw new Error('no way');
  };
  const launched = await pool.launch(orderOf('a', { enter }), new AbortController().signal);
  assert.match(launched?.ok === false ? launched.error.message : '', /no way/);
  assert.equal(living.size, 0);
});

test('those without a run for long go, and the longest without one when there are too many or too large', async () => {
  const { clock, tasks, refill } = setUp({ processes: 3, memoryBytes: 1000, idleMs: 60_000 });
  await refill(orderOf('a'));
  clock.advance(1);
  await refill(orderOf('b'));
  assert.deepEqual(tasks(), ['a', 'b', 'b']);
  await refill(orderOf('a'));
  assert.deepEqual(tasks(), ['a', 'b', 'b'], 'there is no room, and it is not tried again at once');
  clock.advance(59_999);
  await refill(orderOf('b'));
  clock.advance(10_000);
  assert.deepEqual(tasks(), ['b', 'b']);
  clock.advance(60_000);
  assert.deepEqual(tasks(), []);
  assert.deepEqual(clock.pending(), [], 'nobody looks for what is not there');
  const small = setUp({ memoryBytes: 19 });
  await small.refill(orderOf('a'));
  assert.deepEqual(small.tasks(), ['a']);
});

test('those of a task that was deleted go, also one that was not ready yet', async () => {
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

test('a program that does not get ready is not started again and again', async () => {
  const { clock, world, refill, tasks } = setUp();
  world.canWarm = false;
  for (let run = 0; run < 5; run++) await refill(orderOf('a', { warm: 1 }));
  assert.deepEqual([world.started, tasks()], [1, []]);
  world.canWarm = true;
  clock.advance(60_000);
  await refill(orderOf('a', { warm: 1 }));
  assert.deepEqual(tasks(), ['a']);
});
