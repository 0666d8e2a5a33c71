import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type AcceptedEvent, lossesOf, PROMPT_MS, recoveryMs, workersOf } from './analysis.ts';

const item = (id: string, sentAtMs = 0) => ({ id, sentAtMs });
const seen = (id: string, atMs = 0) => ({ id, node: 'n', atMs });

test('a job must finish, and an event must execute and succeed, or be listed as failed', () => {
  const event = (id: string, end: AcceptedEvent['end']) => ({ ...item(id), runId: id, end });
  const events = [event('c', 'succeeded'), event('d', 'succeeded'), event('e', 'failed'), event('f', null)];
  const losses = lossesOf([item('a'), item('b')], events, [seen('a'), seen('c'), seen('f')]);
  assert.equal(losses.map(([id]) => id).join(''), 'bdf');
});

test('recovery ends with the first execution of the last delayed item', () => {
  const executions = [seen('a', 9000), seen('b', 9000 + PROMPT_MS), seen('a', 50_000)];
  assert.equal(recoveryMs([item('a'), item('b', 9000)], executions, 1000), 8000);
  assert.equal(recoveryMs([item('b', 9000)], executions, 1000), 0);
  assert.equal(recoveryMs([item('c')], executions, 1000), Number.POSITIVE_INFINITY);
});

test('heartbeats show the lifetime of each worker process', () => {
  assert.deepEqual(
    workersOf([seen('worker 1 p', 1), seen('job-1'), seen('worker 1 q', 2), seen('worker 1 p', 3)]),
    [
      { node: 'n', version: '1', fromMs: 1, untilMs: 3 },
      { node: 'n', version: '1', fromMs: 2, untilMs: 2 },
    ],
  );
});
