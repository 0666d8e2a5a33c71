import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  countRejected,
  healthOf,
  type RecentWork,
  remarksOf,
} from '../../../../../node/api/health/verdict.ts';
import type { ProblemCode } from '../../../../../protocols/schema/problem-codes.ts';

const tally = (more = {}) => ({
  calls: 10,
  errors: 0,
  badResponses: 0,
  unserved: 0,
  judged: 0,
  missed: 0,
  ...more,
});
const codesOf = (work: Partial<RecentWork>, ...known: ProblemCode[]): string =>
  remarksOf(
    { tally: null, hasFailedDeploy: false, hasFailedRun: false, failedEvents: 0, ...work },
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
  assert.equal(codesOf({ tally: tally() }), '');
  assert.equal(codesOf({ tally: tally({ errors: 1, unserved: 1 }) }), 'calls-failed,calls-unserved');
  assert.equal(codesOf({ tally: tally({ badResponses: 1 }) }), 'calls-failed');
  assert.equal(codesOf({ tally: tally({ judged: 10, missed: 2 }) }), 'target-missed');
  assert.equal(codesOf({ tally: tally({ judged: 20, missed: 2 }) }), '');
  assert.equal(
    codesOf({ hasFailedDeploy: true, hasFailedRun: true, failedEvents: 1 }),
    'deploy-failed,run-failed,failed-events',
  );
});

test('requests that were not admitted count as rejected', () => {
  const refusals = [{ status: 429, count: 60, cause: '', last_at: '' }];
  assert.equal(countRejected({ total: { rejected: 1 }, refusals }), 61);
});

test('a remark does not repeat a problem', () => {
  assert.equal(
    codesOf(
      { tally: tally({ errors: 5, unserved: 5 }), hasFailedRun: true },
      'calls-failing',
      'schedule-failing',
    ),
    '',
  );
});
