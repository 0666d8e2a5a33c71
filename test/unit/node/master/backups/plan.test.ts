import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  afterBackup,
  backupWarning,
  GRACE_MS,
  isDue,
  RETRY,
} from '../../../../../node/master/backups/plan.ts';
import { type BackupPlan, MAX_PROBLEM_LENGTH } from '../../../../../protocols/schema/backup-plan.ts';
import { aPlan } from '../../../../support/builders/backups.ts';

const HOUR_MS = 3_600_000;
const NIGHT_MS = 3 * HOUR_MS;

test('a backup is due from its time on, and at once if that was set by a clock that was ahead', () => {
  assert.equal(isDue(aPlan({ dueAtMs: NIGHT_MS }), NIGHT_MS - 1), false);
  assert.equal(isDue(aPlan({ dueAtMs: NIGHT_MS }), NIGHT_MS), true);
  assert.equal(isDue(aPlan({ dueAtMs: NIGHT_MS + 24 * HOUR_MS }), 0), true);
  assert.equal(isDue(aPlan({ cron: null, dueAtMs: null }), 0), false);
  assert.equal(isDue(aPlan({ cron: null, dueAtMs: 5 }), 0), true, 'a request while backups are off');
});

const after = (problem: string | null, plan: Partial<BackupPlan> = {}, began = plan) =>
  afterBackup(aPlan(plan), { began: aPlan(began), startedAtMs: 10, endedAtMs: 20, problem });

test('a success ends the failures, and the next backup follows the schedule', () => {
  assert.deepEqual(
    after(null, { failures: 2, problem: 'p' }),
    aPlan({ dueAtMs: NIGHT_MS, complete: { startedAtMs: 10, endedAtMs: 20 } }),
  );
  assert.equal(after(null, { timezone: 'Etc/GMT-2' }).dueAtMs, HOUR_MS);
});

test('a failure is repeated with a growing delay, but no later than the schedule says', () => {
  const complete = { startedAtMs: 1, endedAtMs: 2 };
  assert.deepEqual(
    after('p', { complete }),
    aPlan({ dueAtMs: 20 + RETRY.firstMs, complete, failures: 1, problem: 'p' }),
  );
  assert.equal(after('p', { failures: 2 }).dueAtMs, 20 + 4 * RETRY.firstMs);
  assert.equal(after('p', { failures: 5000 }).dueAtMs, NIGHT_MS);
  assert.equal(after('p', { cron: null }).dueAtMs, null);
  assert.equal(after('p'.repeat(9999)).problem?.length, MAX_PROBLEM_LENGTH);
});

test('a request during a backup stays due, and another repository does not get its result', () => {
  assert.equal(after(null, { dueAtMs: 15 }, {}).dueAtMs, 15);
  assert.equal(after(null, { repositoryId: 'new' }, {}).complete, null);
});

test('a failed, a missed and a paused backup are warnings', () => {
  const warning = (plan: Partial<BackupPlan>, nowMs = 0) =>
    backupWarning(aPlan(plan), 'cluster', nowMs) ?? '';
  assert.equal(backupWarning(null, 'cluster', 0), null);
  assert.match(warning({ problem: 'the cause' }), /failed, and none is complete: the cause/);
  assert.equal(warning({}, GRACE_MS), '');
  assert.match(warning({}, GRACE_MS + 1), /has not finished/);
  const slow = { complete: { startedAtMs: HOUR_MS, endedAtMs: 3 * HOUR_MS } };
  assert.equal(warning(slow, 4 * HOUR_MS), '');
  assert.match(warning(slow, 4 * HOUR_MS + 1), /complete one began at 1970-01-01T01:00/);
  assert.match(warning({ clusterId: 'original' }), /fsched promote/);
  assert.equal(warning({ clusterId: 'original', cron: null, problem: 'p' }), '');
});
