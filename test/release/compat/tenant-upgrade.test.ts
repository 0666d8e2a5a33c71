/** Tests what becomes of the runs of tenants that 0.3.0 kept, deleted, or deleted and created again. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SUPPORTED_LEVEL } from '../../../protocols/schema/features.ts';
import { BUNDLE, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { TenantCaller } from '../../support/tenant-caller.ts';
import { createTenant, deleteTenant, leaveTraces, routesWithTraces } from '../../support/tenant-traces.ts';
import { release } from './releases.ts';

test('the upgrade deletes no run, and a tenant that is created afterwards gets none of a deleted namesake', async () => {
  await using cluster = await TestCluster.of(1, ['--runs-in-memory', '1'], release('0.3.0'));
  const { first: node } = cluster;
  const runsOf = async (actsFor: string): Promise<{ run_id: string }[]> =>
    (await new TenantCaller(node, { actsFor }).ok('GET', '/runs')).runs;
  for (const name of ['kept', 'gone', 'gone.sub', 'again']) await createTenant(node, name);
  const [gone] = await Promise.all([
    leaveTraces(node, 'gone.sub'),
    leaveTraces(node, 'again'),
    leaveTraces(node, 'kept'),
  ]);
  for (const name of ['gone.sub', 'gone', 'again']) await deleteTenant(node, name);
  const heir = await createTenant(node, 'again');
  await heir.upload('own', 'true');
  await heir.ok('POST', '/submit?wait=300', { function_name: 'own' });
  const kept = await runsOf('kept');
  assert.equal((await runsOf('again')).length, 5);

  await node.kill('SIGTERM');
  node.bundle = BUNDLE;
  await node.start();
  await eventually(
    'the level',
    async () => (await node.get('/cluster')).json.feature_level === SUPPORTED_LEVEL,
  );
  assert.equal((await runsOf('gone')).length, 4);
  assert.deepEqual(await routesWithTraces(node, await createTenant(node, 'gone'), gone), []);
  assert.equal((await runsOf('again')).length, 5);
  assert.deepEqual(await runsOf('kept'), kept);
});
