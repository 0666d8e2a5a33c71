import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Deadlines } from '../../../../../node/base/lib/deadlines.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

function setUp() {
  const clock = new FakeClock();
  const timers = { set: 0, cleared: 0 };
  const deadlines = new Deadlines({
    monotonicMs: () => clock.monotonicMs(),
    after(delayMs, task) {
      const cancel = clock.after(delayMs, task);
      timers.set += 1;
      return () => {
        timers.cleared += 1;
        cancel();
      };
    },
  });
  const startMs = clock.monotonicMs();
  const fired: number[] = [];
  const after = (delayMs: number) =>
    deadlines.after(delayMs, () => fired.push(clock.monotonicMs() - startMs));
  return { clock, timers, deadlines, fired, after };
}

test('each task runs at its own time, in any order of setting, unless it is cancelled', () => {
  const { clock, fired, after } = setUp();
  after(300);
  after(100);
  after(50)();
  after(200);
  clock.advance(1000);
  assert.deepEqual(fired, [100, 200, 300]);
});

test('time limits that are cancelled share one timer, which stops only when none is left', () => {
  const { clock, timers, deadlines, fired, after } = setUp();
  for (let call = 0; call < 50; call++) {
    after(100)();
    clock.advance(1);
  }
  after(100);
  deadlines.rest();
  assert.deepEqual(timers, { set: 1, cleared: 0 });
  clock.advance(100);
  assert.deepEqual(fired, [150]);
  after(100)();
  deadlines.rest();
  assert.deepEqual(timers, { set: 3, cleared: 1 });
});
