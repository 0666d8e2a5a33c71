import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Retention, type RetentionOptions } from '../../../../../node/master/runs/retention.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { assignment, finish, spec, stateWithTask } from '../../cluster/state/fixtures.ts';

function setUp(options: RetentionOptions) {
  const { stateStore, apply } = stateWithTask();
  const clock = new FakeClock();
  const proposed: Command[] = [];
  const retention = new Retention(options, {
    stateStore,
    clock,
    propose: async (command) => {
      proposed.push(command);
      return succeed(apply(command));
    },
  });
  retention.start();
  const end = (id: string): void => {
    apply({ type: 'run-create', spec: spec(id), assignment: assignment() });
    apply({ ...finish(id), atMs: clock.nowMs() });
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
