import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';
import { peerId } from '../../../../support/builders/entities.ts';
import { mounting, putVolume } from '../../../../support/builders/volumes.ts';
import { finish, spec, TASK } from '../../cluster/state/fixtures.ts';
import { NODE_A, NODE_B, notice, setUp } from './scheduling-fixture.ts';

function withVolume(node: string) {
  const world = setUp({ nodes: [notice(NODE_A), notice(NODE_B)] });
  const { apply, scheduler, stateStore } = world;
  apply({ type: 'feature-level', level: SUPPORTED_LEVEL, members: [NODE_A, NODE_B] });
  apply(putVolume({ node }));
  apply({ type: 'task-create', task: mounting() });
  const admit = (id: string, changes = {}) => scheduler.admit(spec(id, { taskId: 'f', ways: 1, ...changes }));
  const nodesOf = async (...ids: string[]) => {
    await world.clock.pass(20);
    return ids.map((id) => stateStore.run(id)?.assignment?.node);
  };
  return { apply, admit, nodesOf };
}

test('a run whose volume is away does not hold up the runs behind it', async () => {
  const { apply, admit, nodesOf } = withVolume(peerId('away'));
  for (const id of ['a', 'b']) await admit(id, { taskId: TASK.id, ways: 16 });
  await admit('stuck');
  await admit('command', { purpose: 'exec' });
  await admit('other', { taskId: TASK.id });
  assert.deepEqual(await nodesOf('other'), [undefined]);
  apply(finish('a'));
  assert.deepEqual((await nodesOf('stuck', 'other')).map(Boolean), [false, true]);
});

test('runs wait for a volume in the queue, where commands pass them', async () => {
  const { apply, admit, nodesOf } = withVolume(NODE_B);
  await admit('first');
  await admit('second');
  await admit('command', { purpose: 'exec' });
  assert.deepEqual(await nodesOf('first', 'second', 'command'), [NODE_B, undefined, NODE_B]);
  apply(finish('first'));
  assert.deepEqual(await nodesOf('second'), [NODE_B]);
});
