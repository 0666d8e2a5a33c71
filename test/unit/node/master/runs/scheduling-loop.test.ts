import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { settled } from '../../../../support/fake-clock.ts';
import { finish, spec } from '../../cluster/state/fixtures.ts';
import { NODE_A, NODE_B, notice, setUp } from './scheduling-fixture.ts';

test('a drained node gets no runs, and a refusal by a stopping node does not use up an attempt', async () => {
  const { scheduler, stateStore, apply, answers, dispatched } = setUp({
    nodes: [notice(NODE_A), notice(NODE_B)],
  });
  const drain = (id: string, drained: boolean) => apply({ type: 'member-drain', id, drained, atMs: 1 });
  drain(NODE_A, true);
  await scheduler.admit(spec('r1'));
  drain(NODE_B, true);
  await scheduler.admit(spec('r2'));
  assert.deepEqual([dispatched(), stateStore.run('r2')?.state], [[`r1@${NODE_B}`], 'queued']);
  answers.set(NODE_A, () => ({ type: 'refused', code: 'STOPPING', message: 'this node is stopping' }));
  drain(NODE_A, false);
  scheduler.pump();
  await settled();
  assert.deepEqual([stateStore.run('r2')?.attempts, stateStore.run('r2')?.excused], [1, 1]);
});

test('when cache is scarce, a run shares it with best-effort runs, and the dispatch has the wanted size', async () => {
  const slowdown = Array.from({ length: 16 }, (_, i) => 1 + 0.05 * Math.max(0, 7 - i));
  const expected = () => ({ predictedCurve: { slowdown, quantiles: [] } });
  const { scheduler, stateStore, clock, calls, apply } = setUp({
    nodes: [notice(NODE_A)],
    expected,
  });
  const yields = { ways: 8, yields: true } as const;
  for (const id of ['r1', 'r2', 'r3']) await scheduler.admit(spec(id, yields));
  clock.advance(0);
  await settled();
  const waysOf = () => ['r1', 'r2', 'r3', 'r4'].map((id) => stateStore.run(id)?.assignment?.ways);
  assert.deepEqual(waysOf(), [8, 8, 5, undefined]);
  const dispatches = calls.flatMap(({ request }) => (request.type === 'dispatch' ? [request.dispatch] : []));
  assert.deepEqual(dispatches.at(-1)?.yields, { wanted: 8, waiting: 0 });

  await scheduler.admit(spec('r4', { ways: 8 }));
  clock.advance(0);
  await settled();
  assert.deepEqual(waysOf(), [8, 8, 5, 8], 'the guaranteed run gets all its ways');
  await scheduler.admit(spec('r5', yields));
  clock.advance(0);
  await settled();
  assert.equal(stateStore.run('r5')?.state, 'queued', 'there is no CPU left');
  apply(finish('r1'));
  clock.advance(0);
  await settled();
  assert.equal(stateStore.run('r5')?.state, 'assigned');
});

describe('admission', () => {
  test('a run is placed and dispatched at once if capacity is free', async () => {
    const { scheduler, dispatched } = setUp();
    const outcome = await scheduler.admit(spec('r'));
    assert.ok(outcome.ok && outcome.value.state === 'assigned');
    assert.deepEqual(dispatched(), [`r@${NODE_A}`]);
    assert.equal(scheduler.freeWays(), 12);
  });

  test('concurrent requests never get the same cache ways', async () => {
    const { scheduler, stateStore } = setUp();
    await Promise.all(['a', 'b', 'c'].map((id) => scheduler.admit(spec(id, { ways: 8 }))));
    assert.deepEqual(
      ['a', 'b', 'c'].map((id) => stateStore.run(id)?.state),
      ['assigned', 'assigned', 'queued'],
    );
  });

  test('a queued run starts as soon as cache ways become free', async () => {
    const { scheduler, stateStore, apply, clock, dispatched } = setUp();
    await scheduler.admit(spec('a', { ways: 16 }));
    await scheduler.admit(spec('b', { ways: 16 }));
    assert.equal(stateStore.run('b')?.state, 'queued');
    apply(finish('a'));
    clock.advance(1);
    await settled();
    assert.equal(stateStore.run('b')?.state, 'assigned');
    assert.deepEqual(dispatched(), [`a@${NODE_A}`, `b@${NODE_A}`]);
  });

  test('a resctrl measurement starts once its domain is empty, and then has the domain to itself', async () => {
    const { scheduler, stateStore, apply, clock, reportAll } = setUp();
    const measure = { profiler: 'resctrl', ways: 2, wayBytes: 1 } as const;
    const pinnedTo = { node: NODE_A, domain: 0 };
    await scheduler.admit(spec('before', { ways: 1 }));
    await scheduler.admit(spec('measured', { ways: 2, measure, pinnedTo, purpose: 'benchmark' }));
    await scheduler.admit(spec('beside', { ways: 1 }));
    const states = () => ['before', 'measured', 'beside'].map((id) => stateStore.run(id)?.state);
    // FakeClock starts long after the runs were created, so the measurement run has already waited too long to be
    // overtaken.
    assert.deepEqual(states(), ['assigned', 'queued', 'queued']);
    apply(finish('before'));
    clock.advance(1);
    await settled();
    assert.deepEqual(states(), ['succeeded', 'assigned', 'queued']);
    assert.equal(scheduler.freeWays(), 0);
    reportAll();
    clock.advance(1000);
    await settled();
    assert.deepEqual(states(), ['succeeded', 'assigned', 'queued']);
    apply(finish('measured'));
    clock.advance(1);
    await settled();
    assert.deepEqual(states(), ['succeeded', 'succeeded', 'assigned']);
  });

  test('a full queue refuses a run without creating it', async () => {
    const { scheduler, stateStore } = setUp({ queueLimit: 1 });
    await scheduler.admit(spec('a', { ways: 16 }));
    await scheduler.admit(spec('b', { ways: 16 }));
    const refused = await scheduler.admit(spec('c', { ways: 16 }));
    assert.ok(
      !refused.ok && refused.error.code === 'QUEUE_FULL' && (refused.error.retryAfterSeconds ?? 0) > 0,
    );
    assert.equal(stateStore.run('c'), undefined);
  });

  test('an unresponsive node gets no runs', async () => {
    const { scheduler, stateStore, clock } = setUp();
    clock.advance(6_000);
    await scheduler.admit(spec('r'));
    assert.equal(stateStore.run('r')?.state, 'queued');
  });
});

test('a queued run starts once the cache ways that it needs are free, without waiting for extra ways', async () => {
  const nodes = [{ ...notice(NODE_A), enforcement: 'enforced' } as const];
  const { scheduler, stateStore, apply, clock, calls } = setUp({ nodes });
  const choice = { expectedSlowdown: 1, atMost: 1, maxSlowdown: 1.05, model: 'm', modelVersion: null };
  const wanting = (needed: number, ways: number) => ({ ways, choice: { ...choice, needed, ways } });
  await scheduler.admit(spec('first', { ways: 12 }));
  await scheduler.admit(spec('second', { ways: 3 }));
  await scheduler.admit(spec('waits', wanting(4, 9)));
  assert.equal(stateStore.run('waits')?.state, 'queued');
  apply(finish('second'));
  clock.advance(1);
  await settled();
  assert.equal(stateStore.run('waits')?.assignment?.ways, 4);
  const [last] = calls
    .flatMap(({ request }) => (request.type === 'dispatch' ? [request.dispatch.ways] : []))
    .slice(-1);
  assert.equal(last, 4);
  assert.equal(scheduler.freeWays(), 0);
});

test('one placement pass starts every queued run that fits', async () => {
  const { scheduler, stateStore, apply, clock } = setUp({ nodes: [notice(NODE_A, 64, 64)], queueLimit: 100 });
  await scheduler.admit(spec('first', { ways: 64 }));
  for (let index = 0; index < 60; index += 1) await scheduler.admit(spec(`r${index}`, { ways: 1 }));
  apply(finish('first'));
  clock.advance(1);
  assert.equal(stateStore.queueLength, 0);
});
