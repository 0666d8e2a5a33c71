import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseCron } from '../../../../../node/base/lib/cron.ts';

/**
 * Returns the first `count` firing times after `after`, and checks that `until` also finds each time.
 */
function times(cron: string, after: string, count: number, timezone = 'Europe/Berlin'): readonly string[] {
  const read = parseCron({ cron, timezone });
  assert.ok(read.ok, JSON.stringify(read));
  const found: string[] = [];
  for (let at: number | null = Date.parse(after); found.length < count;) {
    at = read.value.after(at);
    assert.ok(at !== null);
    assert.equal(read.value.until(at), at);
    assert.equal(read.value.until(at + 59_999), at);
    found.push(new Date(at).toISOString().slice(5, 16));
  }
  return found;
}

test('a daily schedule still fires when daylight saving skips its time, and fires once when its time repeats', () => {
  assert.deepEqual(times('30 2 * * *', '2025-03-29T00:00Z', 3), [
    '03-29T01:30',
    '03-30T01:00',
    '03-31T00:30',
  ]);
  assert.deepEqual(times('30 2 * * *', '2025-10-25T00:00Z', 3), [
    '10-25T00:30',
    '10-26T00:30',
    '10-27T01:30',
  ]);
});

test('a schedule with a list of hours fires only once in the hour that repeats when daylight saving time ends', () => {
  assert.deepEqual(times('30 2,14 * * *', '2025-10-26T00:00Z', 2), ['10-26T00:30', '10-26T13:30']);
});

test('a half-hourly schedule keeps its interval across daylight saving changes', () => {
  const spring = ['03-30T00:30', '03-30T01:00', '03-30T01:30'];
  assert.deepEqual(times('*/30 * * * *', '2025-03-30T00:00Z', 3), spring);
  const autumn = ['10-26T00:30', '10-26T01:00', '10-26T01:30', '10-26T02:00'];
  assert.deepEqual(times('*/30 * * * *', '2025-10-26T00:00Z', 4), autumn);
});

test('cron supports day names, nicknames and the last day of the month, and UTC has no daylight saving', () => {
  assert.deepEqual(times('0 9 * * MON-FRI', '2025-03-28T12:00Z', 2, 'UTC'), ['03-31T09:00', '04-01T09:00']);
  assert.deepEqual(times('@monthly', '2025-03-28T12:00Z', 1, 'UTC'), ['04-01T00:00']);
  assert.deepEqual(times('0 0 L * *', '2025-02-01T00:00Z', 2, 'UTC'), ['02-28T00:00', '03-31T00:00']);
});

test('an invalid expression or time zone is rejected with advice on what to write', () => {
  const refusal = (cron: string, timezone = 'UTC') => {
    const read = parseCron({ cron, timezone });
    return read.ok ? null : read.error;
  };
  for (const cron of ['soon', '* * * *', '* * * * * *', '61 * * * *', '@reboot', '2025-10-27T00:00:00Z', ''])
    assert.match(refusal(cron) ?? '', /cron expression.*"\*\/5 \* \* \* \*"/, cron);
  assert.match(refusal('61 * * * *') ?? '', /\(Invalid value for minute: 61\)/);
  assert.match(refusal('* * * * *', 'Mars/Base') ?? '', /"Mars\/Base".*Europe\/Berlin/);
});

test('an expression for a date that does not exist never fires', () => {
  const read = parseCron({ cron: '0 0 30 2 *', timezone: 'UTC' });
  assert.ok(read.ok);
  assert.deepEqual([read.value.after(0), read.value.until(Date.parse('2025-01-01'))], [null, null]);
});
