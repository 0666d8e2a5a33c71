import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  causeOf,
  lastEndedRuns,
  ofNodes,
  ofSchedule,
  ofTenants,
} from '../../../../../node/api/service/problems.ts';
import { EventLoopMonitor } from '../../../../../node/api/service/status/event-loop-monitor.ts';
import { ProblemTracker } from '../../../../../node/master/triggers/problems/tracker.ts';
import type { ScheduleView } from '../../../../../node/master/triggers/schedule-service.ts';
import { MAX_CAUSE_LENGTH } from '../../../../../protocols/schema/problem.ts';
import type { RunState } from '../../../../../protocols/schema/run.ts';
import { occurrenceKey } from '../../../../../protocols/schema/schedule.ts';
import { scheduleOf } from '../../../../support/builders/entities.ts';
import { runOf } from '../../../../support/builders/scheduling.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

test("a warning's cause stays the same while its figures change", () => {
  assert.equal(causeOf('1.2 GiB free, expires in 9 days'), causeOf('980 MiB free, expires in 1 day'));
  assert.equal(causeOf('the volume is 91 % full'), causeOf('the volume is 100% full'));
  assert.notEqual(causeOf('the certificate expires in 1 day'), causeOf('the certificate has expired'));
});

test("a node has the warnings with its name, except the master's that have another subject", () => {
  const reasons = [
    'a (::1) is unresponsive: start it',
    'ab (10.0.0.2): the certificate expires in 9 days',
    'ab (10.0.0.2): the backup is 25 h old',
    'one more voter failure would break the quorum',
  ];
  assert.deepEqual(
    ofNodes(['a', 'ab'], reasons, ['the backup is 26 h old']).map(
      ({ subject, message }) => `${subject.name}: ${message}`,
    ),
    ['a: is unresponsive: start it', 'ab: the certificate expires in 9 days'],
  );
});

test('a warning belongs to the innermost tenant that has it', () => {
  const warningOf = (within = '') => ('acme.web'.startsWith(within) ? 'stalled' : null);
  const problems = ofTenants('trigger', ['acme', 'acme.web', 'beta'], warningOf);
  assert.deepEqual(
    problems.map(({ subject }) => subject.tenant),
    ['acme.web'],
  );
});

test('a schedule has a problem if its command has failed, or a time was lost', () => {
  const verdictOf = (changes: Partial<ScheduleView>, state: RunState | null = 'succeeded') => {
    const { problems, undecided } = ofSchedule(
      {
        schedule: scheduleOf('nightly', { argv: ['tidy'] }),
        paused: false,
        settledAtMs: 5,
        lastRun: { runId: 'r', dueAtMs: 5 },
        lastRunState: 'running',
        lastSkipped: null,
        nextAtMs: 9,
        trouble: null,
        ...changes,
      },
      state === null ? undefined : runOf({ state }),
    );
    return problems.length > 0 ? 'problem' : undecided.length > 0 ? 'unknown' : 'fine';
  };
  assert.equal(verdictOf({}), 'fine');
  assert.equal(verdictOf({}, 'timed_out'), 'problem');
  assert.equal(verdictOf({}, null), 'unknown');
  assert.equal(verdictOf({ paused: true }, 'failed'), 'fine');
  assert.equal(verdictOf({ schedule: scheduleOf('call') }, 'failed'), 'fine');
  assert.equal(verdictOf({ lastSkipped: { dueAtMs: 6, reason: 'there is no function' } }), 'problem');
  assert.equal(verdictOf({ lastSkipped: { dueAtMs: 4, reason: 'there is no function' } }), 'fine');
  assert.equal(verdictOf({ lastSkipped: { dueAtMs: 6, reason: 'run r had not finished yet' } }), 'fine');
});

test("a tenant's problem has its own warning, and not that of the whole cluster", () => {
  const problems = ofTenants('trigger', ['acme', 'beta'], (within = 'acme and beta') => `${within} stalled`);
  assert.deepEqual(
    problems.map(({ message }) => message),
    ['acme stalled', 'beta stalled'],
  );
});

test("a schedule's problem belongs to its tenant, and to the function of its alias", () => {
  const { problems } = ofSchedule(
    {
      schedule: scheduleOf('nightly', { tenant: 'acme', functionName: 'shop@live', argv: ['tidy'] }),
      paused: false,
      settledAtMs: 5,
      lastRun: { runId: 'r', dueAtMs: 5 },
      lastRunState: 'failed',
      lastSkipped: null,
      nextAtMs: 9,
      trouble: null,
    },
    runOf({ state: 'failed' }),
  );
  assert.partialDeepStrictEqual(problems, [{ subject: { tenant: 'acme' }, functionName: 'shop' }]);
});

test('the cause of a long warning fits into the log', () => {
  assert.equal(causeOf('long '.repeat(100)).length, MAX_CAUSE_LENGTH);
});

test("a schedule's verdict comes from its last run that succeeded or failed", () => {
  const run = (idempotencyKey: string, state: RunState) =>
    runOf({ state, spec: { ...runOf().spec, idempotencyKey } });
  const last = lastEndedRuns([
    run(occurrenceKey('a', 2), 'succeeded'),
    run(occurrenceKey('a', 1), 'timed_out'),
    run(occurrenceKey('a', 3), 'cancelled'),
    run('x b 1', 'failed'),
  ]);
  assert.deepEqual(
    [...last].map(([id, { state }]) => `${id} ${state}`),
    ['a timed_out'],
  );
});

test('one stall of an event loop is no problem, but stalls that go on are', async () => {
  for (const [stalls, isReported] of [
    [1, false],
    [4, true],
  ] as const) {
    const clock = new FakeClock();
    let second = 0;
    const readLag = () => (++second % 10 === 0 && second <= 10 * stalls ? 400 : 0);
    const monitor = new EventLoopMonitor(
      { electionTimeoutMs: 600 },
      { readLag, transferLeadership: () => false, clock, logger: silentLogger },
    );
    const tracker = new ProblemTracker();
    const confirmed = [];
    monitor.start();
    for (let search = 0; search < 15; search++) {
      await clock.pass(10_000);
      const reasons = monitor.healthWarning === null ? [] : [`a (::1): ${monitor.healthWarning}`];
      tracker.observe({ problems: ofNodes(['a'], reasons, []), undecided: [] }, clock.monotonicMs());
      confirmed.push(...tracker.confirmed);
    }
    assert.equal(confirmed.length > 0, isReported, `${stalls} stalls`);
  }
});
