import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ANSWER_WAIT_MS, REPORT_GAP_MS, SiteHealth } from '../../../../../node/calls/host/site-health.ts';
import type { SiteCondition } from '../../../../../protocols/schema/budget.ts';
import { prng } from '../../../../model/simulation/prng.ts';
import { A_FAULT } from '../../../../support/builders/calls.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';

function setUp() {
  const clock = new FakeClock();
  const reports: SiteCondition[] = [];
  const answers: ((isEjected: boolean) => void)[] = [];
  const report = (condition: SiteCondition) =>
    new Promise<boolean>((resolve) => {
      reports.push(condition);
      answers.push(resolve);
    });
  const health = new SiteHealth({ report, clock });
  /** Fails calls until the site reports it, and returns their number. */
  const failuresUntilReport = (gapMs: number) => {
    let failures = 0;
    for (const before = reports.length; reports.length === before; failures++) {
      clock.advance(gapMs);
      health.record(1, 1, 1);
    }
    return failures;
  };
  return { clock, health, reports, answers, failuresUntilReport };
}

test('a site reports five failures in a row if they last a second, and then every five seconds', () => {
  const slow = setUp();
  assert.deepEqual([slow.failuresUntilReport(500), slow.failuresUntilReport(500)], [5, 10]);
  assert.deepEqual(slow.reports[0], { state: 'calls-failed', reason: '5 calls in a row failed' });
  assert.equal(setUp().failuresUntilReport(10), 101);
});

test('a success ends a streak, and failures must outlast a usual call', () => {
  const { clock, health, failuresUntilReport } = setUp();
  health.record(1000, 0, 1);
  health.record(4, 4, 1);
  clock.advance(10_000);
  health.record(0, 0, 0);
  health.record(2, 1, 4000);
  assert.equal(failuresUntilReport(500), 9);
});

test('a function with many bad events needs a longer streak, and is not reported by chance', () => {
  const { clock, health, reports, failuresUntilReport } = setUp();
  const random = prng(1);
  health.record(20, 10, 1);
  for (let call = 0; call < 5000; call++) {
    clock.advance(500);
    health.record(1, Number(random.next() < 0.5), 1);
  }
  health.record(1, 0, 1);
  assert.deepEqual(reports, []);
  const failures = failuresUntilReport(500);
  assert.ok(failures > 15 && failures < 25, `${failures}`);
  for (let call = 0; call < 500; call++) health.record(1, 0, 1);
  clock.advance(REPORT_GAP_MS['calls-failed']);
  assert.equal(failuresUntilReport(500), 5);
});

test("load failures share the master's answer for a second, and a master that does not answer ejects nothing", async () => {
  const { clock, health, reports, answers } = setUp();
  const asked = [health.isEjectedFor(A_FAULT), health.isEjectedFor(A_FAULT)];
  answers[0]?.(true);
  await settled();
  clock.advance(REPORT_GAP_MS['load-failed'] - 1);
  assert.deepEqual(await Promise.all([...asked, health.isEjectedFor(A_FAULT)]), [true, true, true]);
  clock.advance(1);
  const unanswered = health.isEjectedFor(A_FAULT);
  clock.advance(ANSWER_WAIT_MS);
  assert.deepEqual([await unanswered, reports.length], [false, 2]);
});

test('loads are reported once a second, and at once after a failure, whose reason is one short line', () => {
  const { clock, health, reports } = setUp();
  health.noteLoaded();
  health.noteLoaded();
  clock.advance(REPORT_GAP_MS.loaded);
  health.noteLoaded();
  const error = { type: 'E', message: `a\n\u001b[2Jb${'x'.repeat(999)}`, stack: '' };
  void health.isEjectedFor({ failure: 'init', error });
  health.noteLoaded();
  void health.isEjectedFor(A_FAULT);
  assert.deepEqual(
    reports.map(({ state }) => state),
    ['loaded', 'loaded', 'load-failed', 'loaded', 'load-failed'],
  );
  assert.match(reports[2]?.reason ?? '', /^E: a \[2Jbx{190}$/);
});
