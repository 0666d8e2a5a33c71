import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BlockedRuns } from '../../../../../../node/master/runs/blocked-runs.ts';
import { succeed } from '../../../../../../protocols/schema/outcome.ts';
import { FakeClock } from '../../../../../support/fake-clock.ts';
import { assignment, earliestState, finish, spec } from '../../state/fixtures.ts';
import { setUp, throughSnapshot } from './rig.ts';

const after = { runId: 'p', succeeded: true };

test('a parent run stays readable despite archiving and expiry until its child run finishes', async () => {
  const { start, end, tick, stateStore, writer } = setUp({ keepRunsFor: 60_000 });
  end('p', {}, { exitStatus: 1 });
  start('c', { inputs: [{ name: 'in', runId: 'p', output: null }] });
  await tick();
  await tick(60_000);
  assert.equal(throughSnapshot(stateStore).run('p')?.state, 'failed');
  end('c');
  await tick();
  const held = await writer.holdParents({ after });
  assert.equal(!held.ok && held.error.code, 'EXPIRED');
  assert.ok((await writer.holdParents({ after, within: 'other' })).ok, 'another tenant learns nothing');
});

test('a new run can depend on a finished run that is being archived at that moment', async () => {
  const { end, tick, stateStore, writer, hooks } = setUp();
  end('p');
  let holding: ReturnType<typeof writer.holdParents> | undefined;
  hooks.beforeApply = () => {
    holding ??= writer.holdParents({ after });
  };
  await tick();
  const held = await holding;
  assert.ok(held?.ok);
  await tick();
  assert.equal(stateStore.run('p')?.state, 'succeeded');
  held.value?.[Symbol.dispose]();
  await tick();
  assert.equal(stateStore.run('p'), undefined);
});

test('at feature level 1, an evicted parent run counts as succeeded only if the master saw it succeed', () => {
  const { stateStore, apply } = earliestState({ keptFinishedRuns: 1 });
  for (const id of 'pq') apply({ type: 'run-create', spec: spec(id), assignment: assignment() });
  apply({ type: 'run-create', spec: spec('c', { after: { ...after, others: ['q'] } }), assignment: null });
  const ready: string[] = [];
  const newMaster = (): BlockedRuns => {
    const deferred = new BlockedRuns({
      stateStore,
      clock: new FakeClock(),
      propose: async (command) => succeed(apply(command)),
      blockReason: () => null,
      onReady: (run) => ready.push(run.spec.id),
    });
    assert.ok(deferred.block(stateStore.run('c') ?? assert.fail()));
    return deferred;
  };
  const witness = newMaster();
  for (const id of 'pq') {
    apply(finish(id));
    witness.onFinished(id);
  }
  assert.deepEqual(ready, ['c']);
  newMaster();
  assert.match(stateStore.run('c')?.error ?? '', /parent run p has expired/);
});
