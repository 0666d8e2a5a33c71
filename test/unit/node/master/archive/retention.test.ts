import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CONFIRM_MS } from '../../../../../node/base/lib/guarded-clock.ts';
import type { Clock } from '../../../../../node/base/lib/ports.ts';
import { Retention, type RetentionOptions } from '../../../../../node/master/archive/retention.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { SteppedMachine } from '../../../../support/stepped-machine.ts';
import { assignment, finish, spec, stateWithTask } from '../../cluster/state/fixtures.ts';

function setUp(options: RetentionOptions, clock = new FakeClock(), guarded: Clock = clock) {
  const { stateStore, apply } = stateWithTask();
  const proposed: Command[] = [];
  const retention = new Retention(options, {
    stateStore,
    clock: guarded,
    propose: async (command) => {
      proposed.push(command);
      return succeed(apply(command));
    },
  });
  retention.start();
  const end = (id: string, atMs = clock.nowMs()): void => {
    apply({ type: 'run-create', spec: spec(id), assignment: assignment() });
    apply({ ...finish(id), atMs });
  };
  const kept = () => [...stateStore.runs()].map((run) => run.spec.id).join('');
  return { retention, apply, clock, proposed, end, kept };
}

test('finished runs expire by age, and the oldest expire when there are too many', () => {
  const { retention, apply, clock, proposed, end, kept } = setUp({ keepRuns: 2, keepRunsFor: 60_000 });
  apply({ type: 'run-create', spec: spec('w'), assignment: null });
  end('a');
  clock.advance(30_000);
  end('b');
  assert.equal(proposed.length, 0, 'nothing is due');
  clock.advance(40_000);
  assert.equal(kept(), 'wb', 'a queued run never expires');
  for (const id of 'cde') end(id);
  clock.advance(10_000);
  assert.equal(kept(), 'wde');
  assert.equal(proposed.length, 2, 'only when something is due');
  retention.stop();
  clock.advance(600_000);
  assert.equal(kept(), 'wde');
});

test('by default, finished runs do not expire by age', () => {
  const { clock, proposed, end, kept } = setUp({ keepRuns: null, keepRunsFor: null });
  end('a');
  clock.advance(10_000_000);
  assert.equal(kept(), 'a');
  assert.deepEqual(proposed, []);
});

test('no run expires by a clock that is not confirmed', () => {
  const machine = new SteppedMachine();
  const { end, kept } = setUp(
    { keepRuns: null, keepRunsFor: 86_400_000 },
    machine,
    machine.rebootAhead(2 * 86_400_000),
  );
  end('a', machine.trueMs());
  machine.advance(CONFIRM_MS - 10_000);
  assert.equal(kept(), 'a');
  machine.advance(10_000);
  assert.equal(kept(), '');
});
