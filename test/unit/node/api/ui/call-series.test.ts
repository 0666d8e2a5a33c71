import assert from 'node:assert/strict';
import { test } from 'node:test';
import { callRate, type Interval, slotsOf } from '../../../../../node/api/ui/call-series.ts';

const interval = (seconds: number, calls: number) =>
  ({ at: new Date(1000 * seconds).toISOString(), calls }) as Interval;

test('the call rate of a steady load is correct mid-interval, and zero a minute after the load stops', () => {
  const intervals = [...[30, 40, 50, 60, 70, 80, 90].map((at) => interval(at, 100)), interval(100, 30)];
  assert.equal(callRate(intervals, 103_000), 10);
  assert.equal(callRate(intervals, 163_000), 0);
});

test('a call chart also has slots for the intervals that had no calls', () => {
  const slots = slotsOf([interval(100, 5), interval(120, 7)], 303_000);
  assert.deepEqual(
    slots.slice(0, 3).map((slot) => slot.interval?.calls),
    [5, undefined, 7],
  );
  assert.equal(slots.at(-1)?.atMs, 300_000);
});
