import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  type CpuDemandSample,
  READS_PER_ROUND,
  ROUND_MS,
  WaitMeter,
} from '../../../../node/worker/wait-meter.ts';
import { FakeClock } from '../../../support/fake-clock.ts';

class FakeAttempt {
  sample: CpuDemandSample | null = { wantedMs: 0, isRunnable: false };
  reads = 0;

  sampleCpuDemand(): CpuDemandSample | null {
    this.reads += 1;
    return this.sample;
  }
}

function setUp() {
  const clock = new FakeClock();
  const changes = { count: 0 };
  const meter = new WaitMeter({ clock, onChange: () => void changes.count++ });
  const watch = (): FakeAttempt => {
    const attempt = new FakeAttempt();
    meter.watch(attempt);
    return attempt;
  };
  return { clock, changes, meter, watch };
}

test('an attempt waits while it wants almost no CPU, and each change is announced once', () => {
  const { clock, changes, meter, watch } = setUp();
  const attempt = watch();
  const waitsAt = (wantedMs: number, isRunnable = false): boolean => {
    attempt.sample = { wantedMs, isRunnable };
    clock.advance(ROUND_MS);
    return meter.isWaiting(attempt);
  };
  assert.equal(meter.isWaiting(attempt), false, 'before a reading');
  assert.equal(waitsAt(300), false, 'while it starts');
  assert.equal(waitsAt(340), true, 'at 4 %');
  assert.equal(waitsAt(340), true, 'asleep');
  assert.equal(changes.count, 1);
  assert.equal(waitsAt(400), false, 'at 6 %');
  assert.equal(waitsAt(400, true), false, 'in the run queue');
  assert.equal(waitsAt(100), false, 'after a busy child has ended');
  assert.equal(changes.count, 2);
});

test('an attempt that cannot be measured does not wait', () => {
  const { clock, meter, watch } = setUp();
  const attempt = watch();
  clock.advance(ROUND_MS);
  attempt.sample = null;
  clock.advance(ROUND_MS);
  assert.equal(meter.isWaiting(attempt), false);
});

test('an attempt is not read just after its start, nor after its end', () => {
  const { clock, meter, watch } = setUp();
  const first = watch();
  clock.advance(ROUND_MS - 10);
  const second = watch();
  meter.forget(first);
  clock.advance(10);
  assert.deepEqual({ first: first.reads, second: second.reads }, { first: 0, second: 0 });
  clock.advance(ROUND_MS);
  assert.equal(second.reads, 1);
  meter.forget(second);
  const third = watch();
  clock.advance(ROUND_MS);
  assert.equal(third.reads, 1);
});

test('many waiting attempts are read in turn, and do not delay the reading of a new one', () => {
  const { clock, meter, watch } = setUp();
  const many = Array.from({ length: 3 * READS_PER_ROUND }, watch);
  clock.advance(3 * ROUND_MS);
  for (const attempt of many) attempt.reads = 0;
  const newest = watch();
  clock.advance(ROUND_MS);
  assert.equal(meter.isWaiting(newest), true);
  assert.equal(many.filter(({ reads }) => reads > 0).length, READS_PER_ROUND);
  clock.advance(2 * ROUND_MS);
  assert.ok(many.every(({ reads }) => reads === 1));
});
