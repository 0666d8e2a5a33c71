import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CONFIRM_MS } from '../../../../../node/base/lib/guarded-clock.ts';
import type { Clock } from '../../../../../node/base/lib/ports.ts';
import { BlockedRuns } from '../../../../../node/master/runs/blocked-runs.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { SteppedMachine } from '../../../../support/stepped-machine.ts';
import { assignment, finish, spec, stateAtLevel, stateWithTask } from '../../cluster/state/fixtures.ts';

/** The error of a run that misses its start deadline. */
function errorOf(level: number, hasFailed: boolean): string {
  const { stateStore, apply } = stateAtLevel(level);
  const options = { startByMs: 5000, retry: { times: 1, backoffMs: 60_000, timeouts: false, exits: null } };
  apply({ type: 'run-create', spec: spec('r', options), assignment: hasFailed ? assignment() : null });
  if (hasFailed)
    apply({ ...finish('r', 1, 1, { exitStatus: 75 }), state: 'failed', error: 'ValueError: no' });
  const blocked = new BlockedRuns({
    stateStore,
    clock: { nowMs: () => 5000 },
    propose: async (command) => succeed(apply(command)),
    blockReason: () => null,
    onReady: () => {},
  });
  blocked.block(stateStore.run('r') ?? assert.fail());
  blocked.checkDue();
  assert.equal(stateStore.run('r')?.state, 'timed_out');
  return stateStore.run('r')?.error ?? '';
}

test('the error of a retry that misses its start deadline describes the earlier attempt', () => {
  assert.match(errorOf(3, true), /^attempt 1 .*75.*ValueError: no.*attempt 2.*logs r --attempt 1/);
  assert.match(errorOf(1, true), /attempt 2.*attempt 1 .*75$/);
  assert.doesNotMatch(errorOf(3, false), /attempt/);
});

const MONTH = 30 * 86_400_000;

function setUp(clock: Clock) {
  const { stateStore, apply } = stateWithTask();
  const ready: string[] = [];
  const blocked = new BlockedRuns({
    stateStore,
    clock,
    propose: async (command) => succeed(apply(command)),
    blockReason: () => null,
    onReady: (run) => ready.push(run.spec.id),
  });
  return { apply, blocked, ready, run: () => stateStore.run('r') ?? assert.fail() };
}

test('a deadline that has passed only by an unconfirmed clock waits for the correction or the confirmation', () => {
  for (const isCorrected of [true, false]) {
    const machine = new SteppedMachine();
    const { apply, blocked, ready, run } = setUp(machine.rebootAhead(MONTH));
    apply({
      type: 'run-create',
      spec: spec('r', { startByMs: machine.trueMs() + MONTH / 2 }),
      assignment: null,
    });
    assert.equal(blocked.block(run()), true);
    blocked.checkDue();
    assert.equal(run().state, 'queued');
    if (isCorrected) machine.aheadMs = 0;
    machine.advance(CONFIRM_MS);
    blocked.checkDue();
    assert.deepEqual([run().state, ready], isCorrected ? ['queued', ['r']] : ['timed_out', []]);
  }
});

test('a retry waits for its back-off, but not for a time that a fast clock recorded', () => {
  const waits = [0, MONTH].map((aheadMs) => {
    const clock = new SteppedMachine();
    const { apply, blocked, run } = setUp(clock);
    const retry = { times: 1, backoffMs: 600_000, timeouts: false, exits: null };
    apply({ type: 'run-create', spec: spec('r', { retry }), assignment: assignment() });
    apply({ ...finish('r', 1, 1, { exitStatus: 75 }), state: 'failed', atMs: clock.nowMs() + aheadMs });
    assert.equal(run().state, 'queued');
    return blocked.block(run());
  });
  assert.deepEqual(waits, [true, false]);
});
