/** Tests the analysis of calls on small invented histories. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  type Call,
  causeOf,
  type Execution,
  goodput,
  lastSentMs,
  neverStarted,
  recoveryMs,
  sentTo,
  violationsOf,
} from './analysis.ts';

const FAULT = { fromMs: 1000, untilMs: 21_000 };

/** A call whose id is the time at which it was sent. */
function call(sentAtMs: number, status: number | null = 200, latencyMs = 10): Call {
  const id = String(sentAtMs);
  const body = JSON.stringify(status === 200 ? { id, name: 'f' } : {});
  return { id, name: 'f', client: 'f', sentAtMs, endedAtMs: sentAtMs + latencyMs, status, body };
}

const ran = ({ id, sentAtMs }: Call, node = 'a'): Execution => ({ id, node, atMs: sentAtMs });

test('a second execution, an executed refusal, an invented success and a wrong answer are violations', () => {
  const count = (one: Call, ...nodes: string[]): number =>
    violationsOf(
      [one],
      nodes.map((node) => ran(one, node)),
    ).length;
  assert.equal(count(call(1), 'a'), 0);
  for (const status of [422, 502, null]) {
    assert.equal(count(call(1, status)), 0);
    assert.equal(count(call(1, status), 'a'), 0);
    assert.equal(count(call(1, status), 'a', 'a'), 1);
  }
  assert.equal(count(call(1), 'a', 'b'), 1);
  for (const status of [429, 503]) {
    assert.equal(count(call(1, status)), 0);
    assert.equal(count(call(1, status), 'a'), 1);
  }
  assert.equal(count(call(1)), 1);
  for (const body of ['{"id":"2","name":"f"}', '{"id":"1","name":"g"}', 'null', ''])
    assert.equal(count({ ...call(1), body }, 'a'), 1);
});

test('recovery is the first response after the last call that failed or hung', () => {
  assert.equal(recoveryMs([call(0, 503), call(2000), call(22_000, 503)], FAULT), 0);
  assert.equal(recoveryMs([call(5000), call(2000, 422), call(3000), call(4000, 422)], FAULT), 4010);
  assert.equal(recoveryMs([call(2000, 200, 9000), call(9000, 200, 2000), call(12_000)], FAULT), 10_000);
});

test('a client that is served only by the repair never recovers', () => {
  assert.equal(recoveryMs([call(2000), call(20_000, 503), call(22_000)], FAULT), Number.POSITIVE_INFINITY);
  assert.equal(
    recoveryMs([call(2000, 200, 19_500), call(20_000, 200, 1500)], FAULT),
    Number.POSITIVE_INFINITY,
  );
});

test('calls that waited or were refused at the entry node were not sent to the lost node', () => {
  const lost = call(2000, 422, 9000);
  const late = call(3000, 200, 19_000);
  const waited = call(4000, 200, 9000);
  const refused = call(5000, 503);
  const calls = [lost, late, waited, refused];
  const executions = [ran(late, 'a'), ran(waited, 'b')];
  assert.deepEqual(sentTo('a', calls, executions), [lost, late]);
  assert.equal(lastSentMs([lost, late, call(30_000)], FAULT), 2000);
  assert.deepEqual(neverStarted(calls, executions), [lost, refused]);
});

test('goodput counts the successes among the calls of the period', () => {
  assert.equal(goodput([call(0), call(1000), call(2000, null), call(20_999), call(21_000)], FAULT), 0.1);
});

test('the cause of a failure is read from the errors of REST and of URLs', () => {
  const cause = (status: number, body: object): string =>
    causeOf({ ...call(1, status), body: JSON.stringify(body) });
  const lost = { code: 'UNPROCESSABLE', failure: 'crash', exception: { type: 'NodeLost' } };
  assert.equal(cause(422, lost), '422 UNPROCESSABLE crash NodeLost');
  assert.equal(
    cause(502, { code: 'FUNCTION_FAILED', message: 'it failed (init)' }),
    '502 FUNCTION_FAILED init',
  );
  assert.equal(causeOf({ ...call(1, null), body: 'no response' }), 'no response');
});
