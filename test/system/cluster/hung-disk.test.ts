/** A daemon whose flushes hang, while it still gossips and responds. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { STALLED } from '../../../node/cluster/membership/stall.ts';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { HungDisk, WITHOUT_COMPILER } from '../../support/hung-disk.ts';
import { deployLoneWorker } from '../../support/lone-worker.ts';

test('a master whose disk hangs is named, loses its work, and returns', {
  skip: WITHOUT_COMPILER,
}, async () => {
  await using cluster = await TestCluster.create(['--allow-network']);
  const disk = new HungDisk(cluster.nextDataDir);
  const sick = await cluster.add([], undefined, disk.command);
  const write = () => sick.post('/tokens', { kind: 'api', scope: 'read' });
  using user = new FunctionUser(sick);
  using worker = await deployLoneWorker(user);
  user.write({ 'wait.mjs': 'export const handler = () => new Promise((end) => setTimeout(end, 1e6));' });
  await user.ok('deploy', 'wait.mjs', '--time-limit', '10m');
  const runId = await user.ok('submit', 'wait', '{}');
  const run = async () => (await user.node.get(`/runs/${runId}`)).json;
  await eventually('the run', async () => (await run()).state === 'running');

  const well = await cluster.join();
  const third = await cluster.join();
  await cluster.untilVoters(3);
  user.node = well;
  const stalled = async (): Promise<string[]> =>
    (await well.get('/cluster')).json.health.reasons.flatMap((reason: string) =>
      reason.endsWith(STALLED) ? reason.split(' ', 1) : [],
    );
  disk.hang();
  await write();
  await eventually('the warning', async () => (await stalled()).length > 0);
  assert.deepEqual(await stalled(), [sick.name]);
  assert.notEqual(await cluster.master(), sick);
  for (const probe of ['/readyz', '/readyz/calls'])
    await eventually(`${probe} fails`, async () => (await sick.get(probe)).json.message === STALLED);
  await eventually('the worker on another node', () => worker.copies.length === 2);
  await eventually('the run on another node', async () => {
    const { state, attempts } = await run();
    return state === 'running' && attempts === 2;
  });
  assert.match(await user.ok('drain', sick.name, '--timeout', '5m'), /safe to stop/);
  assert.match(await user.ok('node', 'list'), /stalled/);
  await user.ok('undrain', sick.name);

  // The stalled voter neither counts towards the quorum, nor is awaited as the next master.
  await user.ok('cancel', runId);
  for (const { name } of [well, third])
    assert.match(await user.fails(1, 'drain', name, '--timeout', '5m'), /loses the quorum.* 1 of 3/);
  for (const { name } of [well, third]) await user.ok('undrain', name);

  disk.repair();
  await eventually('readiness', async () => (await sick.get('/readyz')).status === 200);
  await eventually('no warning', async () => (await stalled()).length === 0);
  await eventually('the end of the first worker', () => worker.copies[0]?.closed);
});
