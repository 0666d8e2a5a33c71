import assert from 'node:assert/strict';
import { test } from 'node:test';
import { translateSchedule } from '../../../../cli/projects/aws/aws-schedule.ts';
import { parseCron } from '../../../../node/base/lib/cron.ts';
import { scheduledEvent } from '../../../../node/base/lib/scheduled-event.ts';

/** Returns the expression's first `count` firing times after Thursday, 1 January 2026, as MM-DD HH:MM. */
function times(expression: string, count: number): string[] {
  const timetable = parseCron({ cron: translateSchedule(expression), timezone: 'UTC' });
  assert.ok(timetable.ok);
  let atMs = Date.UTC(2026, 0, 1);
  return Array.from({ length: count }, () => {
    atMs = timetable.value.after(atMs) ?? 0;
    assert.equal(timetable.value.until(atMs + 1000), atMs);
    return new Date(atMs).toISOString().slice(5, 16).replace('T', ' ');
  });
}

test('a translated AWS schedule expression fires at the times that EventBridge defines', () => {
  for (const [expression, ...expected] of [
    ['cron(0 12 * * ? *)', '01-01 12:00', '01-02 12:00'],
    ['cron(0 9 ? * 1 *)', '01-04 09:00', '01-11 09:00'],
    ['cron(0 9 ? * 2-6 *)', '01-01 09:00', '01-02 09:00', '01-05 09:00'],
    ['cron(0 9 ? * fri-mon *)', '01-02 09:00', '01-03 09:00', '01-04 09:00', '01-05 09:00', '01-09 09:00'],
    ['cron(0 9 ? * */3 *)', '01-03 09:00', '01-04 09:00', '01-07 09:00'],
    ['cron(0 9 ? * L *)', '01-03 09:00', '01-10 09:00'],
    ['cron(15 10 ? * 6L *)', '01-30 10:15', '02-27 10:15'],
    ['cron(0 8 ? * 3#2 *)', '01-13 08:00', '02-10 08:00'],
    ['cron(0 8 L * ? *)', '01-31 08:00', '02-28 08:00'],
    ['cron(0 8 LW * ? *)', '01-30 08:00', '02-27 08:00'],
    ['cron(0 8 3W * ? *)', '01-02 08:00', '02-03 08:00'],
    ['cron(0 8 */15 * ? *)', '01-01 08:00', '01-16 08:00', '01-31 08:00', '02-01 08:00'],
    ['cron(5/25 0 * * ? *)', '01-01 00:05', '01-01 00:30', '01-01 00:55', '01-02 00:05'],
    ['cron(0 22-2/2 * * ? *)', '01-01 02:00', '01-01 22:00', '01-02 00:00'],
    ['cron(0 0 1 MAR,12 ? *)', '03-01 00:00', '12-01 00:00'],
    ['rate(1 minute)', '01-01 00:01', '01-01 00:02'],
    ['rate(7 days)', '01-08 00:00', '01-15 00:00'],
    ['rate(16 hours)', '01-01 16:00', '01-02 08:00', '01-03 00:00'],
  ] as const)
    assert.deepEqual(times(expression, expected.length), expected, expression);
});

test('an AWS schedule expression without an exact cron equivalent is refused', () => {
  for (const expression of [
    'cron(0 12 * * ? 2030)',
    'cron(0 12 * * *)',
    'cron(0 12 * * MON *)',
    'cron(0 12 ? * 0 *)',
    'cron(0 12 L-2 * ? *)',
    'cron(60 12 * * ? *)',
    'rate(0 minutes)',
    'rate(30 seconds)',
    'at(2030-01-01T00:00:00)',
  ])
    assert.throws(() => translateSchedule(expression), { name: 'ProjectError' }, expression);
});

test('a scheduled event contains its due time, and has the same id on every master', () => {
  const eventAt = (ms: number) => JSON.parse(scheduledEvent({ id: 's1', name: 'nightly' }, ms));
  assert.equal(eventAt(60_000).time, '1970-01-01T00:01:00Z');
  assert.equal(eventAt(60_000).id, eventAt(60_000).id);
  assert.notEqual(eventAt(60_000).id, eventAt(120_000).id);
});

test('a refused expression names its mistake', () => {
  for (const [expression, message] of [
    ['@daily', /write rate\(\.\.\.\) or cron/],
    ['cron(0 12 * * ? * *)', /needs six fields/],
    ['cron(0/0 12 * * ? *)', /0\/0 is not a valid minute/],
    ['cron(MON 12 * * ? *)', /MON is not supported as the minute/],
    ['cron(0 12 0 * ? *)', /day of the month, which is 1 to 31/],
    ['cron(0 12 ? * 8 *)', /day of the week, which is 1 to 7/],
  ] as const)
    assert.throws(() => translateSchedule(expression), { name: 'ProjectError', message });
});

test('a range that wraps around stops at its end, and a nearest weekday keeps both digits', () => {
  assert.equal(translateSchedule(' cron(0 22-3/2 30-2 * ? *) '), '0 22,0,2 30,31,1,2 * *');
  assert.equal(translateSchedule('cron(0 0 15W * ? *)'), '0 0 15W * *');
});
