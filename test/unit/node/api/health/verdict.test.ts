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
function judge(sources: Partial<HealthSources>): readonly string[] {
  const events = { total: 0, destinations: [] };
  const { verdict, problems } = healthOf({
    stats: null,
    deploys: [],
    events,
    runs: [],
    workers: [],
    crash: undefined,
    nowMs: 0,
    ...sources,
  });
  return [verdict, ...problems.map(({ tab }) => tab)];
}

test('a function is failing from half of its calls on, and idle without calls and runs', () => {
  assert.deepEqual(judge({ stats: stats(0, 0) }), ['Idle']);
  assert.deepEqual(judge({ runs: [{ state: 'succeeded' }, { state: 'failed' }] }), ['Healthy']);
  assert.deepEqual(judge({ stats: stats(10, 0) }), ['Healthy']);
  assert.deepEqual(judge({ stats: stats(10, 4) }), ['Needs attention', 'logs']);
  assert.deepEqual(judge({ stats: stats(10, 5) }), ['Failing', 'logs']);
  assert.deepEqual(judge({ stats: stats(0, 0, 3) }), ['Failing', 'instances']);
});

test("all refusals count as rejected, but a client's own mistakes leave the function healthy", () => {
  assert.equal(countRejected(stats(10, 0, 2, 401)), 62);
  assert.deepEqual(judge({ stats: stats(10, 0, 0, 429) }), ['Healthy']);
  assert.deepEqual(judge({ stats: stats(10, 0, 0, 500) }), ['Failing', 'instances']);
});

test('failed deploys, runs, events and deliveries and a missed target need attention', () => {
  assert.deepEqual(judge({ deploys: [{ superseded: true }] }), ['Idle']);
  for (const [sources, tab] of [
    [{ deploys: [{ superseded: false }] }, 'versions'],
    [{ runs: [{ state: 'timed_out' }, { state: 'succeeded' }] }, 'runs'],
    [{ events: { total: 1, destinations: [{ error: null }] } }, 'runs'],
    [{ events: { total: 0, destinations: [{ error: 'no function' }] } }, 'runs'],
    [{ stats: { ...stats(10, 0), target: { missed: 0.2 } } }, 'instances'],
  ] as const)
    assert.deepEqual(judge(sources), ['Needs attention', tab]);
});

const workers = (running: number, wanted: number, failing = 0) => [
  { type: 'mail', running, wanted, failing, outdated: 0 },
];
const crash = { at: at(5), request_id: 'mail', text: '[mail ended: exit status 127]\n' };

test('running workers make a function healthy, and missing ones need attention', () => {
  assert.deepEqual(judge({ workers: workers(2, 2) }), ['Healthy']);
  assert.deepEqual(judge({ workers: workers(0, 2, 2) }), ['Failing', 'instances']);
  assert.deepEqual(judge({ workers: workers(1, 2, 1) }), ['Needs attention', 'instances']);
  assert.deepEqual(judge({ workers: workers(0, 0) }), ['Idle']);
  assert.deepEqual(judge({ workers: workers(1, 0) }), ['Healthy']);
  assert.deepEqual(judge({ workers: workers(1, 2) }), ['Needs attention', 'instances']);
});

test('a crash of a worker needs attention for 15 minutes, also after its restart', () => {
  const after = (seconds: number) =>
    judge({ workers: workers(1, 1), crash, nowMs: Date.parse(crash.at) + 1000 * seconds });
  assert.deepEqual(after(899), ['Needs attention', 'logs']);
  assert.deepEqual(after(900), ['Healthy']);
});

test("a handler's 5xx responses count against its health", () => {
  const failed = (count: number) => [{ status: 500, cause: 'returned', count, last_at: at(7) }];
  const judgeOf = (count: number) => judge({ stats: { ...stats(10, 0), failed_responses: failed(count) } });
  assert.deepEqual(judgeOf(4), ['Needs attention', 'logs']);
  assert.deepEqual(judgeOf(5), ['Failing', 'logs']);
});

test('a function that has not answered since its deploy is failing, also if its runs succeed', () => {
  const unanswered = { ...stats(0, 0), unanswered: 'GET / returned 500' };
  assert.deepEqual(judge({ stats: unanswered, runs: [{ state: 'succeeded' }] }), ['Failing', 'logs']);
});

test('the alarm needs repeated failures, and ends only with a sign that the function works', () => {
  const quiet = {
    stats: null,
    deploys: [],
    events: { total: 0, destinations: [] },
    runs: [],
    workers: [],
    crash: undefined,
    nowMs: 0,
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
  assert.equal(alarm({ events, runs: [{ state: 'failed' }] }), 'raised');
  assert.equal(alarm({ runs: [{ state: 'failed' }] }), 'unknown');
  assert.equal(alarm({ events, runs: [{ state: 'succeeded' }] }), 'clear');
});
