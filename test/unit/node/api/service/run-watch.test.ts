import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RunWatch } from '../../../../../node/api/service/run-watch.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { assignment, finish, spec, stateWithTask } from '../../cluster/state/fixtures.ts';

test('one log entry wakes the waiters for both a run and its speculative attempt', async () => {
  const { stateStore, apply } = stateWithTask();
  const watch = new RunWatch({ stateStore, clock: new FakeClock() });
  apply({ type: 'run-create', spec: spec('r', { race: true }), assignment: assignment() });
  const rivalOf = { runId: 'r', expectedMs: 1 };
  apply({ type: 'run-create', spec: spec('s', { rivalOf }), assignment: assignment() });
  const { signal } = new AbortController();
  const ends = ['r', 's'].map((id) => watch.finished(id, signal));
  apply({ ...finish('r'), rival: 's' });
  const states = (await Promise.all(ends)).map((end) => end.ok && end.value.state);
  assert.deepEqual(states, ['succeeded', 'succeeded']);
  watch.stop();
});
