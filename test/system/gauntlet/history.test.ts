import assert from 'node:assert/strict';
import { test } from 'node:test';
import { History, type SeenRun } from './history.ts';

const DONE: SeenRun = { state: 'succeeded', attempts: 1, outcome: 'hello' };
const RUNNING: SeenRun = { state: 'running', attempts: 1, outcome: null };

/**
 * Builds the history of one run that was accepted at time 10. Each read has a start time, an end time and a result.
 */
function historyOf(...seen: readonly (readonly [from: number, to: number, run: SeenRun | null])[]): History {
  const history = new History();
  history.accepted.push({ key: 'k', runId: 'run1', via: 'node-1', endedAtMs: 10 });
  for (const [beganAtMs, endedAtMs, run] of seen)
    history.reads.push({ runId: 'run1', via: 'node-2', beganAtMs, endedAtMs, run });
  return history;
}
const broken = (history: History): string[] => history.violations().map(({ property }) => property);

test('a history in which reads of a run only advance, or overlap, has no violation', () => {
  const again: SeenRun = { state: 'assigned', attempts: 2, outcome: null };
  const waiting: SeenRun = { state: 'queued', attempts: 1, outcome: null };
  assert.deepEqual(
    broken(historyOf([11, 12, RUNNING], [13, 14, waiting], [15, 16, again], [17, 18, DONE])),
    [],
  );
  // A read that overlaps another may return an earlier state.
  assert.deepEqual(broken(historyOf([11, 20, DONE], [12, 21, RUNNING], [22, 23, DONE])), []);
  assert.deepEqual(broken(historyOf([9, 12, null], [13, 14, DONE])), []);
});

test('a read must reflect every write and read that completed before it began', () => {
  assert.deepEqual(broken(historyOf([11, 12, null], [13, 14, DONE])), ['reads go forward']);
  assert.deepEqual(broken(historyOf([11, 12, DONE], [13, 14, RUNNING], [15, 16, DONE])), [
    'reads go forward',
  ]);
  const [violation] = historyOf([11, 12, RUNNING], [20, 21, null], [22, 23, DONE]).violations();
  assert.equal(
    violation?.message,
    'reads go forward: run1: node-2 said running, attempt 1; asked 8 ms later, node-2 said that there is no such run',
  );
});

test('a run that disappears or never succeeds is a violation', () => {
  assert.deepEqual(broken(historyOf([11, 12, null])), ['reads go forward', 'accepted is kept']);
  assert.deepEqual(broken(historyOf()), ['accepted is kept']);
  assert.deepEqual(broken(historyOf([11, 12, RUNNING])), ['every run ends well']);
  const lost: SeenRun = { state: 'lost', attempts: 5, outcome: 'gave up' };
  assert.deepEqual(broken(historyOf([11, 12, lost])), ['every run ends well']);
});

test('two results for one run, or two runs for one key, are violations', () => {
  const other: SeenRun = { ...DONE, outcome: 'hello again' };
  assert.deepEqual(broken(historyOf([11, 12, DONE], [13, 14, other])), ['one result a run']);
  const twice = historyOf([11, 12, DONE]);
  twice.accepted.push({ key: 'k', runId: 'run2', via: 'node-1', endedAtMs: 10 });
  twice.reads.push({ runId: 'run2', via: 'node-2', beganAtMs: 11, endedAtMs: 12, run: DONE });
  assert.deepEqual(broken(twice), ['one run a key']);
});
