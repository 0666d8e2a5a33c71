import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import * as fc from 'fast-check';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { isPlaced, isTerminal, type RunSpec } from '../../../../../protocols/schema/run.ts';
import { NO_LIMITS } from '../../../../../protocols/schema/tenant.ts';
import { webhookOf } from '../../../../support/builders/entities.ts';
import { assignment, finish, LLC, restoredFrom, spec, stateWithTask, TASK } from './fixtures.ts';

const FIRST = assignment({ node: 'node-a', ways: 4, atMs: 1_000 });
const SECOND = assignment({ node: 'node-b', ways: 2, atMs: 61_000 });

const rivalSpec = (id: string, changes: Partial<RunSpec> = {}): RunSpec =>
  spec(id, { createdAtMs: 61_000, rivalOf: { runId: 'r', expectedMs: 20_000 }, ...changes });
const enter: Command = { type: 'run-create', spec: rivalSpec('s'), assignment: SECOND };

const byFirst = (state: 'succeeded' | 'failed' | 'timed_out' = 'succeeded'): Command => ({
  ...finish('r', 1, 1, { exitStatus: 3 }),
  state,
  atMs: 70_000,
});
const bySecond: Command = { ...finish('r', 1, 1, { exitStatus: 0, llc: LLC }), rival: 's', atMs: 70_000 };
const secondFails: Command = { ...finish('s'), state: 'failed', error: 'it broke', atMs: 65_000 };
const cancel = (runId: string): Command => ({ type: 'run-cancel', runId, atMs: 70_000 });
const requeue = (runId: string): Command => ({
  type: 'run-requeue',
  runId,
  attempt: 1,
  reason: 'its node is gone',
  atMs: 66_000,
});

/** A straggler on node-a with a speculative attempt on node-b. */
function race(changes: Partial<RunSpec> = {}) {
  const made = stateWithTask();
  const runSpec = spec('r', { race: true, ...changes });
  made.apply({ type: 'run-create', spec: runSpec, assignment: FIRST });
  assert.deepEqual(made.apply(enter), { ok: true, runId: 's' });
  const statesOf = () => ['r', 's'].map((id) => made.stateStore.run(id)?.state);
  return { ...made, statesOf };
}

const OK = { ok: true } as const;
const STALE = { ok: false, code: 'STALE' } as const;

describe('whichever attempt succeeds first gives the result', () => {
  test('a winning speculative attempt gives the run its node, times and output, and counts as an attempt', () => {
    const { stateStore, apply, statesOf } = race();
    assert.deepEqual(apply(bySecond), OK);
    assert.deepEqual(statesOf(), ['succeeded', 'succeeded']);
    const run = stateStore.run('r');
    assert.deepEqual([run?.attempts, run?.assignment], [2, { ...SECOND, attempt: 2 }]);
    assert.deepEqual([run?.result?.exitStatus, run?.startedAtMs, run?.finishedAtMs], [0, 1_500, 70_000]);
    const rival = { runId: 's', node: 'node-b', afterMs: 60_000, expectedMs: 20_000, beaten: FIRST };
    assert.deepEqual(run?.rival, rival);
    assert.deepEqual(stateStore.activeRuns(), []);
    assert.deepEqual([apply(byFirst()), apply(bySecond), apply(finish('s'))], [STALE, STALE, STALE]);
    assert.equal(stateStore.runTimes(TASK.id)[0]?.times.length, 1, 'its duration is recorded once');
  });

  test('a winning original attempt cancels the speculative one', () => {
    const { stateStore, apply, statesOf } = race();
    assert.deepEqual(apply(byFirst()), OK);
    assert.deepEqual(statesOf(), ['succeeded', 'cancelled']);
    assert.deepEqual([stateStore.run('r')?.result?.exitStatus, stateStore.run('r')?.assignment], [3, FIRST]);
    assert.match(stateStore.run('s')?.error ?? '', /raced was over first/);
    assert.deepEqual(apply(bySecond), STALE);
  });

  test('a speculative attempt can also win while the run is requeued', () => {
    const { stateStore, apply, statesOf } = race();
    apply(requeue('r'));
    assert.deepEqual(statesOf(), ['queued', 'assigned']);
    assert.deepEqual(apply(bySecond), OK);
    assert.deepEqual([statesOf(), stateStore.queueLength], [['succeeded', 'succeeded'], 0]);
  });
});

describe('an unsuccessful attempt', () => {
  for (const state of ['failed', 'timed_out'] as const)
    test(`the speculative attempt is cancelled when the original ends as ${state}`, () => {
      const { apply, statesOf } = race();
      apply(byFirst(state));
      assert.deepEqual(statesOf(), [state, 'cancelled']);
    });

  test('the speculative attempt continues when the original fails and will be retried', () => {
    const retry = { times: 1, backoffMs: 0, exits: null, timeouts: false };
    const { apply, statesOf } = race({ retry });
    apply(byFirst('failed'));
    assert.deepEqual(statesOf(), ['queued', 'assigned']);
  });

  test('cancelling a run also cancels its speculative attempt', () => {
    const { apply, statesOf } = race();
    apply(cancel('r'));
    assert.deepEqual(statesOf(), ['cancelled', 'cancelled']);
  });

  for (const [what, step, ended] of [
    ['fails', secondFails, 'failed'],
    ['loses its node', requeue('s'), 'lost'],
    ['is cancelled by itself', cancel('s'), 'cancelled'],
  ] as const)
    test(`when the speculative attempt ${what}, the run continues without another speculative attempt`, () => {
      const { stateStore, apply, statesOf } = race();
      assert.deepEqual(apply(step), OK);
      assert.deepEqual(statesOf(), ['assigned', ended]);
      assert.equal(stateStore.run('r')?.rival?.ended, ended);
      const another = { ...enter, spec: rivalSpec('t') } as Command;
      assert.deepEqual([apply(another), apply(bySecond), apply(byFirst())], [STALE, STALE, OK]);
      assert.equal(stateStore.run('r')?.rival?.ended, ended);
    });
});

test('a run gets at most one speculative attempt, and only if it opted in and both attempts are placed', () => {
  const { stateStore, apply } = race();
  assert.deepEqual(apply({ ...enter, spec: rivalSpec('t') } as Command), STALE);
  const of = (runId: string, id: string) => rivalSpec(id, { rivalOf: { runId, expectedMs: 1 } });
  apply({ type: 'run-create', spec: spec('unasked'), assignment: FIRST });
  apply({ type: 'run-create', spec: spec('waits', { race: true }), assignment: null });
  apply({ type: 'run-create', spec: spec('runs', { race: true }), assignment: FIRST });
  for (const [runId, place] of [
    ['unasked', SECOND],
    ['waits', SECOND],
    ['runs', null],
    ['nobody', SECOND],
  ] as const)
    assert.deepEqual(
      apply({ type: 'run-create', spec: of(runId, `of ${runId}`), assignment: place }),
      STALE,
      runId,
    );
  assert.equal([...stateStore.runs()].length, 5);
  const foreign = { ...finish('runs'), rival: 's' };
  assert.deepEqual(apply(foreign), STALE, "a run is not ended by another's second attempt");
  assert.deepEqual(apply({ ...finish('r'), rival: 'nobody' }), { ok: false, code: 'NOT_FOUND' });
  assert.deepEqual(
    apply({ ...bySecond, state: 'failed' } as Command),
    STALE,
    'a speculative failure does not end the run',
  );
});

test('a speculative attempt adds its cache usage to the tenant, but no second run count or webhook event', () => {
  const { stateStore, apply } = stateWithTask();
  const tenant = { name: 'acme', weight: 1, limits: NO_LIMITS, createdAtMs: 1 };
  apply({ type: 'tenant-put', tenant });
  apply({ type: 'webhook-put', webhook: webhookOf('hook') });
  apply({ type: 'run-create', spec: spec('r', { race: true, tenant: 'acme' }), assignment: FIRST });
  apply({ type: 'run-create', spec: rivalSpec('s', { tenant: 'acme' }), assignment: SECOND });
  apply(bySecond);
  const { runs, wayMs } = stateStore.tenants.account('acme') ?? {};
  assert.deepEqual([runs, wayMs], [1, 4 * 69_000 + 2 * 9_000]);
  const pending = stateStore.webhooks.all().flatMap((state) => state.pending.map(({ runId }) => runId));
  assert.deepEqual(pending, ['r']);
});

test('a speculative attempt ends with its run in any order of commands, also after a snapshot', async () => {
  const steps: readonly Command[] = [
    ...[bySecond, secondFails, byFirst(), byFirst('failed'), cancel('r'), cancel('s')],
    ...[requeue('r'), requeue('s'), enter],
    { type: 'run-start', runId: 's', term: 1, attempt: 1, atMs: 62_000 },
    { type: 'run-assign', runId: 'r', assignment: assignment({ attempt: 2, atMs: 67_000 }) },
    { ...finish('r', 2), atMs: 71_000 },
  ];
  await fc.assert(
    fc.property(fc.array(fc.constantFrom(...steps), { maxLength: 8 }), (chosen) => {
      const { stateStore, apply } = race();
      let outcome: string | null = null;
      for (const command of chosen) {
        apply(command);
        const run = stateStore.run('r');
        const rival = stateStore.run('s');
        assert.ok(run && rival);
        assert.ok(isTerminal(rival) || isPlaced(rival), 'a speculative attempt is never queued');
        if (!isTerminal(run)) continue;
        assert.ok(isTerminal(rival));
        assert.deepEqual([stateStore.activeRuns(), stateStore.placedCount], [[], 0]);
        outcome ??= JSON.stringify(run);
        assert.equal(JSON.stringify(run), outcome, 'it ends once');
      }
      const copy = restoredFrom(stateStore.snapshot());
      assert.equal(copy.fingerprint(), stateStore.fingerprint());
    }),
  );
});
