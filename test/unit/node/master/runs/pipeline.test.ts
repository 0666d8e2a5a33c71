import assert from 'node:assert/strict';
import { test } from 'node:test';
import { nodeReason } from '../../../../../node/master/scheduler/explanation-text.ts';
import { isPlaced, type RunSpec } from '../../../../../protocols/schema/run.ts';
import { occurrenceKey } from '../../../../../protocols/schema/schedule.ts';
import { NO_LIMITS } from '../../../../../protocols/schema/tenant.ts';
import { withPython } from '../../../../support/builders/entities.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { finish, spec, TASK } from '../../cluster/state/fixtures.ts';
import { NODE_A, notice, setUp } from './scheduling-fixture.ts';

/** The input size that has a cache curve. A run of this size needs two cache ways. */
const PROFILED_SIZE = 77;

/**
 * One node and a handler with a known duration. At 30 ms per run, a lane (a worker's queue of short runs) holds three
 * runs.
 */
async function warmedUp({ cpus = 1, level = 3, runMs = 30 } = {}) {
  const rig = setUp({
    queueLimit: 1000,
    expected: ({ inputSize }) =>
      inputSize === PROFILED_SIZE
        ? { predictedCurve: { slowdown: [2, ...Array(15).fill(1)], quantiles: [] } }
        : null,
    nodes: [{ ...notice(NODE_A, 16, cpus), ...withPython() }],
  });
  const { apply, scheduler, stateStore, clock } = rig;
  apply({ type: 'feature-level', level, members: [NODE_A] });
  apply({ type: 'task-create', task: handlerTask('echo') });
  const specOf = (id: string, changes: Partial<RunSpec> = {}) =>
    spec(id, { taskId: 'echo', ways: 4, createdAtMs: clock.nowMs(), ...changes });
  const submit = async (ids: Iterable<string>, changes: Partial<RunSpec> = {}) => {
    for (const id of ids) assert.ok((await scheduler.admit(specOf(id, changes))).ok);
  };
  const end = async (ids: Iterable<string>) => {
    for (const id of ids) {
      assert.ok(apply({ ...finish(id, 1, 1, { executionTimeNs: runMs * 1e6 }), atMs: clock.nowMs() }).ok, id);
      await clock.pass(1);
    }
  };
  const placed = () =>
    stateStore
      .activeRuns()
      .filter(isPlaced)
      .map((run) => run.spec.id)
      .join('');
  const addTenant = (name: string, weight = 1) =>
    apply({ type: 'tenant-put', tenant: { name, weight, limits: NO_LIMITS, createdAtMs: 0 } });
  await submit('0');
  await end('0');
  return { ...rig, specOf, submit, end, placed, addTenant };
}

test('short runs take free CPUs first, and then queue on a worker behind earlier runs', async () => {
  const { submit, end, placed, scheduler, dispatched, stateStore } = await warmedUp({ cpus: 2 });
  const free = () => scheduler.domains().flatMap(({ freeCpus, freeWays }) => [freeCpus, freeWays]);
  await submit('abcdefg');
  assert.deepEqual([placed(), dispatched().length, free()], ['abcdef', 7, [0, 8]]);
  assert.notEqual(stateStore.run('a')?.assignment?.lane, stateStore.run('b')?.assignment?.lane);
  await end('a');
  assert.deepEqual([placed(), free(), scheduler.usageOf('default').running], ['bcdefg', [0, 8], 2]);
  await end('bcdefg');
  assert.deepEqual([free(), scheduler.usageOf('default').running], [[2, 16], 0]);
});

test('a scheduled run has no lane, and closes none while it waits for the earlier runs of its schedule', async () => {
  const { submit, placed, stateStore } = await warmedUp({ cpus: 2 });
  const scheduled = (dueAtMs: number) => ({
    idempotencyKey: occurrenceKey('s', dueAtMs),
    needs: { cpus: 1 },
  });
  await submit('s', scheduled(1));
  await submit('t', scheduled(2));
  await submit('abc');
  assert.equal(stateStore.run('s')?.assignment?.lane, undefined);
  assert.equal(placed(), 'sabc');
});

test('a plain program is pipelined only after a series of short runs', async () => {
  const { submit, end, placed } = await warmedUp({ runMs: 1 });
  const plain = { taskId: TASK.id };
  for (let run = 1; run <= 13; run++) {
    await submit([`p${run}`], plain);
    await end([`p${run}`]);
  }
  await submit('abc', plain);
  assert.equal(placed(), 'a');
  await end('a');
  assert.equal(placed(), 'bc');
});

test("a lane (a worker's queue of short runs) stays reserved while its only run is being committed", async () => {
  const { submit, end, placed, log, scheduler } = await warmedUp();
  await submit('a');
  const commit = Promise.withResolvers<void>();
  log.delay = commit.promise;
  const joining = submit('b');
  assert.equal(scheduler.domains()[0]?.freeWays, 12);
  await end('a');
  const other = submit('x', { taskId: TASK.id });
  commit.resolve();
  await Promise.all([joining, other]);
  assert.equal(placed(), 'b');
});

test('pipelining skips long runs, and runs with deadlines or larger needs', async () => {
  const cases = [
    [{ runMs: 60 }, {}],
    [{}, { startByMs: 2 ** 42 }],
    [{}, { ways: 8 }],
  ] as const;
  for (const [options, changes] of cases) {
    const { submit, placed } = await warmedUp(options);
    await submit('a');
    await submit('b', changes);
    assert.equal(placed(), 'a', JSON.stringify([options, changes]));
  }
});

test('pipelining stops for a run of higher priority, unless that run could not use the freed capacity', async () => {
  const { submit, end, placed } = await warmedUp();
  await submit('y', { taskId: TASK.id, priority: 9, requires: ['absent'] });
  await submit('abcd');
  await submit('x', { taskId: TASK.id, priority: 5 });
  await end('a');
  await submit('e');
  assert.equal(placed(), 'bc');
  await end('bc');
  assert.equal(placed(), 'x');
});

test('pipelining stops to free a CPU for an instance that has priority over the queued runs', async () => {
  const { submit, end, scheduler, specOf, clock } = await warmedUp();
  await submit('abcdefg');
  let wasOffered = false;
  scheduler.demands.beforeRuns(() => {
    wasOffered ||= scheduler.demands.place(specOf('instance')) !== null;
  });
  await clock.pass(150);
  await end('abc');
  assert.ok(wasOffered);
});

test('no more runs are pipelined behind a stalled run or on a drained node', async () => {
  const { submit, end, placed, clock, apply } = await warmedUp();
  await submit('ab');
  await clock.pass(300);
  await submit('c');
  assert.equal(placed(), 'ab');
  await end('a');
  apply({ type: 'member-drain', id: NODE_A, drained: true, atMs: 1 });
  await submit('d');
  assert.equal(placed(), 'bc');
});

test('a run that the worker returns is queued again without using up an attempt', async () => {
  const { submit, end, answers, stateStore, clock } = await warmedUp();
  await submit('a');
  answers.set(NODE_A, () => ({ type: 'refused', code: 'LANE_BUSY', message: 'busy' }));
  await submit('b');
  await clock.pass(1);
  answers.clear();
  assert.deepEqual([stateStore.run('b')?.state, stateStore.run('b')?.excused], ['queued', 1]);
  await end('a');
  assert.deepEqual(
    [stateStore.run('b')?.state, stateStore.run('b')?.assignment?.lane],
    ['assigned', undefined],
  );
});

test('tenants share pipelined capacity by weight, and are not charged while their runs wait on a worker', async () => {
  const { submit, end, stateStore, clock, apply, addTenant, reportAll } = await warmedUp();
  for (const [tenant, weight] of [
    ['heavy', 3],
    ['light', 1],
  ] as const) {
    addTenant(tenant, weight);
    apply({ type: 'task-create', task: { ...handlerTask(tenant), tenant } });
    await submit(
      Array.from({ length: 100 }, (_, n) => `${tenant}${n}`),
      { tenant, taskId: tenant },
    );
  }
  for (let n = 0; n < 100; n++) {
    await clock.pass(30);
    reportAll();
    await end([stateStore.activeRuns().find(isPlaced)?.spec.id ?? '']);
  }
  const { runs, wayMs } = stateStore.tenants.account('heavy') ?? assert.fail();
  assert.ok(runs >= 70 && runs <= 80, `${runs} of 100 runs`);
  // Each run holds the shared reservation for 30 ms, plus the 1 ms by which `end` advances the clock.
  assert.equal(Math.round(wayMs / runs / 4), 31);
});

test('a pipelined run records a placement reason, and the ways chosen for the cache that it runs on', async () => {
  const { submit, stateStore } = await warmedUp();
  const choice = {
    needed: 4,
    ways: 4,
    expectedSlowdown: 1,
    atMost: 1,
    maxSlowdown: 1.05,
    model: 'test',
    modelVersion: null,
  };
  await submit('ab', { choice, yields: true, inputSize: PROFILED_SIZE });
  const first = stateStore.run('a');
  const joined = stateStore.run('b');
  assert.ok(first && joined);
  assert.equal(joined.assignment?.choice?.needed, 2);
  assert.doesNotMatch(nodeReason(first) ?? '', /lane/);
  assert.match(nodeReason(joined) ?? '', /lane/);
});

test('an event with a maximum age is pipelined like any other', async () => {
  const { submit, placed } = await warmedUp();
  await submit('ab', { startByMs: 2 ** 42, asyncEvent: { hasMaxAge: true } });
  assert.equal(placed(), 'ab');
});
