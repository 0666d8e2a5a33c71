import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { PendingPlacements } from '../../../../../node/master/scheduler/capacity/pending-placements.ts';
import { NO_LIMITS, type TenantLimits } from '../../../../../protocols/schema/tenant.ts';
import { putTenant } from '../../../../support/builders/tenants.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { finish, spec, TASK } from '../../cluster/state/fixtures.ts';
import { NODE_A, notice, setUp } from './scheduling-fixture.ts';

describe('deadlines and wait reasons', () => {
  const nodeStatus = notice(NODE_A);
  const put = (name: string, limits: Partial<TenantLimits>) =>
    ({
      type: 'tenant-put',
      tenant: { name, weight: 1, limits: { ...NO_LIMITS, ...limits }, createdAtMs: 1 },
    }) as const;

  test("a deadline ends a run's wait in the queue, and shortens its time limit", async () => {
    const { scheduler, stateStore, clock, calls, reportAll } = setUp({ nodes: [nodeStatus] });
    const now = clock.nowMs();
    await scheduler.admit(spec('first', { ways: 16, finishByMs: now + 2_000, timeLimitMs: 60_000 }));
    await scheduler.admit(spec('late', { startByMs: now + 1_000 }));
    await scheduler.admit(spec('later', { finishByMs: now + 3_000 }));
    const limits = calls.flatMap(({ request }) =>
      request.type === 'dispatch' ? [request.dispatch.timeLimitMs] : [],
    );
    assert.deepEqual(limits, [2_000]);
    const states = () => ['late', 'later'].map((id) => stateStore.run(id)?.state);
    clock.advance(900);
    assert.deepEqual(states(), ['queued', 'queued']);
    clock.advance(600);
    assert.deepEqual(states(), ['timed_out', 'queued']);
    assert.match(stateStore.run('late')?.error ?? '', /deadline/);
    reportAll();
    clock.advance(2_000);
    assert.deepEqual(states(), ['timed_out', 'timed_out']);
  });

  test('a queued run reports its position and what it waits for', async () => {
    const { scheduler, stateStore, apply } = setUp({ nodes: [nodeStatus], queueLimit: 100 });
    apply(put('a', { runs: 1, queued: 2 }));
    apply(putTenant('a.b'));
    await scheduler.admit(spec('a1', { tenant: 'a', ways: 10 }));
    await scheduler.admit(spec('a2', { tenant: 'a', ways: 1 }));
    await scheduler.admit(spec('a3', { tenant: 'a.b', ways: 1 }));
    await scheduler.admit(spec('b1', { ways: 7 }));
    await scheduler.admit(spec('b2', { ways: 7 }));
    const waitOf = (id: string) => {
      const run = stateStore.run(id);
      assert.ok(run);
      return scheduler.waitOf(run);
    };
    assert.equal(waitOf('a1'), null);
    assert.deepEqual(waitOf('a2'), { ahead: 0, why: 'a may have 1 runs at the same time' });
    const { ahead, why = '' } = waitOf('b2') ?? {};
    assert.equal(ahead, 1);
    assert.match(why, /\b7 ways\b.*\bdomain 0\b.*\b6 ways\b.*\b3 CPUs\b/);
    const refused = await scheduler.admit(spec('a4', { tenant: 'a', ways: 1 }));
    assert.ok(!refused.ok && refused.error.code === 'QUEUE_FULL');
    assert.match(refused.error.message, /a has .* 2 queued runs/);
    assert.deepEqual(
      [scheduler.usageOf('a').running, scheduler.usageOf('a').ways, scheduler.usageOf('a').queued],
      [1, 10, 2],
    );
  });
});

describe('runs with parents', () => {
  const nodeStatus = [notice(NODE_A)];
  const after = (runId: string, succeeded = true) => ({ ways: 1, after: { runId, succeeded } });

  test('a run starts once its parent has succeeded, also under a new master', async () => {
    const { scheduler, stateStore, apply, clock } = setUp({ nodes: nodeStatus });
    await scheduler.admit(spec('first', { ways: 1 }));
    await scheduler.admit(spec('second', after('first')));
    await scheduler.admit(spec('third', after('second')));
    assert.equal(stateStore.run('second')?.state, 'queued');
    assert.equal(
      scheduler.waitOf(stateStore.run('second') ?? assert.fail())?.why,
      'run first has to finish first',
    );
    scheduler.stop();
    scheduler.start();
    for (const id of ['first', 'second']) {
      apply(finish(id));
      clock.advance(1);
      await settled();
    }
    assert.deepEqual(
      ['second', 'third'].map((id) => stateStore.run(id)?.state),
      ['succeeded', 'assigned'],
    );
    await scheduler.admit(spec('late', after('first')));
    clock.advance(1);
    await settled();
    assert.equal(stateStore.run('late')?.state, 'assigned', 'the parent has already finished');
  });

  test('a run with several parents starts after the last parent, and is cancelled if any parent fails', async () => {
    const nodes = nodeStatus;
    const { scheduler, stateStore, apply, clock } = setUp({ nodes });
    const afterAll = (others: string[], succeeded = true) => ({
      ways: 1,
      after: { runId: 'a', succeeded, others },
    });
    const end = async (id: string, state: 'succeeded' | 'failed') => {
      apply({ ...finish(id), state });
      clock.advance(1);
      await settled();
      return [
        ...['ab', 'abc', 'anyway'].map((each) => stateStore.run(each)?.state),
        scheduler.usageOf('default').queued,
      ];
    };
    for (const id of 'abc') await scheduler.admit(spec(id, { ways: 1 }));
    await scheduler.admit(spec('ab', afterAll(['b'])));
    await scheduler.admit(spec('abc', afterAll(['b', 'c'])));
    await scheduler.admit(spec('anyway', afterAll(['b', 'c'], false)));
    assert.deepEqual(await end('a', 'succeeded'), ['queued', 'queued', 'queued', 3]);
    assert.equal(
      scheduler.waitOf(stateStore.run('abc') ?? assert.fail())?.why,
      'run b and 1 more have to finish first',
    );
    assert.deepEqual(await end('c', 'failed'), ['queued', 'cancelled', 'queued', 2]);
    assert.deepEqual(
      stateStore.run('abc')?.spec.after?.others,
      [],
      'a finished run drops its list of parents',
    );
    assert.deepEqual(await end('b', 'succeeded'), ['assigned', 'cancelled', 'assigned', 0]);
  });

  test('a failed parent cancels all its descendants, except those that accept any outcome', async () => {
    const { scheduler, stateStore, apply, clock } = setUp({ nodes: nodeStatus });
    await scheduler.admit(spec('first', { ways: 1 }));
    await scheduler.admit(spec('second', after('first')));
    await scheduler.admit(spec('third', after('second')));
    await scheduler.admit(spec('anyway', after('first', false)));
    apply({ ...finish('first'), state: 'failed', error: 'it failed' });
    clock.advance(1);
    await settled();
    assert.deepEqual(
      ['second', 'third', 'anyway'].map((id) => stateStore.run(id)?.state),
      ['cancelled', 'cancelled', 'assigned'],
    );
    assert.match(stateStore.run('second')?.error ?? '', /parent run first\b/);
  });
});

test('the Retry-After of a full queue is the time for one hundredth of the queue to drain', async () => {
  const { scheduler, apply, clock, reportAll } = setUp({ queueLimit: 100 });
  const admit = (id: string) => scheduler.admit(spec(id, { ways: 16, createdAtMs: clock.nowMs() }));
  for (let index = 0; index <= 100; index += 1) await admit(`r${index}`);
  for (let index = 0; index < 60; index += 1) {
    reportAll();
    apply(finish(`r${index}`));
    clock.advance(4_000);
    await settled();
    await admit(`more${index}`);
  }
  const refused = await admit('too-many');
  assert.ok(!refused.ok && refused.error.code === 'QUEUE_FULL');
  assert.equal(refused.error.retryAfterSeconds, 4);
});

describe("a function's concurrency limit", () => {
  const limit = (maxRunning: number | null) => ({ type: 'task-limit', taskId: TASK.id, maxRunning }) as const;
  const bench = () => {
    const all = setUp({ nodes: [{ ...notice(NODE_A, 16, 16) }], queueLimit: 100 });
    all.apply({ type: 'task-create', task: { ...TASK, id: 'other', name: 'other' } });
    const admit = (...ids: string[]) =>
      Promise.all(ids.map((id) => all.scheduler.admit(spec(id, { ways: 1 }))));
    const running = () =>
      all.stateStore
        .activeRuns()
        .filter(({ state }) => state === 'assigned')
        .map((run) => run.spec.id);
    return { ...all, admit, running };
  };

  test("runs beyond a function's concurrency limit wait, report why, and do not block other functions", async () => {
    const { scheduler, stateStore, apply, clock, admit, running } = bench();
    apply(limit(2));
    await admit('a', 'b', 'c', 'd');
    await scheduler.admit(spec('urgent', { ways: 1, priority: 9 }));
    await scheduler.admit(spec('free', { ways: 1, taskId: 'other' }));
    assert.deepEqual(running(), ['a', 'b', 'free']);
    const waiting = stateStore.run('c');
    const free = stateStore.run('free');
    assert.ok(waiting && free);
    assert.match(scheduler.waitOf(waiting)?.why ?? '', /\b2 of 2\b.*\bsort\b/);
    assert.equal(scheduler.waitOf(free), null);
    apply(finish('a'));
    clock.advance(1);
    assert.deepEqual(running(), ['b', 'urgent', 'free']);
  });

  test('raising a concurrency limit starts queued runs at once, even if it is set on a newer version', async () => {
    const { apply, clock, admit, running } = bench();
    await admit('a', 'b');
    apply(limit(1));
    await admit('c', 'd');
    apply(finish('a'));
    clock.advance(1);
    assert.deepEqual(running(), ['b']);
    apply({ type: 'task-create', task: { ...TASK, id: 'second', maxRunning: 1 } });
    apply({ ...limit(2), taskId: 'second' });
    clock.advance(1);
    assert.deepEqual(running(), ['b', 'c']);
    apply(limit(null));
    clock.advance(1);
    assert.deepEqual(running(), ['b', 'c', 'd']);
  });

  test('a concurrency limit still applies under a new master', async () => {
    const { apply, clock, scheduler, running } = bench();
    scheduler.stop();
    apply(limit(1));
    const assignment = { node: NODE_A, domain: 0, ways: 1, term: 0, attempt: 1, atMs: 1 };
    apply({ type: 'run-create', spec: spec('a'), assignment });
    apply({ type: 'run-create', spec: spec('b'), assignment: null });
    scheduler.start();
    clock.advance(1_000);
    assert.deepEqual(running(), ['a']);
  });
});

describe('a tenant that floods the queue', () => {
  const nodeStatus = notice(NODE_A);
  const tenant = { weight: 1, limits: NO_LIMITS, createdAtMs: 1 };

  test('one tenant cannot fill the whole queue', async () => {
    const { scheduler, apply, stateStore } = setUp({ nodes: [nodeStatus], queueLimit: 8 });
    for (const name of ['a', 'a.x', 'b']) apply({ type: 'tenant-put', tenant: { name, ...tenant } });
    await scheduler.admit(spec('first', { ways: 16 }));
    const many = Array.from({ length: 12 }, (_, at) =>
      scheduler.admit(spec(`r${at}`, { ways: 16, tenant: at % 2 === 0 ? 'a.x' : 'a' })),
    );
    const answers = await Promise.all(many);
    assert.equal(answers.filter(({ ok }) => ok).length, 6);
    const refused = answers.find(({ ok }) => !ok);
    assert.ok(refused && !refused.ok && refused.error.code === 'QUEUE_FULL');
    assert.match(refused.error.message, /6 runs of a .* other tenants/);
    assert.ok((await scheduler.admit(spec('other', { ways: 16, tenant: 'b' }))).ok);
    assert.equal(stateStore.queueLength, 7);
  });
});

test('proposed runs count for their tenant until they are committed', () => {
  const pending = new PendingPlacements();
  for (const [id, tenant] of [
    ['r1', 'a'],
    ['r2', 'a.x'],
    ['r3', 'b'],
  ] as const)
    pending.add({ spec: spec(id, { tenant }), assignment: null, isNew: true });
  assert.deepEqual([pending.within('a'), pending.within('a.x'), pending.within('b')], [2, 1, 1]);
  for (const id of ['r1', 'r2']) pending.delete(id);
  assert.deepEqual([pending.within('a'), pending.within('b')], [0, 1]);
});

test('a queued run gets a wait estimate from the recent start rate, unless no node could run it', async () => {
  const { scheduler, stateStore, apply, clock, reportAll } = setUp({
    nodes: [notice(NODE_A)],
  });
  const turnOf = (id: string) => scheduler.waitOf(stateStore.run(id) ?? assert.fail())?.turnInMs;
  for (let run = 0; run < 9; run += 1) await scheduler.admit(spec(`r${run}`, { ways: 16 }));
  await scheduler.admit(spec('picky', { requires: ['gpu'] }));
  for (let run = 0; run < 4; run += 1) {
    assert.equal(turnOf('r8'), undefined);
    clock.advance(2000);
    reportAll();
    apply(finish(`r${run}`));
    clock.advance(0);
    await settled();
  }
  assert.deepEqual(['r5', 'r8', 'picky'].map(turnOf), [2000, 8000, undefined]);
});
