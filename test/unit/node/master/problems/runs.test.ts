import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findOverdue, hasOutcome, OVERDUE_MS, ofSchedule } from '../../../../../node/master/problems/runs.ts';
import type { Run } from '../../../../../protocols/schema/run.ts';
import { occurrenceKey, type ScheduleState } from '../../../../../protocols/schema/schedule.ts';
import { scheduleOf } from '../../../../support/builders/entities.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { runOf } from '../../../../support/builders/scheduling.ts';

test('a schedule has a problem if its own runs fail, or a time was lost', () => {
  const schedule = scheduleOf('nightly', { tenant: 'acme', functionName: 'shop@live' });
  const state = {
    schedule,
    paused: false,
    settledAtMs: 5,
    lastRun: { runId: 'r', dueAtMs: 5 },
    lastSkipped: null,
  };
  const find = (changes: Partial<ScheduleState>, ...states: Run['state'][]) =>
    ofSchedule(
      { ...state, ...changes },
      states.map((each) => runOf({ state: each, error: 'no such row' })),
    );
  const skipped = (dueAtMs: number, reason: string) =>
    find({ lastSkipped: { dueAtMs, reason } }, 'succeeded');
  assert.partialDeepStrictEqual(find({}, 'timed_out'), { subject: { tenant: 'acme' }, functionName: 'shop' });
  assert.match(find({}, 'failed')?.details ?? '', /no such row/);
  assert.equal(find({}, 'succeeded', 'failed')?.isTentative, false, 'one failure is enough');
  assert.equal(find({}, 'succeeded'), undefined);
  assert.equal(find({}), null);
  assert.equal(find({ paused: true }, 'failed'), undefined);
  assert.equal(skipped(6, 'there is no function')?.code, 'schedule-failing');
  assert.equal(skipped(4, 'there is no function'), undefined);
  assert.equal(skipped(6, 'run r had not finished yet'), undefined);
});

test('scheduled runs and commands are overdue after a minute, and events only if none runs', () => {
  const run = (spec: Partial<Run['spec']>, more: Partial<Run> = {}) =>
    runOf({ state: 'queued', spec: { ...runOf().spec, createdAtMs: 0, ...spec }, ...more });
  const isOverdue = (nowMs: number, ...runs: Run[]) =>
    findOverdue(
      runs,
      nowMs,
      () => handlerTask('f'),
      () => 'no CPU',
    ).length === 1;
  const scheduled = { idempotencyKey: occurrenceKey('s', 0) };
  const event = run({ asyncEvent: {} });
  assert.equal(isOverdue(OVERDUE_MS.timed - 1, run(scheduled)), false);
  assert.equal(isOverdue(OVERDUE_MS.timed, run(scheduled), run(scheduled, { state: 'running' })), true);
  assert.equal(isOverdue(OVERDUE_MS.timed, run({ purpose: 'release' })), true);
  assert.equal(isOverdue(OVERDUE_MS.timed, run(scheduled, { notBeforeMs: 1 })), false, 'a retry');
  assert.equal(
    isOverdue(OVERDUE_MS.timed, run({ ...scheduled, after: { runId: 'r', succeeded: true } })),
    false,
    'a dependency',
  );
  assert.equal(isOverdue(OVERDUE_MS.event - 1, event), false);
  assert.equal(isOverdue(OVERDUE_MS.event, event), true);
  assert.equal(isOverdue(OVERDUE_MS.event, event, { ...event, state: 'running' }), false);
  assert.equal(isOverdue(10 * OVERDUE_MS.event, run({})), false, 'a batch');
});

test('a speculative copy says nothing about its function', () => {
  const run = runOf({ state: 'failed' });
  assert.equal(hasOutcome(run), true);
  assert.equal(hasOutcome({ ...run, spec: { ...run.spec, rivalOf: { runId: 'r', expectedMs: 1 } } }), false);
});
