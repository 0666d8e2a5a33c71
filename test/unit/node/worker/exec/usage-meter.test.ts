import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  FIRST_READ_MS,
  MAX_READS,
  READ_PERIOD_MS,
  UsageMeter,
} from '../../../../../node/worker/exec/usage-meter.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

function setUp() {
  const clock = new FakeClock();
  const usage = new UsageMeter({ clock });
  const watch = (tenant: string, cpuMs = 0, memoryBytes = 0) => {
    const process = { cpuMs, memoryBytes, isFrozen: false, isGone: false, reads: 0 };
    const sample = () => {
      process.reads++;
      return process.isGone ? null : process;
    };
    return Object.assign(process, usage.watch({ tenant, sample, isFrozen: () => process.isFrozen }));
  };
  const chargedAfter = (ms: number) => {
    clock.advance(ms);
    return Object.fromEntries(usage.takeCharges().map(({ tenant, cpuMs }) => [tenant, cpuMs]));
  };
  return { usage, watch, chargedAfter };
}

test('a short process is charged at its end, without being read and without counting as a call', () => {
  const { usage, watch, chargedAfter } = setUp();
  const process = watch('a');
  process.end(7);
  assert.deepEqual(usage.takeCharges(), [{ tenant: 'a', calls: 0, callMs: 0, cpuMs: 7 }]);
  process.wake();
  assert.deepEqual(chargedAfter(READ_PERIOD_MS), {});
  assert.equal(process.reads, 0);
});

test('a long process is charged as it runs, in whole milliseconds that add up to its total', () => {
  const { watch, chargedAfter } = setUp();
  const process = watch('a', 10.6);
  assert.deepEqual(chargedAfter(FIRST_READ_MS - 1), {});
  assert.deepEqual(chargedAfter(1), { a: 10 });
  process.cpuMs = 21.2;
  assert.deepEqual(chargedAfter(READ_PERIOD_MS - 1), {});
  assert.deepEqual(chargedAfter(1), { a: 11 });
  assert.deepEqual(chargedAfter(READ_PERIOD_MS), {});
  process.end(25);
  assert.deepEqual(chargedAfter(0), { a: 4 });
});

test("a tenant's processes add up, and an unknown total takes nothing back", () => {
  const { usage, watch, chargedAfter } = setUp();
  watch('a', 1, 100);
  watch('a', 2, 200);
  const other = watch('b', 4, 400);
  assert.deepEqual(chargedAfter(FIRST_READ_MS), { a: 3, b: 4 });
  other.end(0);
  assert.deepEqual(chargedAfter(0), {});
  assert.deepEqual(usage.memory(), [{ tenant: 'a', bytes: 300 }]);
});

test('a frozen process is read once, keeps its memory, and is read again when it has woken', () => {
  const { usage, watch, chargedAfter } = setUp();
  const process = watch('a', 5, 100);
  process.isFrozen = true;
  assert.deepEqual(chargedAfter(FIRST_READ_MS), { a: 5 });
  chargedAfter(READ_PERIOD_MS);
  assert.equal(process.reads, 1);
  assert.deepEqual(usage.memory(), [{ tenant: 'a', bytes: 100 }]);
  process.cpuMs = 8;
  process.wake();
  assert.deepEqual(chargedAfter(0), { a: 3 });
});

test('a process that has vanished is not read again', () => {
  const { watch, chargedAfter } = setUp();
  const process = watch('a');
  process.isGone = true;
  chargedAfter(FIRST_READ_MS);
  chargedAfter(READ_PERIOD_MS);
  assert.equal(process.reads, 1);
});

test('one call reads only a few processes, and the next begins with those that it left out', () => {
  const { watch, chargedAfter } = setUp();
  for (let count = 0; count < MAX_READS; count++) watch('early', 1);
  watch('late', 1);
  assert.deepEqual(chargedAfter(FIRST_READ_MS), { early: MAX_READS });
  assert.deepEqual(chargedAfter(READ_PERIOD_MS), { late: 1 });
});

test("a deleted tenant's processes count for its parent, or for nobody", () => {
  const { usage, watch, chargedAfter } = setUp();
  const old = watch('a.b', 10, 100);
  watch('a.b').end(5);
  usage.disown('a.b');
  watch('a.b', 1, 2);
  assert.deepEqual(chargedAfter(FIRST_READ_MS), { a: 15, 'a.b': 1 });
  assert.deepEqual(usage.memory(), [
    { tenant: 'a', bytes: 100 },
    { tenant: 'a.b', bytes: 2 },
  ]);
  usage.disown('a');
  assert.deepEqual(usage.memory(), [{ tenant: 'a.b', bytes: 2 }]);
  old.end(50);
  assert.deepEqual(chargedAfter(0), {});
});
