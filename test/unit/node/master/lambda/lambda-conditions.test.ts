import assert from 'node:assert/strict';
import { test } from 'node:test';
import { STALE_KEY } from '../../../../../node/master/access/secret-service.ts';
import { CHANGED, repeatIfChanged, writeIfNewest } from '../../../../../node/master/lambda/conditions.ts';
import type { Propose } from '../../../../../node/master/propose.ts';
import { SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { stateWithTask } from '../../cluster/state/fixtures.ts';

test('an operation that is overtaken starts five times, and one that fails otherwise only once', async (t) => {
  for (const [failure, count] of [
    [CHANGED, 5],
    [STALE_KEY, 1],
  ] as const) {
    const step = t.mock.fn(async () => fail(failure));
    assert.deepEqual([await repeatIfChanged(step), step.mock.callCount()], [fail(failure), count]);
  }
});

test('a conditional deployment replaces its staged version, and tells a rival from other failures', async () => {
  const { stateStore, apply } = stateWithTask();
  const task = { ...handlerTask('f'), id: 'new' };
  apply({ type: 'feature-level', level: SUPPORTED_LEVEL, members: [] });
  assert.ok(apply({ type: 'task-create', task: { ...task, staged: true } }).ok);
  const write = (propose: Propose, tasks = [task]) =>
    writeIfNewest({ tenant: 'default', name: 'f' }, null, { stateStore, propose })(tasks);
  const never = () => assert.fail('nothing is to be proposed');
  assert.deepEqual(await write(never, []), fail(CHANGED));
  assert.partialDeepStrictEqual(
    await write(async () => fail({ code: 'NOT_LEADER', leader: null })),
    fail({ code: 'NO_MASTER' }),
  );
  assert.deepEqual(await write(async () => succeed({ ok: false, code: 'STALE' })), fail(STALE_KEY));
  assert.ok((await write(async (command) => succeed(apply(command)))).ok);
  assert.deepEqual(
    stateStore.versionsOf('f', 'default').map(({ id }) => id),
    ['new'],
  );
  assert.deepEqual(await write(never), fail(CHANGED));
});
