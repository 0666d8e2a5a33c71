import assert from 'node:assert/strict';
import { test } from 'node:test';
import { OutcomeLog } from '../../../../../node/calls/routing/outcome-log.ts';
import { SCAN } from '../../../../../node/calls/routing/scans.ts';
import type { Refusal } from '../../../../../node/calls/routing/types.ts';
import { KEPT_SAMPLES } from '../../../../../protocols/schema/call-outcomes.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { runOf } from '../../../../support/builders/scheduling.ts';

const task = handlerTask('f');

function setUp() {
  const time = { ms: 0 };
  const stateStore = { task: (id: string) => (id === task.id ? task : undefined) };
  const open = () => new OutcomeLog({ stateStore, clock: { nowMs: () => time.ms } });
  const log = open();
  const error = { type: 'TypeError', message: 'no row' };
  return {
    time,
    log,
    open,
    call: (type: 'value' | 'error') =>
      log.recordCall({
        task,
        answer: succeed({ type, durationMs: 1, ...(type === 'error' && { error }) }),
        latencyMs: 1,
      }),
    respond: (status: number, more: Partial<Refusal>) =>
      log.recordResponse(task, { tenant: 'default', reference: 'f', cause: 'returned', ...more }, status, 1),
    read: (from = log) => from.answer({ taskIds: [task.id], recovered: [] }).versions[0],
    suspects: () => log.answer({ taskIds: [], recovered: [] }).suspects,
  };
}

test('a 5xx response turns its call into a failure, also in the next interval', () => {
  const { time, call, respond, read } = setUp();
  call('value');
  time.ms = 10_000;
  respond(500, { outcome: 'value' });
  assert.deepEqual(read()?.samples, [{ atMs: 0, calls: 1, failures: 1, doubtful: 0, streak: 0 }]);
  assert.equal(read()?.cause, 'HTTP 500, returned');
});

test('404 and 501 are neither successes nor failures, and a refused token is no call', () => {
  const { call, respond, read, suspects } = setUp();
  for (const status of [404, 501]) {
    call('value');
    respond(status, { outcome: 'value', isDoubtful: true });
  }
  respond(401, {});
  assert.deepEqual(read()?.samples, [{ atMs: 0, calls: 0, failures: 0, doubtful: 0, streak: 0 }]);
  assert.deepEqual(suspects(), []);
});

function setUpScan() {
  const parts = setUp();
  const request = (status: number, isDoubtful = true) => {
    parts.call('value');
    parts.respond(status, { outcome: 'value', isDoubtful });
  };
  return {
    ...parts,
    request,
    /** Returns whether the 500 after so many 404s counts as a failure. */
    counts(notFound: number, isDoubtful = true) {
      for (let at = 0; at < notFound; at++) request(404);
      const failures = () => parts.read()?.samples.reduce((sum, each) => sum + each.failures, 0) ?? 0;
      const before = failures();
      request(500, isDoubtful);
      return failures() > before;
    },
  };
}

test("a scan excuses strangers' failures at its beginning, and again after a pause", () => {
  const { counts, time } = setUpScan();
  for (; time.ms < SCAN.excusesMs; time.ms += 10_000) assert.equal(counts(20), false);
  assert.equal(counts(20), true);
  time.ms += SCAN.gapMs + 1;
  assert.equal(counts(20), false);
});

test('a scan excuses no request for "/", none after its end, and not more than a fifth', () => {
  assert.equal(setUpScan().counts(100, false), true);
  assert.equal(setUpScan().counts(SCAN.requests - 1), true);
  const { counts, time } = setUpScan();
  assert.deepEqual(
    [counts(12), counts(0), counts(0), counts(0), counts(40)],
    [false, false, false, true, false],
  );
  time.ms += 10_001;
  assert.equal(counts(0), true);
});

test("a stranger's error is counted once, and keeps its exception", () => {
  const { call, respond, read } = setUp();
  call('error');
  respond(502, { outcome: 'error', isDoubtful: true });
  assert.partialDeepStrictEqual(read(), {
    cause: 'TypeError: no row',
    samples: [{ failures: 1, doubtful: 1 }],
  });
});

test('calls that did not start are doubtful failures', () => {
  const { log, respond, read } = setUp();
  log.recordCall({ task, answer: fail({ code: 'QUEUE_FULL', message: 'full' }), latencyMs: 0 });
  respond(503, {});
  assert.partialDeepStrictEqual(read()?.samples, [{ calls: 2, failures: 2, doubtful: 2 }]);
});

test('failures outlast a restart until the master has seen a recovery', () => {
  const { time, log, open, call, read, suspects } = setUp();
  for (; time.ms < 10_000 * KEPT_SAMPLES; time.ms += 10_000) call('error');
  const restarted = open();
  restarted.load(JSON.parse(log.save()));
  assert.deepEqual(read(restarted), read());
  log.answer({ taskIds: [], recovered: [{ taskId: task.id, atMs: time.ms }] });
  assert.deepEqual(suspects(), []);
  assert.equal(log.save(), '[]');
});

test('the samples are bounded, and stay in order when the clock is set back', () => {
  const { time, call, read } = setUp();
  for (time.ms = 0; time.ms <= 10_000 * KEPT_SAMPLES; time.ms += 10_000) call('value');
  assert.equal(read()?.samples.length, KEPT_SAMPLES);
  time.ms = 20_000;
  call('value');
  assert.deepEqual(
    read()?.samples.map(({ atMs }) => atMs),
    [10_000, 20_000],
  );
});

test('only a successful run of the version itself answers for a failed check', () => {
  const { log } = setUp();
  log.recordCheck(task.id, 'its handler failed to load');
  for (const [taskId, purpose, state, isUnanswered] of [
    ['earlier', 'run', 'succeeded', true],
    [task.id, 'exec', 'succeeded', true],
    [task.id, 'run', 'failed', true],
    [task.id, 'run', 'succeeded', false],
  ] as const) {
    log.recordRun(runOf({ state, spec: { ...runOf().spec, taskId, purpose } }));
    assert.equal(log.unanswered(task.id) !== undefined, isUnanswered, `${taskId} ${purpose} ${state}`);
  }
});

test('a later run that succeeds outweighs two failed calls, but not three', () => {
  for (const [failures, finishedAtMs, streak] of [
    [2, 20_000, 1],
    [2, 9_999, 0],
    [3, 20_000, 0],
  ] as const) {
    const { time, log, call, read } = setUp();
    time.ms = 10_000;
    for (let count = 0; count < failures; count++) call('error');
    const run = runOf({ state: 'succeeded', finishedAtMs, spec: { ...runOf().spec, taskId: task.id } });
    for (const each of [run, run]) log.recordRun(each);
    assert.equal(read()?.samples.at(-1)?.streak, streak, `${failures} failures, run at ${finishedAtMs}`);
  }
});

test('a handler that has only been loaded has no success', () => {
  const { log, read } = setUp();
  log.recordCheck(task.id, null);
  assert.partialDeepStrictEqual(read()?.samples, [{ calls: 0, streak: 0 }]);
});

for (const outcome of ['value', 'error'] as const)
  test(`an abandoned call is one doubtful failure, whatever its late result: ${outcome}`, () => {
    const { call, respond, read, time } = setUp();
    respond(499, { outcome: 'abandoned' });
    assert.equal(read()?.cause, 'returned');
    time.ms = 60_000;
    call(outcome);
    respond(499, { outcome, isVoid: true });
    assert.deepEqual(read()?.samples, [
      { atMs: 0, calls: 1, failures: 1, doubtful: 1, streak: 0 },
      { atMs: 60_000, calls: 0, failures: 0, doubtful: 0, streak: 0 },
    ]);
  });
