import assert from 'node:assert/strict';
import { test } from 'node:test';
import { recordOf } from '../../../../../node/master/async-events/records.ts';
import { aliasOf } from '../../../../support/builders/entities.ts';
import { assignment, EXPIRE } from '../../cluster/state/fixtures.ts';
import { QUEUE, rig } from './rig.ts';

const SETTINGS = { onFailure: QUEUE };

async function executedVersions({ deliveries, clock, world }: ReturnType<typeof rig>): Promise<string[]> {
  deliveries.start();
  await clock.pass(50);
  return world.sent.map(({ message }) => JSON.parse(message.body).responseContext.executedVersion);
}

test('a record has the version that a direct call reports', async () => {
  for (const level of [6, 7]) {
    const all = rig(SETTINGS, level);
    all.apply({ type: 'alias-put', alias: aliasOf('mail', all.taskId), replaces: null });
    all.deploy('mail', SETTINGS);
    const deploy = (name: string, state: 'published' | 'unpublished') =>
      all.deploy(name, SETTINGS, { lambda: { state, role: 'r', description: '', variables: [] } });
    deploy('managed', 'published');
    deploy('draft', 'unpublished');
    for (const functionName of ['mail@live', 'mail', 'managed@1', 'managed', 'draft'])
      await all.failure('1', { functionName });
    deploy('draft', 'unpublished');
    assert.deepEqual(await executedVersions(all), ['1', '2', '1', '$LATEST', '$LATEST']);
  }
});

test('a record names a version that has been deleted', async () => {
  const all = rig(SETTINGS);
  await all.failure('1');
  all.deploy('mail', SETTINGS);
  assert.ok(all.apply({ type: 'task-delete', taskId: all.taskId, keepsVersions: true }).ok);
  assert.deepEqual(await executedVersions(all), ['1']);
});

test("an expired event's record has the error of the last attempt that ran", async () => {
  const { failure, apply, current } = rig({ eventRetries: 1 });
  const runId = (await failure('1')).spec.id;
  apply({ type: 'run-assign', runId, assignment: assignment({ attempt: 2 }) });
  apply({ type: 'run-requeue', runId, attempt: 2, reason: 'its node refused it', atMs: 1 });
  apply({ ...EXPIRE, runId, atMs: 2 });
  const record = recordOf({
    run: current(runId),
    event: null,
    value: null,
    version: '1',
    mask: (error) => error,
  });
  assert.equal(JSON.parse(record).responsePayload.errorType, 'KeyError');
});
