import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Demand } from '../../../../../node/master/scheduler/demand.ts';
import { MAX_CHAIN } from '../../../../../protocols/schema/callers.ts';
import type { RunSpec } from '../../../../../protocols/schema/run.ts';
import { NO_LIMITS } from '../../../../../protocols/schema/tenant.ts';
import { finish, spec, TASK } from '../../cluster/state/fixtures.ts';
import { NODE_A, NODE_B, notice, setUp } from './scheduling-fixture.ts';

const instance = (id: string, changes: Partial<Demand> = {}): Demand => ({
  id,
  purpose: 'instance',
  taskId: TASK.id,
  command: 'python3',
  inputSize: 0,
  createdAtMs: 0,
  ways: 10,
  sensitive: true,
  pinnedTo: null,
  measure: null,
  ...changes,
});

test('an instance holds cache ways only once it is reserved, and releasing the reservation starts a run', async () => {
  const { scheduler, stateStore, clock } = setUp();
  const placement = scheduler.demands.place(instance('i1')) ?? assert.fail();
  assert.deepEqual([placement, scheduler.freeWays()], [{ node: NODE_A, domain: 0, ways: 10 }, 16]);
  scheduler.demands.reserve(instance('i1'), placement, 'pending');
  await scheduler.admit(spec('r1', { ways: 10 }));
  clock.advance(0);
  assert.deepEqual([stateStore.run('r1')?.state, scheduler.queueLength()], ['queued', 1]);
  scheduler.demands.unreserve('i1');
  clock.advance(0);
  assert.equal(stateStore.run('r1')?.state, 'assigned');
});

test('a committed instance counts against tenant limits and CPUs, and the state store counts its cache ways', () => {
  const { scheduler, apply } = setUp();
  const { demands } = scheduler;
  apply({
    type: 'tenant-put',
    tenant: { name: 'a', weight: 1, limits: { ...NO_LIMITS, ways: 12 }, createdAtMs: 1 },
  });
  const first = instance('i1', { tenant: 'a', needs: { cpus: 3 } });
  const placement = demands.place(first) ?? assert.fail();
  demands.reserve(first, placement, 'pending');
  demands.reserve(first, placement, 'committed');
  assert.equal(scheduler.freeWays(), 16);
  const fits = () =>
    [{ tenant: 'a' }, { needs: { cpus: 3 } }].map((each) => demands.place(instance('i2', each)) !== null);
  assert.deepEqual(fits(), [false, false]);
  demands.unreserve('i1');
  assert.deepEqual(fits(), [true, true]);
});

test('waiting runs are placed before a function instance', async () => {
  const { scheduler, stateStore, apply } = setUp();
  for (const id of ['r1', 'r2']) await scheduler.admit(spec(id, { ways: 10 }));
  apply(finish('r1'));
  scheduler.demands.placeRuns();
  assert.deepEqual(
    [scheduler.demands.place(instance('i1')), stateStore.run('r2')?.state],
    [null, 'assigned'],
  );
});

test('the checks for feasibility and for moving a run respect labels and size, but ignore free capacity', async () => {
  const { scheduler, stateStore } = setUp({
    nodes: [notice(NODE_A), { ...notice(NODE_B), labels: ['gpu'] }],
  });
  const { demands } = scheduler;
  await scheduler.admit(spec('r1', { ways: 16, requires: ['gpu'] }));
  const picky = instance('i1', { requires: ['gpu'] });
  assert.deepEqual([demands.place(picky), demands.feasible(picky)?.node], [null, NODE_B]);
  assert.equal(demands.feasible(picky, new Set([NODE_B])), null);
  assert.equal(demands.feasible(instance('i2', { needs: { cpus: 5 } })), null);
  assert.equal(scheduler.mayMove(stateStore.run('r1') ?? assert.fail(), NODE_B), false);
});

/** Fills a limit of 8 ways with one-way processes of direct calls, and queues a run that needs 6. */
async function busyTenant(run: Partial<RunSpec>) {
  const rig = setUp();
  const { demands } = rig.scheduler;
  for (const [name, ways] of [
    ['a', 8],
    ['a.calls', null],
  ] as const)
    rig.apply({
      type: 'tenant-put',
      tenant: { name, weight: 1, limits: { ...NO_LIMITS, ways }, createdAtMs: 1 },
    });
  const blocks = Array.from({ length: 8 }, (_, at) => instance(`i${at}`, { tenant: 'a.calls', ways: 1 }));
  const active = new Set<Demand>();
  const grow = (): void => {
    for (const block of blocks.filter((each) => !active.has(each))) {
      if (demands.limitReached(block) !== null) return;
      demands.reserveProcesses(block, { node: NODE_A, domain: 0, ways: 1 }, 1);
      active.add(block);
    }
  };
  grow();
  await rig.scheduler.admit(spec('r1', { tenant: 'a', ways: 6, sizeGuess: { field: null }, ...run }));
  /** Each second, the oldest process returns its way, runs are placed, and the function takes what it may. */
  const pass = (seconds: number) => {
    for (let second = 0; second < seconds; second++) {
      const [oldest = assert.fail()] = active;
      demands.unreserve(oldest.id);
      active.delete(oldest);
      rig.reportAll();
      rig.clock.advance(1000);
      grow();
    }
    return [rig.stateStore.run('r1')?.state, active.size];
  };
  return { ...rig, pass };
}

test("busy calls overtake a guaranteed run for 10 s, and then leave it the tenant's ways that it needs", async () => {
  const { pass, scheduler } = await busyTenant({});
  assert.deepEqual(pass(10), ['queued', 8]);
  assert.deepEqual(pass(3), ['queued', 5]);
  assert.deepEqual(scheduler.demands.wayRoom('a.calls'), { limit: 8, free: -3 });
  assert.equal(scheduler.demands.place(instance('reserved', { tenant: 'a', ways: 1 })), null);
  assert.deepEqual(pass(3), ['assigned', 2]);
});

test('calls leave no ways to a best-effort run, or to a guaranteed run that no node can take', async () => {
  for (const run of [{ yields: true }, { requires: ['gpu'] }] satisfies Partial<RunSpec>[])
    assert.deepEqual((await busyTenant(run)).pass(30), ['queued', 8]);
});

const oneRun = { name: 'a', weight: 1, limits: { ...NO_LIMITS, runs: 1 }, createdAtMs: 1 };

test('the work that functions wait for exceeds a quota by at most the longest chain', () => {
  const { scheduler, apply } = setUp();
  apply({ type: 'tenant-put', tenant: oneRun });
  const demand = instance('i', { tenant: 'a' });
  const mayExceedWith = (processes: number) => {
    scheduler.demands.reserveProcesses(demand, { node: NODE_A, domain: 0, ways: 1 }, processes);
    return scheduler.demands.mayExceedQuota(demand);
  };
  assert.equal(mayExceedWith(MAX_CHAIN), true);
  assert.equal(mayExceedWith(MAX_CHAIN + 1), false);
});

test('a run that a function waits for starts beyond the quota or is refused, and other runs queue', async () => {
  const { scheduler, apply } = setUp();
  apply({ type: 'tenant-put', tenant: oneRun });
  const admit = async (id: string, more: Partial<RunSpec> = {}) => {
    const outcome = await scheduler.admit(spec(id, { tenant: 'a', ways: 1, ...more }));
    return outcome.ok ? outcome.value.state : outcome.error.code;
  };
  assert.equal(await admit('caller'), 'assigned');
  assert.equal(await admit('other'), 'queued');
  assert.equal(await admit('callee', { callers: ['a/caller'] }), 'assigned');
  const placement = { node: NODE_A, domain: 0, ways: 1 };
  scheduler.demands.reserveProcesses(instance('i', { tenant: 'a' }), placement, MAX_CHAIN);
  assert.equal(await admit('too-deep', { callers: ['a/callee'] }), 'QUEUE_FULL');
});

test("a function's event queues under the quota, because nobody waits for it", async () => {
  const { scheduler, stateStore, apply } = setUp();
  apply({ type: 'tenant-put', tenant: oneRun });
  await scheduler.admit(spec('caller', { tenant: 'a', ways: 1 }));
  await scheduler.admit(spec('event', { tenant: 'a', ways: 1, callers: ['a/caller'], asyncEvent: {} }));
  assert.equal(stateStore.run('event')?.state, 'queued');
});

test("the work that functions wait for never exceeds its function's own limit", () => {
  const { scheduler, apply } = setUp();
  apply({ type: 'task-limit', taskId: TASK.id, maxRunning: 1 });
  const demand = instance('i');
  assert.equal(scheduler.demands.mayExceedQuota(demand), true);
  scheduler.demands.reserveProcesses(demand, { node: NODE_A, domain: 0, ways: 1 }, 1);
  assert.equal(scheduler.demands.mayExceedQuota(demand), false);
});
