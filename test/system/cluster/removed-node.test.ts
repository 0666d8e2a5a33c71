/** Nodes that are removed while they cannot receive the log. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { REMOVED } from '../../../node/cluster/membership/membership.ts';
import { type DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { deployLoneWorker } from '../../support/lone-worker.ts';

test('a node that was removed while paused or dead stops its worker, and stays removed', async () => {
  await using cluster = await TestCluster.of(1, ['--allow-network']);
  const paused = cluster.first;
  using user = new FunctionUser(paused);
  using worker = await deployLoneWorker(user);
  const others = [await cluster.join(), await cluster.join()];
  await cluster.untilVoters(3);

  process.kill(paused.pid, 'SIGSTOP');
  const master = await cluster.master(others);
  const remove = async ({ peer }: DaemonProcess) => {
    assert.equal((await master.request(`/cluster/workers/${peer}`, { method: 'DELETE' })).status, 200);
    await eventually('a configuration without the node', async () => {
      const { voters, learners } = (await master.inspect()).cluster.consensus.configuration;
      return voters.length === 1 && ![...voters, ...learners].includes(peer);
    });
  };
  const untilRemoved = (node: DaemonProcess) =>
    eventually('the news', async () => (await node.get('/readyz')).json.message.includes(REMOVED));
  await remove(paused);
  process.kill(paused.pid, 'SIGCONT');
  await untilRemoved(paused);
  await eventually('the end of its worker', () => worker.copies[0]?.closed);

  const dead = others.find((node) => node !== master) ?? assert.fail();
  await dead.kill('SIGKILL');
  await remove(dead);
  await untilRemoved(await dead.start());
  assert.equal((await dead.get('/readyz/calls')).status, 503);

  await master.kill('SIGKILL');
  await dead.kill('SIGTERM');
  await assert.rejects(dead.start(), /before it was ready/);
});
