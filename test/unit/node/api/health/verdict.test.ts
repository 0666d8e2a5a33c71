import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  countRejected,
  healthOf,
  type RecentWork,
  remarksOf,
} from '../../../../../node/api/health/verdict.ts';
import type { ProblemCode } from '../../../../../protocols/schema/problem-codes.ts';

const responses = (status: number) => [{ status, count: 60, cause: '', last_at: '' }];
const stats = (errors: number, rejected = 0, more = {}) => ({
  total: { calls: 10, errors, rejected },
  ...more,
});
const codesOf = (work: Partial<RecentWork>, ...known: ProblemCode[]): string =>
  remarksOf(
    { stats: null, hasFailedDeploy: false, hasFailedRun: false, failedEvents: 0, ...work },
    known.map((code) => ({ code })),
  )
    .map(({ code }) => code)
    .join();

test('a function is failing with an outage, degraded with another problem, and idle without work', () => {
  assert.equal(healthOf([], false), 'idle');
  assert.equal(healthOf([], true), 'healthy');
  assert.equal(healthOf([{}], false), 'degraded');
  assert.equal(healthOf([{}, { isOutage: true }], true), 'failing');
});

test('recent failures are remarks', () => {
  assert.equal(codesOf({ stats: stats(0) }), '');
  assert.equal(codesOf({ stats: stats(1, 1) }), 'calls-failed,calls-unserved');
  assert.equal(codesOf({ stats: stats(0, 0, { failed_responses: responses(500) }) }), 'calls-failed');
  assert.equal(codesOf({ stats: stats(0, 0, { refusals: responses(500) }) }), 'calls-unserved');
  assert.equal(codesOf({ stats: stats(0, 0, { target: { missed: 0.2 } }) }), 'target-missed');
  assert.equal(
    codesOf({ hasFailedDeploy: true, hasFailedRun: true, failedEvents: 1 }),
    'deploy-failed,run-failed,failed-events',
  );
});

test('what any client can cause is counted, but is no remark', () => {
  const scanned = stats(0, 0, { refusals: responses(429), failed_responses: responses(501) });
  assert.equal(countRejected(scanned), 60);
  assert.equal(codesOf({ stats: scanned }), '');
});

test('a remark does not repeat a problem', () => {
  assert.equal(codesOf({ stats: stats(5, 5), hasFailedRun: true }, 'calls-failing', 'schedule-failing'), '');
});
