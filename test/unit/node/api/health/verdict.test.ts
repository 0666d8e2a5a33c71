import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  alarmOf,
  countRejected,
  type HealthSources,
  healthOf,
} from '../../../../../node/api/health/verdict.ts';

const at = (second: number): string => new Date(1000 * second).toISOString();
const stats = (calls: number, errors: number, rejected = 0, status?: number) => ({
  total: { calls, errors, rejected },
  refusals: status === undefined ? [] : [{ status, count: 60, cause: '', last_at: at(0) }],
});
function judge(sources: Partial<HealthSources>): readonly [health: string, problems: number] {
  const events = { total: 0, destinations: [] };
  const { health, problems } = healthOf({
    stats: null,
    deploys: [],
    events,
    runs: [],
    workers: [],
    ...sources,
  });
  return [health, problems.length];
}

test('a function is failing from half of its calls on, and idle without calls and runs', () => {
  assert.deepEqual(judge({ stats: stats(0, 0) }), ['idle', 0]);
  assert.deepEqual(judge({ runs: [{ state: 'succeeded' }, { state: 'failed' }] }), ['healthy', 0]);
  assert.deepEqual(judge({ stats: stats(10, 0) }), ['healthy', 0]);
  assert.deepEqual(judge({ stats: stats(10, 4) }), ['degraded', 1]);
  assert.deepEqual(judge({ stats: stats(10, 5) }), ['failing', 1]);
  assert.deepEqual(judge({ stats: stats(0, 0, 3) }), ['failing', 1]);
});

test("all refusals count as rejected, but a client's own mistakes leave the function healthy", () => {
  assert.equal(countRejected(stats(10, 0, 2, 401)), 62);
  assert.deepEqual(judge({ stats: stats(10, 0, 0, 429) }), ['healthy', 0]);
  assert.deepEqual(judge({ stats: stats(10, 0, 0, 500) }), ['failing', 1]);
});

test('failed deploys, runs, events and deliveries and a missed target degrade a function', () => {
  assert.deepEqual(judge({ deploys: [{ superseded: true }] }), ['idle', 0]);
  for (const sources of [
    { deploys: [{ superseded: false }] },
    { runs: [{ state: 'timed_out' }, { state: 'succeeded' }] },
    { events: { total: 1, destinations: [{ error: null }] } },
    { events: { total: 0, destinations: [{ error: 'no function' }] } },
    { stats: { ...stats(10, 0), target: { missed: 0.2 } } },
  ] as const)
    assert.deepEqual(judge(sources), ['degraded', 1]);
});

const workers = (running: number, wanted: number, failing = 0) => [
  { type: 'mail', running, wanted, failing, outdated: 0 },
];

test('running workers make a function healthy, and missing ones degrade it', () => {
  assert.deepEqual(judge({ workers: workers(2, 2) }), ['healthy', 0]);
  assert.deepEqual(judge({ workers: workers(0, 2, 2) }), ['failing', 1]);
  assert.deepEqual(judge({ workers: workers(1, 2, 1) }), ['degraded', 1]);
  assert.deepEqual(judge({ workers: workers(0, 0) }), ['idle', 0]);
  assert.deepEqual(judge({ workers: workers(1, 0) }), ['healthy', 0]);
  assert.deepEqual(judge({ workers: workers(1, 2) }), ['degraded', 1]);
});

test("a handler's 5xx responses count against its health", () => {
  const failed = (count: number) => [{ status: 500, cause: 'returned', count, last_at: at(7) }];
  const judgeOf = (count: number) => judge({ stats: { ...stats(10, 0), failed_responses: failed(count) } });
  assert.deepEqual(judgeOf(4), ['degraded', 1]);
  assert.deepEqual(judgeOf(5), ['failing', 1]);
});

test('a function that has not answered since its deploy is failing, also if its runs succeed', () => {
  const unanswered = { ...stats(0, 0), unanswered: 'GET / returned 500' };
  assert.deepEqual(judge({ stats: unanswered, runs: [{ state: 'succeeded' }] }), ['failing', 1]);
});

test('the alarm needs repeated failures, and ends only with a sign that the function works', () => {
  const quiet = {
    stats: null,
    deploys: [],
    events: { total: 0, destinations: [] },
    runs: [],
    workers: [],
  };
  const alarm = (changes: Partial<Parameters<typeof alarmOf>[0]>) => alarmOf({ ...quiet, ...changes });
  const called = (calls: number, errors: number, more = {}) => ({
    stats: { total: { calls, errors, rejected: 0 }, ...more },
  });
  const workers = (failing: number) => [{ type: 'worker', wanted: 2, running: 1, outdated: 0, failing }];
  const events = { total: 1, destinations: [] };
  assert.equal(alarm({}), 'unknown');
  assert.equal(alarm(called(2, 2)), 'unknown');
  assert.equal(alarm(called(6, 3)), 'raised');
  assert.equal(alarm(called(7, 3)), 'clear');
  assert.equal(alarm(called(0, 0, { unanswered: 'status 500' })), 'raised');
  assert.equal(alarm({ workers: workers(1) }), 'raised');
  assert.equal(alarm({ workers: workers(0) }), 'clear');
  assert.equal(alarm({ workers: workers(0).map((each) => ({ ...each, reason: 'a quota' })) }), 'raised');
  assert.equal(alarm({ events, runs: [{ state: 'failed' }] }), 'raised');
  assert.equal(alarm({ runs: [{ state: 'failed' }] }), 'unknown');
  assert.equal(alarm({ events, runs: [{ state: 'succeeded' }] }), 'clear');
});

test('an ended consent degrades a function', () => {
  assert.deepEqual(judge({ references: ['it has ended'] }), ['degraded', 1]);
});
