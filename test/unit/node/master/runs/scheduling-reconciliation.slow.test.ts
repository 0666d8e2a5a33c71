import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import * as fc from 'fast-check';
import { NODE_LOST_MS } from '../../../../../node/master/runs/reconciler.ts';
import { offersOf } from '../../../../../node/master/scheduler/capacity/offers.ts';
import type { HeldAttempt } from '../../../../../protocols/schema/attempt.ts';
import type { ControlResponse } from '../../../../../protocols/schema/messages.ts';
import { peerId } from '../../../../support/builders/entities.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { finish, spec } from '../../cluster/state/fixtures.ts';
import { NODE_A, NODE_B, notice, setUp } from './scheduling-fixture.ts';

describe('reconciliation', () => {
  const held = (attempts: readonly HeldAttempt[]): ControlResponse => ({ type: 'held', attempts });
  const attempt = (runId: string, number: number): HeldAttempt => ({
    runId,
    attempt: number,
    term: 1,
    domain: 0,
    ways: 4,
    phase: 'running',
  });

  test('a run that its node no longer has is queued again', async () => {
    const { scheduler, reconciler, stateStore, answers } = setUp();
    answers.set(NODE_A, (request) => (request.type === 'held' ? held([]) : { type: 'ok' }));
    await scheduler.admit(spec('r'));
    await settled();
    scheduler.stop();
    reconciler.start();
    await settled();
    assert.equal(stateStore.run('r')?.state, 'queued');
    assert.match(stateStore.run('r')?.error ?? '', /no longer has it/);
  });

  test('a node without attempts is polled rarely, until a run is placed', async () => {
    const { scheduler, reconciler, answers, calls, clock } = setUp();
    for (const node of [NODE_A, NODE_B])
      answers.set(node, (request) => (request.type === 'held' ? held([]) : { type: 'ok' }));
    const polls = (): number => calls.filter(({ request }) => request.type === 'held').length;
    reconciler.start();
    await settled();
    const perRound = polls();
    await clock.pass(2000);
    assert.equal(polls(), perRound);
    await scheduler.admit(spec('r'));
    await clock.pass(1000);
    assert.equal(polls(), 2 * perRound);
  });

  test('a new master dispatches a run that its predecessor assigned but never sent', async () => {
    const { apply, reconciler, answers, dispatched } = setUp();
    answers.set(NODE_A, (request) => (request.type === 'held' ? held([]) : { type: 'ok' }));
    const assignment = { node: NODE_A, domain: 0, ways: 4, term: 0, attempt: 1, atMs: 1 };
    apply({ type: 'run-create', spec: spec('r'), assignment });
    reconciler.start();
    await settled();
    assert.deepEqual(dispatched(), [`r@${NODE_A}`]);
  });

  test('a deposed master ignores the rest of a reconciliation response', async () => {
    const { apply, reconciler, answers, calls, stateStore } = setUp();
    const assignment = { node: NODE_A, domain: 0, ways: 4, term: 0, attempt: 1, atMs: 1 };
    for (const id of ['a', 'b']) apply({ type: 'run-create', spec: spec(id), assignment });
    apply({ type: 'run-start', runId: 'b', attempt: 1, term: 0, atMs: 1 });
    answers.set(NODE_A, ({ type }) => {
      if (type === 'dispatch') reconciler.stop();
      return type === 'held' ? held([attempt('ghost', 3)]) : { type: 'ok' };
    });
    reconciler.start();
    await settled();
    assert.deepEqual(
      calls.map(({ request }) => request.type),
      ['held', 'dispatch'],
    );
    assert.equal(stateStore.run('b')?.state, 'running');
  });

  test('reconciliation cancels an unknown attempt, and leaves a current attempt running', async () => {
    const { scheduler, reconciler, answers, calls, stateStore } = setUp();
    answers.set(NODE_A, (request) =>
      request.type === 'held' ? held([attempt('r', 1), attempt('ghost', 3)]) : { type: 'ok' },
    );
    await scheduler.admit(spec('r'));
    await settled();
    reconciler.start();
    await settled();
    const cancels = calls.filter(({ request }) => request.type === 'cancel');
    assert.deepEqual(
      cancels.map(({ request }) => request),
      [{ type: 'cancel', runId: 'ghost', attempt: 3, term: 1, masterTerm: 1 }],
    );
    assert.equal(stateStore.run('r')?.state, 'assigned');
  });

  test('a node keeps its runs through a short outage and loses them in a long one', async () => {
    const { scheduler, reconciler, answers, stateStore, clock, reportAll } = setUp();
    await scheduler.admit(spec('r'));
    await settled();
    answers.set(NODE_A, () => null);
    reconciler.start();
    for (let at = 0; at < NODE_LOST_MS - 1_000; at += 1_000) {
      clock.advance(1_000);
      await settled();
    }
    assert.equal(stateStore.run('r')?.state, 'assigned');
    scheduler.stop();
    for (let at = 0; at < 3_000; at += 1_000) {
      clock.advance(1_000);
      reportAll();
      await settled();
    }
    assert.equal(stateStore.run('r')?.state, 'queued');
  });
});

test('the incrementally counted free cache ways always equal a full recount', async () => {
  const nodes = [notice(NODE_A), notice(NODE_B, 12, 3)];
  const step = fc.record({
    what: fc.constantFrom('admit', 'admit', 'admit', 'finish', 'finish', 'requeue', 'cancel', 'drain'),
    which: fc.nat(20),
    ways: fc.integer({ min: 1, max: 9 }),
    sensitive: fc.boolean(),
  });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 40, size: 'max' }), async (steps) => {
      const { scheduler, stateStore, apply, clock, reportAll } = setUp({ queueLimit: 100, nodes });
      for (const [index, { what, which, ways, sensitive }] of steps.entries()) {
        const active = stateStore.activeRuns();
        const run = active[which % Math.max(1, active.length)];
        const { id = 'nobody' } = run?.spec ?? {};
        const attempt = run?.assignment?.attempt ?? 1;
        if (what === 'admit')
          await scheduler.admit(spec(`r${index}`, { ways, sensitive, createdAtMs: clock.nowMs() }));
        if (what === 'finish') apply(finish(id, attempt));
        if (what === 'requeue') apply({ type: 'run-requeue', runId: id, attempt, reason: 'no', atMs: 2 });
        if (what === 'cancel') apply({ type: 'run-cancel', runId: id, atMs: 2 });
        if (what === 'drain') apply({ type: 'member-drain', id: NODE_B, drained: sensitive, atMs: 2 });
        clock.advance(1);
        await settled();
      }
      // A fresh capacity report from the node confirms that the cancelled programs have exited.
      clock.advance(1);
      reportAll();
      const known = nodes.map((node) => ({ ...node, takesRuns: !stateStore.isDrained(node.node) }));
      assert.deepEqual(new Set(scheduler.domains()), new Set(offersOf(known, [stateStore.allocated])));
      clock.advance(1);
      await settled();
      const waiting = stateStore.activeRuns().filter(({ state }) => state === 'queued');
      const smallest = Math.min(...waiting.map((run) => (run.spec.sensitive ? run.spec.ways : 1)));
      const isKept = waiting.some(({ spec: { createdAtMs } }) => clock.nowMs() - createdAtMs > 10_000);
      const free = scheduler.domains().filter(({ freeCpus }) => freeCpus > 0);
      const most = Math.max(0, ...free.map(({ freeWays }) => freeWays));
      assert.ok(isKept || most < smallest, `${smallest} ways are waited for, and ${most} are free`);
      scheduler.stop();
    }),
  );
});

test('a failed program is retried with growing delays until its retries are used up', async () => {
  const { scheduler, stateStore, apply, clock, reportAll } = setUp({
    nodes: [notice(NODE_A)],
  });
  const retry = { times: 2, backoffMs: 1_000, exits: [75], timeouts: false };
  await scheduler.admit(spec('r', { retry }));
  const fails = (attempt: number, exitStatus: number) =>
    apply({
      ...finish('r', attempt, 1, { exitStatus }),
      state: 'failed',
      error: 'it failed',
      atMs: clock.nowMs(),
    });
  const after = async (ms: number) => {
    reportAll();
    clock.advance(ms);
    await settled();
    return [stateStore.run('r')?.state, stateStore.run('r')?.attempts];
  };
  fails(1, 75);
  assert.match(stateStore.run('r')?.error ?? '', /attempt 1\b.*\b75\b/);
  assert.deepEqual(scheduler.waitOf(stateStore.run('r') ?? assert.fail()), {
    ahead: 0,
    why: 'it will be retried in 1 s',
  });
  assert.deepEqual(await after(400), ['queued', 1]);
  assert.deepEqual(await after(1_100), ['assigned', 2]);
  fails(2, 75);
  assert.deepEqual(await after(1_400), ['queued', 2]);
  assert.deepEqual(await after(1_200), ['assigned', 3]);
  fails(3, 75);
  assert.deepEqual([stateStore.run('r')?.state, stateStore.run('r')?.retried], ['failed', 2]);
  await scheduler.admit(spec('other', { retry }));
  apply({ ...finish('other', 1, 1, { exitStatus: 1 }), state: 'failed', error: 'it failed' });
  assert.equal(stateStore.run('other')?.state, 'failed', 'other exit statuses are not retried');
});

test('a large cluster is polled round-robin, a hundred members per second', async () => {
  const nameOf = (at: number): string =>
    String(at).replace(/\d/g, (digit) => 'ABCDEFGHJK'[Number(digit)] ?? '');
  const nodes = Array.from({ length: 250 }, (_, at) => notice(peerId(nameOf(at))));
  const { reconciler, clock, calls } = setUp({ nodes });
  const asked = (): readonly string[] =>
    calls.splice(0).flatMap(({ to, request }) => (request.type === 'held' ? [to] : []));
  reconciler.start();
  assert.equal(asked().length, 250, 'a new master polls every member');
  const later: string[] = [];
  for (let second = 0; second < 3; second += 1) {
    await settled();
    clock.advance(1_000);
    const now = asked();
    assert.equal(now.length, 100);
    later.push(...now);
  }
  assert.equal(new Set(later).size, 250);
  reconciler.stop();
});
