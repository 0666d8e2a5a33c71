import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  HEAVY_SHARE,
  MAX_CPUS,
  PAUSES,
  TrafficPauses,
} from '../../../../../node/calls/gateway/child/traffic-pauses.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

function setUp(cpus = MAX_CPUS) {
  const clock = new FakeClock();
  const pausesMs: number[] = [];
  let sinceMs = 0;
  const turns = {
    pausableMs: 0,
    pause() {
      sinceMs = clock.monotonicMs();
    },
    resume: () => void pausesMs.push(clock.monotonicMs() - sinceMs),
  };
  const pauses = new TrafficPauses(cpus, { turns, clock });
  pauses.begin()();
  /** Other traffic takes `share` of a gap, and then a call with a target takes `callMs`. */
  const call = (gapMs: number, share: number, callMs: number) => {
    turns.pausableMs += share * gapMs;
    clock.advance(gapMs);
    const end = pauses.begin();
    clock.advance(callMs);
    end();
  };
  return { clock, turns, pauses, pausesMs, call };
}

test('heavy traffic pauses until the call ends, but for a limited time', () => {
  const { clock, call, pausesMs } = setUp();
  call(100, 0.9, 4);
  call(100, 0.9, 500);
  assert.deepEqual([pausesMs, clock.pending()], [[4, PAUSES.mostMs], []]);
});

test('light traffic is never paused, and none on a node with many CPUs', () => {
  for (const [cpus, share] of [
    [MAX_CPUS, 0.99 * HEAVY_SHARE],
    [MAX_CPUS + 1, 0.9],
  ] as const) {
    const { call, pausesMs } = setUp(cpus);
    call(100, share, 4);
    assert.deepEqual(pausesMs, []);
  }
});

test('however many calls have a target, pauses take only their share of the time', () => {
  const { call, pausesMs } = setUp();
  for (let count = 0; count < 200; count++) call(5, 1, 5);
  const totalMs = pausesMs.reduce((sum, ms) => sum + ms);
  assert.ok(Math.abs(totalMs - PAUSES.share * 2000) <= PAUSES.mostMs, String(totalMs));
});

test('a call that starts during a pause neither extends nor ends it', () => {
  const { clock, turns, pauses, pausesMs } = setUp();
  turns.pausableMs = 100;
  clock.advance(100);
  const end = pauses.begin();
  turns.pausableMs += 2;
  clock.advance(2);
  pauses.begin()();
  clock.advance(1);
  end();
  end();
  assert.deepEqual(pausesMs, [3]);
});
