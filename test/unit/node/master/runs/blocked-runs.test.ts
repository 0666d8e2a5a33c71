import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BlockedRuns } from '../../../../../node/master/runs/blocked-runs.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { assignment, finish, spec, stateWithTask } from '../../cluster/state/fixtures.ts';

/** The error of a run that misses its start deadline. */
function errorOf(level: number, hasFailed: boolean): string {
  const { stateStore, apply } = stateWithTask();
  apply({ type: 'feature-level', level, members: [] });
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
