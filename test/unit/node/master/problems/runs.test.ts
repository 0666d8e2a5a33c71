import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  findLoops,
  findOverdue,
  HANGING,
  hasOutcome,
  LOOP_MS,
  OVERDUE_MS,
  ofSchedule,
} from '../../../../../node/master/problems/runs.ts';
import { SUSPECTED_LOOP } from '../../../../../protocols/schema/callers.ts';
import type { Run } from '../../../../../protocols/schema/run.ts';
import { occurrenceKey, type ScheduleState } from '../../../../../protocols/schema/schedule.ts';
import { scheduleOf } from '../../../../support/builders/entities.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { runOf } from '../../../../support/builders/scheduling.ts';

const at = (nowMs: number) => ({ nowMs, reasonOf: () => 'no CPU' });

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
      [],
      at(0),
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

test('commands are overdue after a minute, and events only if none runs', () => {
  const run = (spec: Partial<Run['spec']>, more: Partial<Run> = {}) =>
    runOf({ state: 'queued', spec: { ...runOf().spec, createdAtMs: 0, ...spec }, ...more });
  const isOverdue = (nowMs: number, ...runs: Run[]) =>
    findOverdue(runs, () => handlerTask('f'), at(nowMs)).length === 1;
  const command = { purpose: 'exec' } as const;
  const event = run({ asyncEvent: {} });
  assert.equal(isOverdue(OVERDUE_MS.timed - 1, run(command)), false);
  assert.equal(isOverdue(OVERDUE_MS.timed, run(command), run(command, { state: 'running' })), true);
  assert.equal(isOverdue(OVERDUE_MS.timed, run({ purpose: 'release' })), true);
  assert.equal(isOverdue(OVERDUE_MS.timed, run(command, { notBeforeMs: 1 })), false, 'a retry');
  assert.equal(
    isOverdue(OVERDUE_MS.timed, run({ ...command, after: { runId: 'r', succeeded: true } })),
    false,
    'a dependency',
  );
  assert.equal(isOverdue(OVERDUE_MS.event - 1, event), false);
  assert.equal(isOverdue(OVERDUE_MS.event, event), true);
  assert.equal(isOverdue(OVERDUE_MS.event, event, { ...event, state: 'running' }), false);
  assert.equal(isOverdue(10 * OVERDUE_MS.event, run({})), false, 'a batch');
  const scheduled = run({ idempotencyKey: occurrenceKey('s', 0), asyncEvent: {} });
  assert.equal(isOverdue(OVERDUE_MS.event, scheduled), false, 'its schedule has the problem');
});

test('a speculative copy says nothing about its function', () => {
  const run = runOf({ state: 'failed' });
  assert.equal(hasOutcome(run), true);
  assert.equal(hasOutcome({ ...run, spec: { ...run.spec, rivalOf: { runId: 'r', expectedMs: 1 } } }), false);
});

test('a schedule has a problem if a run waits, or takes far longer than usual while a later time is due', () => {
  const run = (state: Run['state'], createdAtMs: number, finishedAtMs: number | null = null) =>
    runOf({ state, spec: { ...runOf().spec, createdAtMs }, startedAtMs: createdAtMs, finishedAtMs });
  const find = (nowMs: number, state: Run['state'], finished: Run[] = [], dueAtMs = 1) => {
    const lastSkipped = { dueAtMs, reason: 'run r had not finished yet' };
    const schedule = {
      schedule: scheduleOf('often'),
      paused: false,
      settledAtMs: 0,
      lastRun: null,
      lastSkipped,
    };
    return ofSchedule(schedule, finished, [run(state, 0)], at(nowMs))?.details ?? '';
  };
  assert.equal(find(OVERDUE_MS.timed - 1, 'queued'), '');
  assert.match(find(OVERDUE_MS.timed, 'queued'), /waited 1 min to start: no CPU/);
  for (const [limitMs, finished] of [
    [HANGING.unknownMs, []],
    [HANGING.leastMs, [run('succeeded', -60_000, -59_000)]],
    [HANGING.factor * 50_000, [run('succeeded', -120_000, -70_000), run('succeeded', -60_000, -59_000)]],
  ] as [number, Run[]][]) {
    assert.equal(find(limitMs - 1, 'running', finished), '');
    assert.match(find(limitMs, 'running', finished), /has not finished/);
  }
  assert.equal(find(HANGING.unknownMs, 'running', [], 0), '', 'no later time');
  assert.equal(find(HANGING.unknownMs, 'running', [run('succeeded', 1, 2)]), '', 'a later success');
});

test('a marked chain is a problem of its first function, until a minute after its last run', () => {
  const tasks = () => ['board', 'board', 'job'].map((name) => handlerTask(name));
  const namesAt = (nowMs: number, ...callers: string[]) =>
    findLoops([runOf({ spec: { ...runOf().spec, createdAtMs: 0, callers } })], tasks, nowMs).map(
      ({ code, subject }) => `${code} ${subject.name}`,
    );
  assert.deepEqual(namesAt(LOOP_MS - 1, SUSPECTED_LOOP, 'default/board', 'default/job'), ['call-loop board']);
  assert.deepEqual(namesAt(LOOP_MS, SUSPECTED_LOOP, 'default/board'), []);
  assert.deepEqual(namesAt(0, 'default/job', 'default/board'), []);
  assert.deepEqual(namesAt(0, SUSPECTED_LOOP, 'other/board'), []);
});
