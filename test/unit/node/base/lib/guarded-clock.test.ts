import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CONFIRM_MS, GuardedClock, STEP_MS } from '../../../../../node/base/lib/guarded-clock.ts';
import { SteppedMachine } from '../../../../support/stepped-machine.ts';

const MONTH = 30 * 86_400_000;

/** How far `nowMs` and `certainMs` are from the true time. */
const errors = (clock: GuardedClock, machine: SteppedMachine): number[] =>
  [clock.nowMs(), clock.certainMs()].map((ms) => ms - machine.trueMs());

/** Gives the clock other members, each of which is ahead of the true time by the given amount. */
function withMembers(
  clock: GuardedClock,
  machine: SteppedMachine,
  members: number,
  ...aheadMs: number[]
): void {
  clock.memberTimes = () => ({ members, timesMs: aheadMs.map((ms) => machine.trueMs() + ms) });
}

for (const stepMs of [MONTH, -MONTH, STEP_MS + 1]) {
  test(`a step of ${stepMs} ms is ignored each time that it is brief`, () => {
    const machine = new SteppedMachine();
    const clock = machine.guard();
    for (const lastsMs of [6000, CONFIRM_MS - 1, 6000]) {
      machine.aheadMs = stepMs;
      assert.deepEqual(clock.ignoredStep(), { byMs: stepMs, confirmedInMs: CONFIRM_MS });
      machine.advance(lastsMs);
      assert.deepEqual(errors(clock, machine), [0, 0]);
      assert.equal(clock.systemMs(), machine.nowMs());
      machine.aheadMs = 0;
      assert.deepEqual([errors(clock, machine), clock.ignoredStep()], [[0, 0], null]);
    }
  });

  test(`a step of ${stepMs} ms is accepted once it has lasted`, () => {
    const machine = new SteppedMachine();
    const clock = machine.guard();
    machine.aheadMs = stepMs;
    clock.nowMs();
    machine.advance(CONFIRM_MS);
    assert.deepEqual([errors(clock, machine), clock.ignoredStep()], [[stepMs, stepMs], null]);
    assert.deepEqual(errors(machine.guard(clock.anchor()), machine), [stepMs, stepMs]);
  });

  test(`a daemon that restarts during a step of ${stepMs} ms keeps the time`, () => {
    const machine = new SteppedMachine();
    const anchor = machine.guard().anchor();
    machine.advance(10 * CONFIRM_MS);
    machine.aheadMs = stepMs;
    const second = machine.guard(anchor);
    assert.deepEqual(errors(second, machine), [0, 0]);
    assert.deepEqual(errors(machine.guard(second.anchor()), machine), [0, 0]);
  });
}

test('a second step starts the wait again', () => {
  const machine = new SteppedMachine();
  const clock = machine.guard();
  for (const aheadMs of [MONTH, 2 * MONTH, -MONTH]) {
    machine.aheadMs = aheadMs;
    clock.nowMs();
    machine.advance(CONFIRM_MS - 1000);
    assert.deepEqual(errors(clock, machine), [0, 0]);
  }
});

test('small changes and a suspension are followed at once', () => {
  const machine = new SteppedMachine();
  const clock = machine.guard();
  for (const aheadMs of [STEP_MS, 2 * STEP_MS, STEP_MS, 0]) {
    machine.aheadMs = aheadMs;
    assert.deepEqual(errors(clock, machine), [aheadMs, aheadMs]);
  }
  machine.suspend(MONTH);
  assert.deepEqual([errors(clock, machine), clock.ignoredStep()], [[0, 0], null]);
});

test('a step is accepted at once only if it gives a majority of the members the same time', () => {
  const isAccepted = (members: number, ...others: number[]): boolean => {
    const machine = new SteppedMachine();
    const clock = machine.guard();
    withMembers(clock, machine, members, ...others);
    machine.aheadMs = MONTH;
    return clock.nowMs() === machine.nowMs();
  };
  assert.deepEqual(
    [isAccepted(2, MONTH), isAccepted(3, MONTH, 0), isAccepted(5, MONTH, MONTH)],
    [true, true, true],
  );
  assert.deepEqual([isAccepted(1), isAccepted(3, 0, 0), isAccepted(4, MONTH, 0, 0)], [false, false, false]);
});

test('a lasting step is not certain while a majority has an earlier time', () => {
  const machine = new SteppedMachine();
  const clock = machine.guard();
  withMembers(clock, machine, 3, 0, -MONTH);
  assert.deepEqual(errors(clock, machine), [0, 0], 'one slow member holds nothing back');
  machine.aheadMs = MONTH;
  clock.nowMs();
  machine.advance(CONFIRM_MS);
  assert.deepEqual(errors(clock, machine), [MONTH, STEP_MS]);
});

test('after a month without power, the time is right at once and certain once confirmed', () => {
  const machine = new SteppedMachine();
  const anchor = machine.guard().anchor();
  machine.reboot(MONTH);
  const alone = machine.guard(machine.guard(anchor).anchor());
  const member = machine.guard(anchor);
  withMembers(member, machine, 3, 0);
  machine.advance(1000);
  assert.deepEqual([errors(alone, machine), alone.ignoredStep()], [[0, -MONTH], null]);
  assert.deepEqual(errors(member, machine), [0, 0]);
  machine.advance(CONFIRM_MS);
  assert.deepEqual(errors(alone, machine), [0, 0]);
});

test('a wrong clock after a reboot is never certain, and its correction is followed at once', () => {
  for (const [aheadMs, errorMs] of [
    [MONTH, MONTH],
    [-MONTH, -3_600_000],
  ] as const) {
    const machine = new SteppedMachine();
    const anchor = machine.guard().anchor();
    machine.reboot(3_600_000);
    machine.aheadMs = aheadMs;
    const clock = machine.guard(anchor);
    machine.advance(6000);
    assert.deepEqual(errors(clock, machine), [errorMs, -3_600_000]);
    machine.aheadMs = 0;
    assert.deepEqual(errors(clock, machine), [0, -3_600_000]);
  }
});

test('reading a steady clock never reads the uptime', () => {
  const system = new SteppedMachine();
  let reads = 0;
  const clock = new GuardedClock(null, { system, bootId: 'b', uptimeMs: () => ++reads });
  for (let i = 0; i < 100; i++) {
    system.advance(300);
    assert.equal(clock.nowMs(), system.nowMs());
  }
  assert.equal(reads, 1);
});

test('an anchor from later in the uptime is from another boot, whatever its id', () => {
  const machine = new SteppedMachine();
  const anchor = machine.guard().anchor();
  const isLowerBound = (changes: object): boolean =>
    machine.guard({ ...anchor, ...changes }).anchor().isLowerBound;
  const later = (ms: number) => ({ uptimeMs: anchor.uptimeMs + ms });
  assert.deepEqual([later(1000), later(1001), { bootId: 'other' }].map(isLowerBound), [false, true, true]);
});

test('an anchor is taken after a look at the system clock', () => {
  const machine = new SteppedMachine();
  const clock = machine.guard();
  machine.aheadMs = STEP_MS / 2;
  assert.equal(clock.anchor().atMs, machine.nowMs());
});

test('while a step is ignored, only the noise of the system clock reaches the time', () => {
  const machine = new SteppedMachine();
  const clock = machine.guard();
  const errorAt = (aheadMs: number): number => {
    machine.aheadMs = aheadMs;
    machine.advance(2000);
    return clock.nowMs() - machine.trueMs();
  };
  assert.deepEqual([MONTH, MONTH + 50, MONTH + 500].map(errorAt), [0, 50, 0]);
});

test('a member whose time is exactly one step away still confirms a time', () => {
  const machine = new SteppedMachine();
  const clock = machine.guard();
  withMembers(clock, machine, 2, MONTH + STEP_MS);
  machine.aheadMs = MONTH;
  assert.equal(clock.nowMs(), machine.nowMs());
});
