import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SUPPORTED_LEVEL } from '../../../protocols/schema/features.ts';
import { TestCluster } from '../../support/daemon-process.ts';
import { runAsTenant } from './tenant-run.ts';

test('a dead member does not lower the feature level after the other members restart', async () => {
  await using cluster = await TestCluster.create();
  const founder = await cluster.add();
  assert.equal((await founder.get('/cluster')).json.feature_level, SUPPORTED_LEVEL);
  const survivors = [founder, await cluster.join()];
  await cluster.join();
  await cluster.untilVoters(3);

  await Promise.all(cluster.nodes.map((node) => node.kill('SIGKILL')));
  await Promise.all(survivors.map((node) => node.start()));
  const master = await cluster.master();
  await runAsTenant(master);
  const { json } = await master.get('/cluster');
  assert.deepEqual([json.feature_level, json.members[2].feature_level], [SUPPORTED_LEVEL, null]);
});
