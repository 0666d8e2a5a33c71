/** Release 83533c5 speaks another wire protocol, so its clusters are stopped, upgraded and restarted. */

import assert from 'node:assert/strict';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { SUPPORTED_LEVEL } from '../../../protocols/schema/features.ts';
import { BUNDLE, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { startAny } from './any-daemon.ts';
import { release } from './releases.ts';

test('an upgrade from 83533c5 keeps the state, despite a lagging member and an unfinished run', async () => {
  const oldest = release('83533c5');
  await using cluster = await TestCluster.create();
  for (const name of ['a', 'b', 'c']) {
    const joins = name === 'a' ? [] : ['--join', cluster.first.meshTarget, '--token-file', cluster.tokenFile];
    const flags = ['--name', name, '--election-timeout-ms', '3000', ...joins];
    cluster.nodes.push(await startAny(oldest, join(dirname(cluster.nextDataDir), name), flags));
  }
  await cluster.untilVoters(3);
  const master = await cluster.master();
  const lagging = await cluster.follower();
  const { cluster_id: clusterId } = (await master.get('/cluster')).json;
  await master.upload('nap.sh', 'sleep "$1"; echo "slept $1"', { command: 'sh' });
  const nap = (seconds: number) => ({ function_name: 'nap', parameters: { input_size: seconds } });
  const finished = (await master.post('/submit?wait=120', nap(0))).json.run_id;
  await lagging.kill('SIGKILL');
  const unfinished = (await master.post('/submit', nap(3))).json.run_id;
  await Promise.all(cluster.nodes.map((node) => node.kill('SIGKILL')));

  for (const node of cluster.nodes) node.bundle = BUNDLE;
  await Promise.all(cluster.nodes.map((node) => node.start()));
  await cluster.master();
  const output = (id: string) =>
    eventually(`run ${id}`, async () => (await lagging.get(`/runs/${id}`)).json.result?.stdout);
  assert.equal(await output(finished), 'slept 0\n');
  assert.equal(await output(unfinished), 'slept 3\n');
  await eventually(
    'the newest feature level',
    async () => (await lagging.get('/cluster')).json.feature_level === SUPPORTED_LEVEL,
  );
  assert.equal((await lagging.get('/cluster')).json.cluster_id, clusterId);

  const added = await cluster.join();
  await cluster.untilVoters(3);
  assert.equal((await added.post('/submit?wait=120', nap(0))).json.result.stdout, 'slept 0\n');
  await cluster.untilStatesAreEqual();
});
