import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';
import { aliasOf, peerId } from '../../../../support/builders/entities.ts';
import { mounting, putVolume } from '../../../../support/builders/volumes.ts';
import { finish, spec, TASK } from '../../cluster/state/fixtures.ts';
import { NODE_A, NODE_B, notice, setUp } from './scheduling-fixture.ts';

function withVolume(node: string) {
  const world = setUp({ nodes: [notice(NODE_A), notice(NODE_B)] });
  const { apply, scheduler, stateStore } = world;
  apply({ type: 'feature-level', level: SUPPORTED_LEVEL, members: [NODE_A, NODE_B] });
  apply(putVolume({ node }));
  apply({ type: 'task-create', task: mounting() });
  const admit = (id: string, changes = {}) =>
    scheduler.admit(spec(id, { taskId: 'f', command: 'python3', ways: 1, ...changes }));
  const nodesOf = async (...ids: string[]) => {
    await world.clock.pass(20);
    return ids.map((id) => stateStore.run(id)?.assignment?.node);
  };
  return { apply, admit, nodesOf, stateStore };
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

test('after a deploy, queued runs move or fail, and a placed one does once it is back in the queue', async () => {
  const { apply, admit, nodesOf, stateStore } = withVolume(NODE_B);
  const specOf = (id: string) => stateStore.run(id)?.spec;
  await admit('placed');
  await admit('named', { outputs: ['own'] });
  await admit('exact', { isExact: true, asyncEvent: {} });
  apply({ type: 'task-create', task: mounting({ id: 'f2' }) });
  assert.deepEqual(await nodesOf('named'), [NODE_B]);
  assert.partialDeepStrictEqual(specOf('named'), { taskId: 'f2', outputs: ['own'] });
  assert.partialDeepStrictEqual(stateStore.run('exact'), { state: 'failed', isFailedEvent: true });
  const fields = { taskId: 'f2', command: 'python3', timeLimitMs: 1000 };
  assert.equal(apply({ type: 'run-move', runId: 'placed', fields }).ok, false);
  apply({ type: 'run-requeue', runId: 'placed', attempt: 1, reason: 'replaced', atMs: 1, excused: true });
  await nodesOf();
  assert.equal(specOf('placed')?.taskId, 'f2');
});

test('a run of a pinned alias is not placed until the alias moves', async () => {
  const { apply, admit, nodesOf, stateStore } = withVolume(NODE_B);
  apply({ type: 'alias-put', alias: aliasOf('f', 'f'), replaces: null });
  apply({ type: 'task-create', task: mounting({ id: 'f2' }) });
  await admit('pinned', { qualifier: 'live' });
  assert.deepEqual(await nodesOf('pinned'), [undefined]);
  const fields = { taskId: 'gone', command: 'python3', timeLimitMs: 1000 };
  assert.equal(apply({ type: 'run-move', runId: 'pinned', fields }).ok, false);
  apply({ type: 'alias-put', alias: aliasOf('f', null, { revision: 'r2' }), replaces: 'r1' });
  assert.deepEqual(await nodesOf('pinned'), [NODE_B]);
  assert.equal(stateStore.run('pinned')?.spec.taskId, 'f2');
});
