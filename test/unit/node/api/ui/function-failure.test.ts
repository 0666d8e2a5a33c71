import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type FailureSources, lastFailureOf } from '../../../../../node/api/ui/function-failure.ts';

const at = (second: number): string => new Date(1000 * second).toISOString();
const crash = { at: at(5), request_id: 'mail', text: '[mail ended: exit status 127]\n' };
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

test("a handler's 5xx response is its last failure", () => {
  const failed = (count: number) => [{ status: 500, cause: 'returned', count, last_at: at(7) }];
  const last = lastFailureOf({ ...none, crash, stats: { intervals: [], failed_responses: failed(1) } });
  assert.deepEqual(last, { kind: 'call', at: at(7), text: 'Status 500: returned', id: null });
});
