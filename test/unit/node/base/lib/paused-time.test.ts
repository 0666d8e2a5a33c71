import assert from 'node:assert/strict';
import { test } from 'node:test';
import { afterUnpaused, PausedTime } from '../../../../../node/base/lib/paused-time.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

test('a time limit excludes a wake, and a pause within it only once', (t) => {
  const clock = new FakeClock();
  const time = new PausedTime(clock);
  const expire = t.mock.fn();
  const reported: boolean[] = [];
  afterUnpaused(clock, time, 100, expire);
  time.recordWaking(true);
  time.watchPauses((counts) => reported.push(counts));
  assert.equal(time.isPaused, false, 'a waking process runs');
  clock.advance(30);
  time.record(true);
  clock.advance(30);
  time.recordWaking(false);
  clock.advance(30);
  time.record(false);
  assert.deepEqual(reported, [true, false]);
  clock.advance(99);
  assert.equal(expire.mock.callCount(), 0);
  clock.advance(1);
  assert.equal(expire.mock.callCount(), 1);
});
