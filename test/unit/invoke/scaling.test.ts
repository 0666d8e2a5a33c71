import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Tables } from '../../../node/state/tables.ts';
import { fenceOf } from '../../../protocols/schema/instance.ts';
import { handlerTask } from '../../builders/handler-task.ts';
import { NODE_A, NODE_B } from '../master/runs/scheduling-fixture.ts';
import { finish, spec } from '../state/fixtures.ts';
import { cluster } from './fixture.ts';

const ONE_CPU = { cpus: 1, ids: [NODE_A] };

test('instances scale from zero by concurrency, return their ways, and stop', async () => {
  const f = handlerTask('f', { concurrency: 2, idleTimeoutMs: 10_000 });
  const { call, within, pass, states, state, scheduler, tables } = cluster([f]);
  const free = () => scheduler.domains().reduce((sum, { freeWays }) => sum + freeWays, 0);
  assert.deepEqual(
    await within(1200, Promise.all([1, 2, 3, 4, 5].map(() => call(f, 1000)))),
    Array(5).fill('value'),
  );
  assert.deepEqual(
    [states(), free(), tables.instances.all()[0]?.spec.inputSize],
    [Array(3).fill('active'), 26, 1000],
  );
  await pass(7000);
  assert.deepEqual([states(), free()], [Array(3).fill('idle'), 32]);
  await pass(5000);
  assert.deepEqual([states(), state.open], [[], 0]);
});

test('steady calls commit nothing, and stay within the maximum', async () => {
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
  const { call, within, scheduler, states } = cluster([f], ONE_CPU);
  await scheduler.admit(spec('r'));
  assert.deepEqual([await within(100, call(f)), states()], ['value', ['idle']]);
});

test('a busy function and a backlog of runs take turns', async () => {
  const f = { ...handlerTask('f'), maxRunning: 1 };
  const { load, pass, scheduler, tables, apply, clock } = cluster([f], ONE_CPU);
  for (let each = 0; each < 200; each++) await scheduler.admit(spec(`r${each}`));
  clock.every(100, () => {
    const run = tables.activeRuns().find(({ state }) => state === 'assigned');
    if (run !== undefined) apply(finish(run.spec.id));
  });
  const outcomes = load(f, 2);
  await pass(12_000);
  assert.ok(
    outcomes.length > 20 && tables.queueLength < 185,
    `${outcomes.length} calls, ${tables.queueLength} queued`,
  );
});

test('tenants share a scarce CPU by weight', async () => {
  const [a, b] = [
    { ...handlerTask('f'), tenant: 'a' },
    { ...handlerTask('g'), tenant: 'b' },
  ];
  const { load, pass, tenant } = cluster([a, b], ONE_CPU);
  tenant('a', { runs: 5 }, 3);
  tenant('b', { runs: 5 });
  const [ofA, ofB] = [load(a, 2), load(b, 2)];
  await pass(55_000);
  assert.equal(Math.round(ofA.length / ofB.length), 3, `${ofA.length} and ${ofB.length}`);
});

test('calls stop once the daily quota is used, and each is counted once', async () => {
  const f = { ...handlerTask('f'), tenant: 'a' };
  const { load, pass, tenant, tables } = cluster([f]);
  tenant('a', { waySecondsPerDay: 24 });
  const outcomes = load(f, 1);
  await pass(21_000);
  const { calls, wayMs } = tables.tenants.account('a') ?? assert.fail();
  assert.deepEqual(
    [outcomes.at(-1), calls, Math.floor(wayMs / 1000)],
    ['QUEUE_FULL', outcomes.length - 1, 24],
  );
});

test('stale generations and other nodes are refused, and a snapshot restores the allocation', async () => {
  const f = handlerTask('f');
  const { call, within, tables, apply, master } = cluster([f], ONE_CPU);
  await within(100, call(f));
  const instance = tables.instances.all()[0] ?? assert.fail();
  const fence = fenceOf(instance);
  assert.equal((await master.answer(NODE_B, { type: 'instance-order', ...fence })).type, 'refused');
  assert.equal(
    (await master.answer(NODE_A, { type: 'instance-order', ...fence, generation: 2 })).type,
    'refused',
  );
  assert.equal(apply({ type: 'instance-put', instance, atMs: 1 }).ok, false);
  assert.equal(apply({ type: 'instance-remove', ...fence, generation: 2, atMs: 1 }).ok, false);
  const restored = new Tables();
  const restoration = restored.restore();
  for (const chunk of tables.snapshot()) restoration.take(chunk);
  restoration.finish();
  assert.deepEqual(
    [restored.fingerprint(), restored.instances.allocated.on(NODE_A).get(0)?.ways],
    [tables.fingerprint(), 2],
  );
});
