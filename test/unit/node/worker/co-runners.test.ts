import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CoRunnerTracker } from '../../../../node/worker/co-runners.ts';
import { FakeClock } from '../../../support/fake-clock.ts';

test("the number of programs that share a cache with a program is averaged over that program's lifetime", () => {
  const clock = new FakeClock();
  const coRunners = new CoRunnerTracker(clock);
  const long = coRunners.enter(0);
  const elsewhere = coRunners.enter(1);
  clock.advance(100);
  const short = coRunners.enter(0);
  assert.equal(coRunners.enter(0)(), 2, 'a program of zero duration gets the current count');
  clock.advance(100);
  assert.equal(short(), 1);
  clock.advance(200);
  assert.deepEqual([long(), elsewhere()], [0.25, 0]);
});
