import assert from 'node:assert/strict';
import { test } from 'node:test';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { masterRig } from './master-rig.ts';

/** Returns the master's answer after a few seconds, and its blocks. */
async function reload(taskId: string, state: 'loaded' | 'loading', world = {}) {
  const rig = masterRig([handlerTask('f')]);
  Object.assign(rig.world, world);
  rig.world.loads.set('a', state);
  const answer = rig.master().reload(taskId);
  await rig.pass(3000);
  return [(await Promise.race([answer, null]))?.type, rig.blocks().length];
}

test('a reload places the version, and is answered once it has loaded', async () => {
  assert.deepEqual(await reload('f', 'loaded'), ['ok', 1]);
});

test('a slow reload is refused in time and continues, and one without a node is refused', async () => {
  assert.deepEqual(await reload('f', 'loading'), ['refused', 1]);
  assert.deepEqual(await reload('f', 'loaded', { offers: [] }), ['refused', 0]);
});

test('a deleted version, and one whose tenant is over its quota, are not loaded or asked for again', async () => {
  assert.deepEqual(await reload('deleted', 'loading'), ['ok', 0]);
  assert.deepEqual(await reload('f', 'loading', { isOverQuota: true }), ['ok', 0]);
});
