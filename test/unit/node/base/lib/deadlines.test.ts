import assert from 'node:assert/strict';
import { test } from 'node:test';
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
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

test('a cancelled task is freed by a minor collection, although its set is old', () => {
  setFlagsFromString('--expose-gc');
  const collect: NodeJS.GCFunction = runInNewContext('gc');
  const deadlines = new Deadlines(new FakeClock());
  const add = () => {
    const call = new Array(10_000).fill(0);
    return deadlines.after(1000, () => call.pop());
  };
  const open = Array.from({ length: 16 }, add);
  for (let round = 0; round < 2; round++) collect();
  const before = getHeapStatistics().used_heap_size;
  for (let count = 0; count < 200; count++) {
    open.shift()?.();
    open.push(add());
  }
  collect({ type: 'minor' });
  const keptMib = (getHeapStatistics().used_heap_size - before) / 2 ** 20;
  assert.ok(keptMib < 8, `${keptMib} MiB of 15 were kept`);
});
