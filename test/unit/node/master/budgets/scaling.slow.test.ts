import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fenceOf } from '../../../../../protocols/schema/budget.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { cluster } from '../../calls/routing/fixture.ts';
import { finish, restoredFrom, spec } from '../../cluster/state/fixtures.ts';
import { NODE_A, NODE_B } from '../runs/scheduling-fixture.ts';

const ONE_CPU = { cpus: 1, ids: [NODE_A] };

const reserving = (task: ReturnType<typeof handlerTask>) => ({ ...task, needs: { cpus: 1 } });

test('a function scales from zero processes and back, and reserves no CPU and no cache ways', async () => {
  const f = handlerTask('f', { concurrency: 2, idleTimeoutMs: 10_000 });
  const { burst, within, pass, states, alive, scheduler } = cluster([f]);
  assert.deepEqual(await within(1200, burst(f, 5, 1000)), ['value']);
  assert.deepEqual(
    [alive(), scheduler.domains().map(({ freeWays, freeCpus }) => [freeWays, freeCpus])],
    [
      3,
      [
        [16, 2],
        [16, 2],
      ],
    ],
  );
  await pass(12_000);
  assert.deepEqual([states(), alive()], [[], 0]);
});

test('each rarely called function causes only one Raft commit', async () => {
  const tasks = Array.from({ length: 10 }, (_, at) => handlerTask(`f${at}`));
  const { call, within, state, launched } = cluster(tasks);
  for (let round = 0; round < 3; round++)
    for (const task of tasks) assert.equal(await within(800, call(task)), 'value');
  assert.deepEqual([state.commits, launched.length], [10, 10]);
});

test('a function that specifies CPUs reserves them, which bounds its processes, until it is idle', async () => {
  const f = reserving(handlerTask('f', { idleTimeoutMs: 10_000 }));
  const { burst, call, within, pass, states, state, alive, scheduler } = cluster([f]);
  const free = () => scheduler.domains().reduce((sum, { freeCpus }) => sum + freeCpus, 0);
  assert.deepEqual(await within(2300, burst(f, 8, 1000)), ['value']);
  assert.deepEqual([state.peak, states(), free()], [4, Array(4).fill('active'), 0]);
  await pass(7000);
  assert.deepEqual([states(), free(), alive()], [Array(4).fill('idle'), 4, 4]);
  assert.equal(await within(15, call(f)), 'value');
});

test('minimum instances are loaded in advance on different nodes, and outlast the idle timeout', async () => {
  const f = handlerTask('f', { minInstances: 2, idleTimeoutMs: 0 });
  const { burst, within, pass, alive, budget } = cluster([f]);
  await pass(1000);
  assert.deepEqual([alive(NODE_A), alive(NODE_B)], [1, 1]);
  await within(1500, burst(f, 10, 1000));
  await pass(5000);
  assert.deepEqual([alive(NODE_A), alive(NODE_B), budget()], [1, 1, 2]);
});

test('the process budget of a lost node moves to another node', async () => {
  const f = handlerTask('f', { maxInstances: 1 });
  const { call, within, pass, silent, stateStore } = cluster([f]);
  const nodes = () => stateStore.blocks.all().map(({ assignment }) => assignment.node);
  await within(100, call(f));
  assert.deepEqual(nodes(), [NODE_A]);
  silent.add(NODE_A);
  await pass(15_000);
  assert.deepEqual(nodes(), []);
  assert.deepEqual([await within(100, call(f)), nodes()], ['value', [NODE_B]]);
});

test("a quota that is not reached does not affect a function's calls", async () => {
  const tasks = Array.from({ length: 14 }, (_, at) => handlerTask(`f${at}`));
  const { call, within, tenant, state, launched } = cluster(tasks, ONE_CPU);
  const round = async (ms: number) => [
    ...new Set(await within(ms, Promise.all(tasks.map((task) => call(task))))),
  ];
  assert.deepEqual(await round(200), ['value']);
  tenant('default', { runs: 64 });
  const { commits } = state;
  await within(7000, Promise.resolve());
  assert.deepEqual([await round(15), state.commits, launched.length], [['value'], commits, 14]);
});

test('under a quota, an unused process budget is released for other functions and for runs', async () => {
  const tasks = Array.from({ length: 6 }, (_, at) => handlerTask(`f${at}`));
  const { call, within, pass, tenant, scheduler, stateStore, launched } = cluster(tasks, ONE_CPU);
  tenant('default', { runs: 2 });
  for (const task of [...tasks, ...tasks]) assert.equal(await within(1600, call(task)), 'value');
  assert.equal(launched.length, 6);
  await scheduler.admit(spec('r'));
  await pass(1000);
  assert.equal(stateStore.run('r')?.state, 'assigned');
});

test('a quota that is set during a burst of calls limits the concurrent calls', async () => {
  const f = handlerTask('f');
  const { load, pass, tenant, state } = cluster([f]);
  const outcomes = load(f, 20);
  await pass(2000);
  tenant('default', { runs: 3 });
  await pass(1000);
  state.peak = 0;
  await pass(3000);
  assert.deepEqual([state.peak, new Set(outcomes)], [3, new Set(['value'])]);
});

test('steady calls cause no Raft commits, and stay within the maximum number of instances', async () => {
  const f = handlerTask('f', { maxInstances: 2 });
  const { load, pass, state } = cluster([f]);
  const outcomes = load(f, 8);
  await pass(8000);
  assert.deepEqual([state.commits, state.peak, new Set(outcomes)], [2, 2, new Set(['value'])]);
});

test("a function's concurrency limit bounds its calls through all routers", async () => {
  const f = { ...handlerTask('f', { concurrency: 10, minInstances: 3 }), maxRunning: 2 };
  const { load, pass, state } = cluster([f]);
  await pass(1000);
  load(f, 8);
  await pass(3000);
  assert.equal(state.peak, 2);
});

test('a function is served while runs occupy every CPU', async () => {
  const f = handlerTask('f');
  const g = reserving(handlerTask('g'));
  const { call, within, scheduler, states } = cluster([f, g], ONE_CPU);
  await scheduler.admit(spec('r'));
  assert.deepEqual(
    [await within(100, call(f)), await within(100, call(g)), states()],
    ['value', 'value', ['active', 'idle']],
  );
});

test('a busy function with reserved CPU and a backlog of runs take turns', async () => {
  const f = { ...reserving(handlerTask('f')), maxRunning: 1 };
  const { load, pass, scheduler, stateStore, apply, clock } = cluster([f], ONE_CPU);
  for (let each = 0; each < 200; each++) await scheduler.admit(spec(`r${each}`));
  clock.every(100, () => {
    const run = stateStore.activeRuns().find(({ state }) => state === 'assigned');
    if (run !== undefined) apply(finish(run.spec.id));
  });
  const outcomes = load(f, 2);
  await pass(12_000);
  assert.ok(
    outcomes.length > 20 && stateStore.queueLength < 185,
    `${outcomes.length} calls, ${stateStore.queueLength} queued`,
  );
});

test('tenants share a scarce CPU by weight', async () => {
  const a = { ...reserving(handlerTask('f')), tenant: 'a' };
  const b = { ...reserving(handlerTask('g')), tenant: 'b' };
  const { load, pass, tenant } = cluster([a, b], ONE_CPU);
  tenant('a', { runs: 5 }, 3);
  tenant('b', { runs: 5 });
  const ofA = load(a, 2);
  const ofB = load(b, 2);
  await pass(55_000);
  assert.equal(Math.round(ofA.length / ofB.length), 3, `${ofA.length} and ${ofB.length}`);
});

test('calls stop once the daily quota is used up, and each call is counted once', async () => {
  const f = { ...handlerTask('f'), tenant: 'a' };
  const { load, pass, tenant, stateStore } = cluster([f]);
  tenant('a', { waySecondsPerDay: 24 });
  const outcomes = load(f, 1);
  await pass(21_000);
  const { calls, wayMs } = stateStore.tenants.account('a') ?? assert.fail();
  assert.deepEqual(
    [outcomes.at(-1), calls, wayMs],
    ['QUEUE_FULL', outcomes.length - 1, 2 * 100 * Number(calls)],
  );
  // Usage is committed every 5 s.
  assert.ok(wayMs >= 24_000 && wayMs <= 24_000 + 2 * 5500, `${wayMs}`);
});

test('the master refuses stale or misdirected instance requests, and snapshots keep cache allocations', async () => {
  const f = reserving(handlerTask('f'));
  const { call, within, stateStore, apply, master } = cluster([f], ONE_CPU);
  await within(100, call(f));
  const instance = stateStore.blocks.all()[0] ?? assert.fail();
  const fence = fenceOf(instance);
  assert.equal((await master.handle(NODE_B, { type: 'instance-order', ...fence })).type, 'refused');
  assert.equal(
    (await master.handle(NODE_A, { type: 'instance-order', ...fence, generation: 2 })).type,
    'refused',
  );
  assert.equal(apply({ type: 'instance-put', instance, atMs: 1 }).ok, false);
  assert.equal(apply({ type: 'instance-remove', ...fence, generation: 2, atMs: 1 }).ok, false);
  const restored = restoredFrom(stateStore.snapshot());
  assert.deepEqual(
    [restored.fingerprint(), restored.blocks.allocated.on(NODE_A).get(0)?.ways],
    [stateStore.fingerprint(), 2],
  );
});
