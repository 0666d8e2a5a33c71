/** Where untrusted runs are placed, and what their node learns about them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FEATURES } from '../../../../../protocols/schema/features.ts';
import { spec, TASK } from '../../cluster/state/fixtures.ts';
import { NODE_A, notice, setUp } from './scheduling-fixture.ts';

const MARK = { untrusted: true } as const;

/** Submits an administrator's run, a marked run, and a run of a marked version to a single node. */
async function submitTo(node: ReturnType<typeof notice>) {
  const bench = setUp({ nodes: [node] });
  bench.apply({ type: 'feature-level', level: FEATURES.trustedCode.level, members: [NODE_A] });
  bench.apply({ type: 'task-create', task: { ...TASK, ...MARK, id: 'theirs', name: 'theirs' } });
  for (const run of [spec('own'), spec('marked', MARK), spec('of-marked', { taskId: 'theirs' })])
    assert.ok((await bench.scheduler.admit(run)).ok, run.id);
  return bench;
}

test('a node without a sandbox gets neither a marked run nor that of a marked version', async () => {
  const { dispatched } = await submitTo({ ...notice(NODE_A), trustedOnly: true });
  assert.deepEqual(dispatched(), [`own@${NODE_A}`]);
});

test('a dispatch carries either mark, so that a node which has just lost its sandbox can refuse it', async () => {
  const { calls } = await submitTo(notice(NODE_A));
  const marks = calls.flatMap(({ request }) =>
    request.type === 'dispatch' ? [[request.dispatch.runId, request.dispatch.untrusted]] : [],
  );
  assert.deepEqual(Object.fromEntries(marks), { own: undefined, marked: true, 'of-marked': true });
});
