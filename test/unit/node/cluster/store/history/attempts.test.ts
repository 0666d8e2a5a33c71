import assert from 'node:assert/strict';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { RunOutput } from '../../../../../../node/api/service/run-output.ts';
import type { ConsensusStatus } from '../../../../../../node/cluster/consensus/types.ts';
import { createRun } from '../../../../../../node/cluster/state/run-lifecycle.ts';
import { succeed } from '../../../../../../protocols/schema/outcome.ts';
import { FakeClock } from '../../../../../support/fake-clock.ts';
import { assignment, earliestState, finish, spec } from '../../state/fixtures.ts';
import { blobOutput, throughSnapshot } from './rig.ts';

const stderr = blobOutput('e', 5000);

function afterThreeAttempts(level: number) {
  const { stateStore, apply } = earliestState();
  const retry = { times: 1, backoffMs: 0, exits: null, timeouts: false };
  apply({ type: 'run-create', spec: spec('r', { retry }), assignment: assignment() });
  apply({ type: 'feature-level', level, members: [] });
  apply({ ...finish('r', 1, 1, { exitStatus: 3, stderr }), state: 'failed' });
  apply({ type: 'run-assign', runId: 'r', assignment: assignment({ attempt: 2, node: 'node-b' }) });
  apply({ type: 'run-requeue', runId: 'r', attempt: 2, reason: `x${'😀'.repeat(2000)}`, atMs: 3000 });
  apply({ type: 'run-assign', runId: 'r', assignment: assignment({ attempt: 3 }) });
  apply(finish('r', 3));
  return throughSnapshot(stateStore);
}

test('failed and lost attempts keep their outcome and their blobs', () => {
  const stateStore = afterThreeAttempts(2);
  assert.deepEqual(
    stateStore
      .run('r')
      ?.earlierAttempts?.map(({ attempt, node, state, result }) => [
        attempt,
        node,
        state,
        result?.exitStatus,
      ]),
    [
      [1, 'node-a', 'failed', 3],
      [2, 'node-b', 'lost', undefined],
    ],
  );
  assert.ok([...stateStore.blobs()].some(({ sha256 }) => sha256 === stderr.sha256));
});

test('at feature level 1, a run record omits earlier attempts and the serial number, as older releases do', () => {
  const run = afterThreeAttempts(1).run('r');
  assert.deepEqual([run?.state, run?.earlierAttempts, run?.serial], ['succeeded', undefined, undefined]);
});

test("following a run's output includes the last bytes of an attempt that failed between two polls", async () => {
  let run = createRun(spec('r'), assignment());
  const output = new RunOutput({
    history: { run: async () => run },
    consensus: { status: () => ({ term: 1 }) as ConsensusStatus },
    call: async () => {
      run = afterThreeAttempts(2).run('r') ?? assert.fail();
      return succeed({ type: 'output', bytes: Buffer.from('start '), ended: false } as const);
    },
    read: async ({ kind }) => Buffer.from(kind === 'blob' ? 'start crash ' : 'done'),
    clock: new FakeClock(),
  });
  const opened = await output.open('r', 'stderr', { follow: true, signal: new AbortController().signal });
  assert.equal(opened.ok && (await text(opened.value)), 'start crash done');
});
