import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MIN_CPUS, USE_LIFETIME_MS } from '../../../../../node/master/runs/measured-use.ts';
import type { FunctionUse } from '../../../../../protocols/schema/budget.ts';
import type { CapacityNotice } from '../../../../../protocols/schema/capacity.ts';
import { SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';
import type { RunSpec } from '../../../../../protocols/schema/run.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { finish, spec, TASK } from '../../cluster/state/fixtures.ts';
import { NODE_A, NODE_B, notice, setUp } from './scheduling-fixture.ts';

const MIB = 2 ** 20;
const node = (id = NODE_A, changes: Partial<CapacityNotice> = {}): CapacityNotice => ({
  ...notice(id, 16, 2),
  featureLevel: SUPPORTED_LEVEL,
  memoryBytes: 4000 * MIB,
  freeMemoryBytes: 3400 * MIB,
  ...changes,
});

function cluster(nodes = [node()], level = SUPPORTED_LEVEL) {
  const world = setUp({ nodes, queueLimit: 1000 });
  const { apply, scheduler, clock, stateStore } = world;
  apply({ type: 'feature-level', level, members: nodes.map((each) => each.node) });
  apply({ type: 'task-create', task: handlerTask('f') });
  clock.every(1000, world.reportAll);
  let ids = 0;
  const submit = async (count: number, changes: Partial<RunSpec> = {}) => {
    const run = { taskId: 'f', ways: 8, yields: true, createdAtMs: clock.nowMs(), ...changes } as const;
    for (let left = count; left > 0; left--) await scheduler.admit(spec(`r${++ids}`, run));
  };
  const report = async (use: Partial<FunctionUse>, from = NODE_A) => {
    const base = { taskId: 'f', domain: 0, cpuShare: 0.001, cpus: 0, memoryBytes: 10 * MIB, samples: [] };
    scheduler.measured.report(from, [{ ...base, ...use }]);
    await clock.pass(1000);
  };
  const placed = () => stateStore.activeRuns().flatMap(({ assignment }) => assignment ?? []);
  return { ...world, submit, report, placed };
}

test("a handler's first CPU measurement starts its queued runs, each with at least the minimum CPU", async () => {
  const { submit, report, placed } = cluster();
  await submit(110);
  assert.equal(placed().length, 2);
  await report({});
  assert.equal(placed().length, 2 / MIN_CPUS);
  assert.deepEqual(
    new Set(
      placed()
        .slice(2)
        .map(({ cpus, ways }) => `${cpus} ${ways}`),
    ),
    new Set(['0.02 1']),
  );
});

test("the minimum CPU per run that a node reports limits how many of a handler's runs are placed", async () => {
  const { submit, report, placed } = cluster();
  await submit(100);
  await report({ minRunCpus: 0.25 });
  assert.equal(placed().length, 8);
  await report({ minRunCpus: 0.1 });
  assert.equal(placed().length, 20);
});

test('runs in progress reserve a whole CPU again once their handler is measured as CPU-bound', async () => {
  const { submit, report, placed, apply, clock, scheduler } = cluster();
  await report({ cpuShare: 0.25 });
  await submit(3);
  await report({ cpuShare: 0.9 });
  await submit(1);
  assert.equal(placed().length, 3);
  for (const id of ['r1', 'r2']) apply(finish(id));
  await clock.pass(1);
  assert.deepEqual(
    placed().map(({ cpus }) => cpus),
    [0.25, undefined],
  );
  for (const id of ['r3', 'r4']) apply(finish(id));
  assert.equal(scheduler.domains()[0]?.freeCpus, 2);
});

test('placement uses the largest CPU share that any node measured, until that measurement expires', async () => {
  const { submit, report, placed, clock } = cluster([node(), node(NODE_B)]);
  await report({ cpuShare: 0.4 }, NODE_B);
  await report({ cpuShare: 0.1 });
  await submit(1);
  await clock.pass(USE_LIFETIME_MS + 1000);
  await submit(1);
  assert.deepEqual(
    placed().map(({ cpus }) => cpus),
    [0.4, undefined],
  );
});

test('measured CPU is ignored for plain programs and runs with CPUs, files or guarantees', async () => {
  const cases = [
    { taskId: TASK.id },
    { needs: { cpus: 1 } },
    { outputs: ['out'] },
    { yields: undefined, ways: 1 },
  ];
  for (const changes of cases) {
    const { submit, report, placed } = cluster([node()]);
    await submit(5, changes as Partial<RunSpec>);
    await report({ taskId: changes.taskId ?? 'f' });
    assert.equal(placed().length, 2, JSON.stringify(changes));
  }
});

test("measured memory limits a handler's runs, but allows one per CPU and does not block other tasks", async () => {
  const { submit, report, placed, stateStore } = cluster();
  await report({ memoryBytes: 500 * MIB });
  await submit(20);
  assert.equal(placed().length, 6);
  await submit(1, { taskId: TASK.id });
  await report({ memoryBytes: 500 * MIB });
  assert.equal(stateStore.run('r21')?.state, 'assigned');
  const full = cluster([node(NODE_A, { freeMemoryBytes: 0 })]);
  await full.report({});
  await full.submit(20);
  assert.equal(full.placed().length, 2);
});

test('a short handler is no longer pipelined once measurements show that it mostly waits', async () => {
  const { submit, report, placed, apply } = cluster();
  await submit(1);
  apply(finish('r1', 1, 1, { executionTimeNs: 20e6 }));
  await submit(1);
  await report({ cpuShare: 0.1 });
  await submit(1);
  assert.deepEqual(
    placed().map(({ lane, cpus }) => [lane !== undefined, cpus]),
    [
      [true, undefined],
      [false, 0.1],
    ],
  );
});

test('runs prefer the node with less direct call load, but still use every CPU of a busy node', async () => {
  for (const [busy, idle] of [
    [NODE_A, NODE_B],
    [NODE_B, NODE_A],
  ]) {
    const { submit, report, placed } = cluster([node(), node(NODE_B)]);
    await report({ cpus: 2, cpuShare: 1 }, busy);
    await submit(4, { taskId: TASK.id });
    assert.deepEqual(
      placed().map((each) => each.node),
      [idle, idle, busy, busy],
    );
  }
});

test('runs with a slowdown target wait for free cache ways only on nodes that partition the cache', async () => {
  const choice = {
    needed: 12,
    ways: 12,
    expectedSlowdown: 1,
    atMost: 1,
    maxSlowdown: 1.05,
    model: 'm',
    modelVersion: 0,
  };
  const ordersOn = async (enforcement: CapacityNotice['enforcement']) => {
    const { scheduler, calls, clock } = cluster([node(NODE_A, { enforcement })]);
    for (const id of ['a', 'b', 'c']) await scheduler.admit(spec(id, { ways: 12, choice }));
    await clock.pass(1000);
    return calls.flatMap(({ request }) =>
      request.type === 'dispatch' ? [[request.dispatch.exclusive, request.dispatch.yields?.wanted]] : [],
    );
  };
  assert.deepEqual(await ordersOn('emulated'), [[true, undefined]]);
  assert.deepEqual(await ordersOn('unenforced'), [
    [undefined, 12],
    [undefined, 12],
  ]);
});
