/** The waivers, the filters for a schedule's copies and the backlog, through the scheduling loop. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { MAX_COPIES_PER_CPU } from '../../../../../node/master/scheduler/filters/schedule-copies.ts';
import { STARVATION_MS } from '../../../../../node/master/scheduler/scheduler.ts';
import type { CapacityNotice } from '../../../../../protocols/schema/capacity.ts';
import { SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';
import { DEFAULT_SCALING } from '../../../../../protocols/schema/function.ts';
import { isPlaced, type RunSpec } from '../../../../../protocols/schema/run.ts';
import { occurrenceKey } from '../../../../../protocols/schema/schedule.ts';
import { NO_LIMITS } from '../../../../../protocols/schema/tenant.ts';
import { peerId, scheduleOf, shareOf } from '../../../../support/builders/entities.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { mounting, putVolume } from '../../../../support/builders/volumes.ts';
import { finish, spec, TASK } from '../../cluster/state/fixtures.ts';
import { NODE_A, NODE_B, notice, setUp } from './scheduling-fixture.ts';

const GIB = 2 ** 30;
const node = (cpus: number, changes: Partial<CapacityNotice> = {}): CapacityNotice => ({
  ...notice(changes.node ?? NODE_A, 16, cpus),
  featureLevel: SUPPORTED_LEVEL,
  memoryBytes: 10 * GIB,
  freeMemoryBytes: 9 * GIB,
  ...changes,
});

function cluster(...nodes: CapacityNotice[]) {
  const world = setUp({ nodes, queueLimit: 1000 });
  const { apply, scheduler, clock, stateStore } = world;
  apply({ type: 'feature-level', level: SUPPORTED_LEVEL, members: nodes.map((each) => each.node) });
  for (const name of ['a', 'b']) apply({ type: 'schedule-put', schedule: scheduleOf(name) });
  const stopReports = clock.every(500, world.reportAll);
  /** Changes what the first node reports. */
  const report = async (changes: Partial<CapacityNotice>): Promise<void> => {
    nodes[0] = { ...(nodes[0] ?? assert.fail()), ...changes };
    await clock.pass(1500);
  };
  const asleep = (...ids: string[]): Promise<void> =>
    report({ runs: ids.map((runId) => shareOf({ runId, waiting: true, overcommitted: true })) });
  const submit = async (id: string, changes: Partial<RunSpec> = {}): Promise<void> => {
    await scheduler.admit(spec(id, { ways: 1, sensitive: false, createdAtMs: clock.nowMs(), ...changes }));
    await clock.pass(1000);
  };
  /** Submits a run of the schedule that the id's first letter names. */
  const due = (id: string, changes: Partial<RunSpec> = {}, dueAtMs = clock.nowMs()): Promise<void> =>
    submit(id, { idempotencyKey: occurrenceKey(`id-of-${id[0]}`, dueAtMs), ...changes });
  const placed = (): string[] => stateStore.activeRuns().flatMap((run) => (isPlaced(run) ? run.spec.id : []));
  const freeCpus = (): number | undefined => scheduler.domains()[0]?.freeCpus;
  const end = async (id: string): Promise<void> => {
    apply(finish(id));
    await clock.pass(1000);
  };
  return { ...world, stopReports, report, asleep, submit, due, placed, freeCpus, end };
}

describe('waiting', () => {
  for (const purpose of ['exec', 'release'] as const)
    test(`a command of the purpose ${purpose} holds its CPU only while it computes`, async () => {
      const { apply, submit, asleep, freeCpus } = cluster(node(2));
      await submit('r', { purpose });
      assert.equal(freeCpus(), 1);
      await asleep('r');
      assert.equal(freeCpus(), 2);
      await asleep();
      assert.equal(freeCpus(), 1);
      await asleep('r');
      await submit('other');
      apply(finish('r'));
      assert.equal(freeCpus(), 1);
    });

  test('other runs, explicit reservations and guaranteed runs keep their CPUs', async () => {
    const { submit, due, asleep, freeCpus } = cluster(node(4));
    await submit('plain');
    await submit('baseline', { purpose: 'benchmark' });
    await due('a1', { needs: { cpus: 1 } });
    await due('b1', { sensitive: true });
    await asleep('plain', 'baseline', 'a1', 'b1');
    assert.equal(freeCpus(), 0);
  });

  test('a report about an earlier attempt frees nothing', async () => {
    const { due, report, freeCpus } = cluster(node(1));
    await due('a1');
    await report({ runs: [shareOf({ runId: 'a1', attempt: 7, waiting: true })] });
    assert.equal(freeCpus(), 0);
  });

  test('a scheduled event of a handler that only waits holds no fraction of a CPU either', async () => {
    const { apply, scheduler, clock, due, freeCpus } = cluster(node(1));
    apply({ type: 'task-create', task: handlerTask('f') });
    await due('a1', { taskId: 'f' });
    const measure = async (cpuShare: number): Promise<void> => {
      const use = { taskId: 'f', domain: 0, cpuShare, cpus: 0, memoryBytes: 1, samples: [] };
      scheduler.measured.report(NODE_A, [use]);
      await clock.pass(1000);
    };
    await measure(0.25);
    assert.equal(freeCpus(), 0.75);
    await measure(0.001);
    assert.equal(freeCpus(), 1);
  });

  test('waiting commands outnumber the CPUs only while memory is free, except for a release', async () => {
    const { submit, asleep, report, placed, end } = cluster(node(2, { freeMemoryBytes: 0.9 * GIB }));
    await submit('r1', { purpose: 'exec' });
    await asleep('r1');
    await submit('r2', { purpose: 'exec' });
    await asleep('r1', 'r2');
    for (const id of ['busy1', 'busy2']) await submit(id);
    await submit('r3', { purpose: 'exec' });
    await submit('release', { purpose: 'release' });
    for (const id of ['busy1', 'busy2']) await end(id);
    assert.deepEqual(placed(), ['r1', 'r2', 'release']);
    await report({ freeMemoryBytes: GIB });
    assert.ok(placed().includes('r3'));
  });
});

describe('copies of a schedule', () => {
  test('a run holds its CPU until its schedule is due again, even if that time is skipped', async () => {
    const { apply, clock, due, freeCpus, stopReports } = cluster(node(1));
    await due('a1');
    stopReports();
    assert.equal(freeCpus(), 0);
    apply({ type: 'schedule-skip', id: 'id-of-a', dueAtMs: clock.nowMs(), reason: 'overlap' });
    await clock.pass(500);
    assert.equal(freeCpus(), 1);
  });

  test('a run of a deleted schedule holds no CPU', async () => {
    const { apply, clock, due, freeCpus } = cluster(node(1));
    await due('a1');
    apply({ type: 'schedule-delete', id: 'id-of-a' });
    await clock.pass(500);
    assert.equal(freeCpus(), 1);
  });

  test('a copy that ends makes room for one more', async () => {
    const { due, end, placed } = cluster(node(2));
    for (const id of ['a1', 'a2', 'a3', 'a4']) await due(id);
    await end('a1');
    assert.deepEqual(placed(), ['a2', 'a3']);
  });

  test('best-effort copies need not leave ways, because they give them up', async () => {
    const { due, submit, placed } = cluster(node(4, { enforcement: 'emulated' }));
    await submit('guaranteed', { sensitive: true, ways: 8 });
    for (const id of ['a1', 'a2']) await due(id, { sensitive: true, yields: true, ways: 6 });
    assert.deepEqual(placed(), ['guaranteed', 'a1', 'a2']);
  });

  test('copies that catch up together hold one CPU', async () => {
    const { due, placed, freeCpus } = cluster(node(3));
    for (const dueAtMs of [2, 3, 4]) await due(`a${dueAtMs}`, {}, dueAtMs);
    assert.equal(placed().length, 3);
    assert.equal(freeCpus(), 2);
  });

  test('copies that compute count against their own schedule only, and the next reserves nothing', async () => {
    const { clock, scheduler, stateStore, due, submit, placed } = cluster(node(2));
    for (const id of ['a1', 'a2', 'a3']) await due(id);
    await clock.pass(STARVATION_MS);
    await due('b1');
    await submit('other');
    assert.deepEqual(placed(), ['a1', 'a2', 'b1', 'other']);
    const waits = scheduler.waitOf(stateStore.run('a3') ?? assert.fail());
    assert.match(waits?.why ?? '', /earlier runs of its schedule/);
  });

  test('copies that wait are limited in number', async () => {
    const { due, asleep, placed } = cluster(node(1));
    for (let count = 0; count < MAX_COPIES_PER_CPU + 2; count++) {
      await due(`a${count}`);
      await asleep(...placed());
    }
    assert.equal(placed().length, MAX_COPIES_PER_CPU);
  });

  test('copies outnumber the CPUs only while a quarter of the memory is free', async () => {
    const { due, asleep, report, placed } = cluster(node(2, { freeMemoryBytes: 2 * GIB }));
    for (const id of ['a1', 'a2', 'a3']) {
      await due(id);
      await asleep(...placed());
    }
    assert.equal(placed().length, 2);
    await report({ freeMemoryBytes: 2.5 * GIB });
    assert.equal(placed().length, 3);
  });

  test("copies leave the last slot of their function's limit", async () => {
    const { apply, due, placed } = cluster(node(8));
    apply({ type: 'task-limit', taskId: TASK.id, maxRunning: 3 });
    for (const id of ['a1', 'a2', 'a3', 'b1']) await due(id);
    assert.deepEqual(placed(), ['a1', 'a2', 'b1']);
  });

  for (const [state, expected] of [
    ['succeeded', ['a2', 'a3']],
    ['failed', ['a2']],
  ] as const)
    test(`only a run that has succeeded shows how long copies may take: ${state}`, async () => {
      const { apply, clock, due, placed } = cluster(node(8));
      apply({ type: 'task-limit', taskId: TASK.id, maxRunning: 2 });
      await due('a1');
      await clock.pass(10_000);
      apply({ ...finish('a1'), state, atMs: clock.nowMs() });
      for (const id of ['a2', 'a3']) await due(id);
      assert.deepEqual(placed(), expected);
    });

  test("copies leave as many of their tenant's ways as one of them takes", async () => {
    const { apply, due, placed } = cluster(node(8));
    const limits = { ...NO_LIMITS, ways: 9 };
    apply({ type: 'tenant-put', tenant: { name: 'acme', weight: 1, limits, createdAtMs: 0 } });
    for (const id of ['a1', 'a2', 'a3'])
      await due(id, { tenant: 'acme', ways: 3, sensitive: true, yields: true });
    assert.deepEqual(placed(), ['a1', 'a2']);
  });

  test('events leave the last slot of the instance that has their volume', async () => {
    const { apply, due, placed } = cluster(node(8));
    const task = mounting();
    const scaling = { ...DEFAULT_SCALING, maxInstances: 1, concurrency: 3 };
    apply(putVolume({ node: NODE_A }));
    apply({ type: 'task-create', task: { ...task, settings: { ...task.settings, scaling } } });
    for (const id of ['a1', 'a2', 'a3', 'b1']) await due(id, { taskId: task.id });
    assert.deepEqual(placed(), ['a1', 'a2', 'b1']);
  });

  const RESERVATIONS: Readonly<Record<string, Partial<RunSpec>>> = {
    CPUs: { needs: { cpus: 2 } },
    memory: { needs: { memoryBytes: 3 * GIB } },
    ways: { sensitive: true, ways: 5 },
  };
  for (const [what, reservation] of Object.entries(RESERVATIONS))
    test(`copies that reserve ${what} leave some to other work`, async () => {
      const { due, placed } = cluster(node(6, { enforcement: 'emulated' }));
      for (const id of ['a1', 'a2', 'a3']) await due(id, reservation);
      assert.deepEqual(placed(), ['a1', 'a2']);
    });

  test('copies leave one node with as much memory as one of them reserves', async () => {
    const { due, placed } = cluster(node(2), node(2, { node: NODE_B }));
    for (const id of ['a1', 'a2']) await due(id, { needs: { memoryBytes: 6 * GIB } });
    assert.deepEqual(placed(), ['a1']);
  });

  test('copies never fill a node together, because other work may be bound to it', async () => {
    const { due, placed } = cluster(node(2, { labels: ['data'] }), node(2, { node: NODE_B }));
    for (const id of ['a1', 'a2']) await due(id, { needs: { cpus: 1 }, requires: ['data'] });
    assert.deepEqual(placed(), ['a1']);
  });

  test('a copy fills a node while another node stays free', async () => {
    const { due, placed } = cluster(node(1), node(1, { node: NODE_B }), node(1, { node: peerId('node-c') }));
    for (const id of ['a1', 'a2', 'a3']) await due(id, { needs: { cpus: 1 } });
    assert.deepEqual(placed(), ['a1', 'a2']);
  });
});

test("a schedule's backlog starts in order, and takes turns with later runs", async () => {
  const { apply, scheduler, due, submit, placed, end } = cluster(node(4));
  apply({ type: 'task-limit', taskId: TASK.id, maxRunning: 1 });
  for (const id of ['a1', 'a2', 'a3', 'a4']) await due(id);
  await submit('later');
  assert.equal(scheduler.backlogOf('id-of-a'), 3);
  const order: string[] = [];
  for (let [id] = placed(); id !== undefined; [id] = placed()) {
    order.push(id);
    await end(id);
  }
  assert.deepEqual(order, ['a1', 'a2', 'later', 'a3', 'a4']);
  assert.equal(scheduler.backlogOf('id-of-a'), 0);
});

describe('builds and simulations', () => {
  const SIMULATION = {
    purpose: 'benchmark',
    sensitive: true,
    measure: { profiler: 'cachegrind', ways: 4, wayBytes: 1024 },
  } as const;

  test('they hold no CPU against other work, but do against each other', async () => {
    const { submit, placed, end } = cluster(node(2));
    await submit('build', { purpose: 'build' });
    await submit('simulation', SIMULATION);
    await submit('third', { purpose: 'build' });
    await submit('r1');
    await submit('r2');
    assert.deepEqual(placed(), ['build', 'simulation', 'r1', 'r2']);
    for (const id of ['r1', 'r2', 'simulation']) await end(id);
    assert.deepEqual(placed(), ['build', 'third']);
  });

  test('they share only the CPUs that other work leaves', async () => {
    const { submit, placed } = cluster(node(4));
    await submit('reserved', { needs: { cpus: 3 } });
    for (const id of ['b1', 'b2']) await submit(id, { purpose: 'build' });
    assert.deepEqual(placed(), ['reserved', 'b1']);
  });

  test('a timed benchmark and background profiling keep their CPUs', async () => {
    const { submit, freeCpus } = cluster(node(2));
    await submit('timed', { ...SIMULATION, measure: { ...SIMULATION.measure, profiler: 'wallclock' } });
    await submit('idle', { ...SIMULATION, idempotencyKey: 'background-profiling 1' });
    assert.equal(freeCpus(), 0);
  });

  test('when memory is short, builds do not outnumber the CPUs, and a schedule still runs', async () => {
    const { apply, submit, due, placed, report } = cluster(node(1, { freeMemoryBytes: GIB / 2 }));
    apply({ type: 'tenant-put', tenant: { name: 'acme', weight: 1, limits: NO_LIMITS, createdAtMs: 1 } });
    apply({ type: 'task-create', task: { ...TASK, id: 'of-acme', tenant: 'acme' } });
    await submit('first', { purpose: 'build' });
    await submit('second', { purpose: 'build', tenant: 'acme', taskId: 'of-acme' });
    await due('a1');
    assert.deepEqual(placed(), ['first', 'a1']);
    apply(finish('a1'));
    await report({ freeMemoryBytes: 5 * GIB });
    assert.deepEqual(placed(), ['first', 'second']);
  });

  test("a build takes no slot of its function's concurrency limit", async () => {
    const { apply, submit, placed } = cluster(node(4));
    apply({ type: 'task-create', task: { ...TASK, id: 'limited', name: 'limited', maxRunning: 1 } });
    await submit('build', { purpose: 'build', taskId: 'limited' });
    for (const id of ['r1', 'r2']) await submit(id, { taskId: 'limited' });
    assert.deepEqual(placed(), ['build', 'r1']);
  });
});
