import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  countRejected,
  type FailureSources,
  type HealthSources,
  healthOf,
  lastFailureOf,
} from '../../../../../node/api/ui/function-health.ts';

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

const workers = (running: number, scale: number) => [{ type: 'mail', running, scale }];
const crash = { at: at(5), request_id: 'mail', text: '[mail ended: exit status 127]\n' };

test('running workers make a function healthy, and missing ones need attention', () => {
  assert.deepEqual(judge({ workers: workers(2, 2) }), ['Healthy']);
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

const errorsAt = (second: number) => ({
  intervals: [0, second, 9].map((each) => ({ at: at(each), errors: each === 9 ? 0 : 1 })),
});
const none: FailureSources = {
  call: undefined,
  crash: undefined,
  stats: null,
  run: undefined,
  deploy: undefined,
};

test('the last failure is the newest call, run or deploy, also if the log lacks the call', () => {
  const run = { run_id: 'r', finished_at: at(2), error: null, state: 'lost' } as const;
  const deploy = { failed_at: at(3), summary: 'no port' };
  const call = { at: at(1), request_id: 'c', text: 'Error' };
  assert.equal(lastFailureOf(none), null);
  assert.deepEqual(lastFailureOf({ ...none, call, run }), { kind: 'run', at: at(2), text: 'lost', id: 'r' });
  assert.equal(lastFailureOf({ ...none, call, run, deploy })?.kind, 'deploy');
  assert.equal(lastFailureOf({ ...none, stats: errorsAt(4), deploy })?.kind, 'call');
});

test('the last failure names the type of a crashed worker, unless a call failed later', () => {
  assert.deepEqual(lastFailureOf({ ...none, crash, stats: errorsAt(4) }), {
    kind: 'worker',
    at: at(5),
    text: '[mail ended: exit status 127]',
    id: 'mail',
  });
  assert.equal(lastFailureOf({ ...none, crash, stats: errorsAt(6) })?.kind, 'call');
});

test('a stack trace is shortened to its error', () => {
  const textOf = (text: string) =>
    lastFailureOf({ ...none, call: { at: at(1), request_id: null, text } })?.text;
  assert.equal(
    textOf('Traceback (most recent call last):\n  File "f.py"\n    x\nKeyError: 1\nmore\n'),
    'KeyError: 1',
  );
  assert.equal(textOf('TypeError: x\n    at handler (f.js:1)'), 'TypeError: x');
});

test("a handler's 5xx responses count against its health, and are its last failure", () => {
  const failed = (count: number) => [{ status: 500, cause: 'returned', count, last_at: at(7) }];
  const judgeOf = (count: number) => judge({ stats: { ...stats(10, 0), failed_responses: failed(count) } });
  assert.deepEqual(judgeOf(4), ['Needs attention', 'logs']);
  assert.deepEqual(judgeOf(5), ['Failing', 'logs']);
  const last = lastFailureOf({ ...none, crash, stats: { intervals: [], failed_responses: failed(1) } });
  assert.deepEqual(last, { kind: 'call', at: at(7), text: 'Status 500: returned', id: null });
});
