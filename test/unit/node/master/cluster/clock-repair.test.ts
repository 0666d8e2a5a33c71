import assert from 'node:assert/strict';
import { test } from 'node:test';
import { dayOf } from '../../../../../node/cluster/state/tenants.ts';
import { ClockRepair } from '../../../../../node/master/cluster/clock-repair.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { scheduleOf } from '../../../../support/builders/entities.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { SteppedMachine } from '../../../../support/stepped-machine.ts';
import { assignment, spec, stateAtLevel } from '../../cluster/state/fixtures.ts';

const MONTH = 30 * 86_400_000;

function setUp(level = 6) {
  const { stateStore, apply } = stateAtLevel(level);
  const machine = new SteppedMachine();
  const proposed: string[] = [];
  new ClockRepair({
    stateStore,
    clock: machine.guard(),
    logger: silentLogger,
    propose: async (command) => {
      proposed.push(command.type);
      return succeed(apply(command));
    },
  }).start();
  const schedule = (name: string, aheadMs: number): (() => number) => {
    const made = scheduleOf(name, { createdAtMs: machine.trueMs() + aheadMs });
    apply({ type: 'schedule-put', schedule: made });
    return () => (stateStore.schedules.get(made.id)?.settledAtMs ?? 0) - machine.trueMs();
  };
  return { stateStore, apply, machine, proposed, schedule };
}

test('only the schedules that are settled far into the future are rewound, once', () => {
  const { machine, proposed, schedule } = setUp();
  const others = [schedule('skewed', 300_000), schedule('past', -300_000)];
  machine.advance(5000);
  assert.deepEqual(proposed, []);
  const poisoned = schedule('poisoned', MONTH);
  machine.advance(15_000);
  assert.deepEqual([poisoned(), ...others.map((aheadMs) => aheadMs())], [-10_000, 280_000, -320_000]);
  assert.deepEqual(proposed, ['clock-rewind']);
});

test('a daily quota counts again after usage was charged to a future day', () => {
  const { stateStore, apply, machine } = setUp();
  const use = (wayMs: number, atMs: number) =>
    apply({ type: 'call-usage', usage: [{ tenant: 'default', calls: 1, callMs: 1, wayMs }], atMs });
  use(500, machine.trueMs() + MONTH);
  machine.advance(5000);
  use(7, machine.trueMs());
  assert.equal(stateStore.tenants.wayMsOn('default', dayOf(machine.trueMs())), 7);
  assert.equal(stateStore.tenants.account('default')?.wayMs, 507);
});

test('a block that was charged into the future is charged again', () => {
  const { stateStore, apply, machine } = setUp();
  const instance = { spec: spec('i'), assignment: assignment({ ways: 3 }), generation: 1, isAllocated: true };
  apply({ type: 'instance-put', instance: { ...instance, state: 'active' }, atMs: machine.trueMs() + MONTH });
  machine.advance(6000);
  apply({ type: 'call-usage', usage: [], atMs: machine.trueMs() });
  assert.equal(stateStore.tenants.wayMsOn('default', dayOf(machine.trueMs())), 3000);
});

test('nothing is rewound while a step is being ignored', () => {
  const { machine, proposed, schedule } = setUp();
  schedule('poisoned', MONTH);
  machine.aheadMs = MONTH;
  machine.advance(60_000);
  assert.deepEqual(proposed, []);
});
