import assert from 'node:assert/strict';
import { test } from 'node:test';
import { occurrenceKey } from '../../../../../protocols/schema/schedule.ts';
import { scheduleOf } from '../../../../support/builders/entities.ts';
import { earliestState, spec } from './fixtures.ts';

const SCHEDULE = scheduleOf('nightly', { createdAtMs: 100 });
const { id } = SCHEDULE;

function withSchedule() {
  const { stateStore, apply } = earliestState();
  const before = stateStore.fingerprint();
  assert.deepEqual(apply({ type: 'schedule-put', schedule: SCHEDULE }), { ok: true });
  const run = (runId: string, dueAtMs: number, of = id) =>
    apply({
      type: 'run-create',
      spec: spec(runId, { idempotencyKey: occurrenceKey(of, dueAtMs) }),
      assignment: null,
    });
  const state = () => stateStore.schedules.named('nightly', 'default');
  return { stateStore, apply, run, state, before };
}

test('creating a scheduled run marks its due time as handled, so that time can no longer be skipped', () => {
  const { run, state, apply } = withSchedule();
  assert.equal(state()?.settledAtMs, 100);
  run('a', 300);
  assert.deepEqual([state()?.settledAtMs, state()?.lastRun], [300, { runId: 'a', dueAtMs: 300 }]);
  assert.deepEqual(run('b', 300), { ok: false, code: 'EXISTS', runId: 'a' });
  assert.equal(state()?.lastRun?.runId, 'a');
  const skip = { type: 'schedule-skip', id, reason: 'the last run was not over' } as const;
  assert.deepEqual(apply({ ...skip, dueAtMs: 300 }), { ok: false, code: 'STALE' });
  assert.deepEqual(apply({ ...skip, dueAtMs: 400 }), { ok: true });
  assert.deepEqual([state()?.settledAtMs, state()?.lastSkipped?.dueAtMs], [400, 400]);
  assert.equal(state()?.lastRun?.runId, 'a');
});

test('resuming a schedule skips the times due during the pause, and resuming again changes nothing', () => {
  const { apply, state } = withSchedule();
  const pause = (paused: boolean, atMs: number) => apply({ type: 'schedule-pause', id, paused, atMs });
  pause(true, 200);
  assert.deepEqual([state()?.paused, state()?.settledAtMs], [true, 100]);
  pause(false, 500);
  assert.deepEqual([state()?.paused, state()?.settledAtMs], [false, 500]);
  pause(false, 900);
  assert.equal(state()?.settledAtMs, 500, 'later due times stay due');
  pause(true, 910);
  // The clock of another master may be behind.
  pause(false, 50);
  assert.equal(state()?.settledAtMs, 500);
});

test('a recreated schedule ignores the runs of the deleted one', () => {
  const { stateStore, apply, run, state } = withSchedule();
  const again = { ...SCHEDULE, id: 'another', createdAtMs: 200 };
  assert.deepEqual(apply({ type: 'schedule-put', schedule: again }), { ok: false, code: 'EXISTS' });
  assert.deepEqual(apply({ type: 'schedule-delete', id }), { ok: true });
  assert.deepEqual(apply({ type: 'schedule-delete', id }), { ok: false, code: 'NOT_FOUND' });
  assert.deepEqual(apply({ type: 'schedule-put', schedule: again }), { ok: true });
  assert.deepEqual(run('late', 300), { ok: true, runId: 'late' });
  assert.deepEqual([state()?.lastRun, state()?.settledAtMs], [null, 200]);
  assert.equal(stateStore.schedules.all().length, 1);
  run('own', 300, 'another');
  assert.equal(state()?.lastRun?.runId, 'own');
});

test('a state without schedules has the fingerprint of a release that predates schedules', () => {
  const { stateStore, apply, before } = withSchedule();
  // The fingerprint from the last version without schedules.
  assert.equal(before, 'd9a0eb6659e696dd274fe5e179943c15e49800f2e921135ea6519677b9c3d875');
  assert.notEqual(stateStore.fingerprint(), before);
  apply({ type: 'schedule-delete', id });
  assert.deepEqual(stateStore.schedules.all(), []);
});

test('schedule names are unique per tenant, but cluster-wide in log entries older than per-tenant names', () => {
  const { apply, stateStore } = withSchedule();
  const red = { ...SCHEDULE, id: 'red', tenant: 'red' };
  const exists = { ok: false, code: 'EXISTS' };
  assert.deepEqual(apply({ type: 'schedule-put', schedule: red }), exists);
  assert.deepEqual(apply({ type: 'schedule-put', schedule: { ...red, tenantScoped: true } }), { ok: true });
  assert.deepEqual(
    apply({ type: 'schedule-put', schedule: { ...red, id: 'again', tenantScoped: true } }),
    exists,
  );
  assert.deepEqual(
    ['default', 'red', 'blue'].map((tenant) => stateStore.schedules.named('nightly', tenant)?.schedule.id),
    [id, 'red', undefined],
  );
});
