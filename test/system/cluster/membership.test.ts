/** Joining, moving and removal over libp2p. The steps share one cluster, whose logs are compacted all the time. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { REMOVED } from '../../../node/cluster/membership/membership.ts';
import { DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { TenantCaller } from '../../support/tenant-caller.ts';

test('nodes join, move and are removed', async (t) => {
  await using cluster = await TestCluster.of(1, ['--compact-after', '20']);
  const { first } = cluster;
  const api = new TenantCaller(first);
  for (let number = 0; number < 60; number++) await api.upload(`f${number}`, `echo ${number}`);
  const invite = (host: string) => first.post('/cluster/worker/add', { host });

  await t.test('a node with a wrong token neither joins nor is invited', async () => {
    const wrong = join(first.dataDir, '../wrong-token');
    writeFileSync(wrong, 'this is not the token of the cluster\n');
    const stranger = new DaemonProcess('stranger', `${first.dataDir}-stranger`, ['--token-file', wrong]);
    t.after(() => stranger.kill('SIGKILL'));
    await assert.rejects(stranger.start(['--join', first.meshTarget]), /token/i);
    await stranger.start();
    const refusal = await invite(stranger.meshTarget);
    assert.equal(refusal.status, 500);
    assert.match(refusal.json.message, /token/i);
    assert.equal((await stranger.get('/tasks')).status, 200, 'the uninvited node keeps running alone');
    await stranger.kill('SIGKILL');
    assert.match((await invite(stranger.meshTarget)).json.message, /unresponsive/);
  });

  await t.test('worker/add invites a node, which gets the state from a snapshot', async () => {
    const invited = await cluster.add();
    assert.match((await invite(invited.meshTarget)).json.message, /--token-file/);
    await invited.kill('SIGTERM');
    await invited.restart(['--token-file', cluster.tokenFile], cluster.flags);
    const added = await invite(invited.meshTarget);
    assert.deepEqual([added.status, added.json], [200, { message: 'worker node successfully added' }]);
    await cluster.untilStatesAreEqual();
    assert.match(invited.logs, /snapshot installed/);
    const { workers } = (await invited.get('/cluster/workers')).json;
    assert.deepEqual(
      workers.map((row: object) => Object.keys(row).sort().join()),
      ['host,id', 'host,id'],
    );
    assert.equal((await invite(invited.meshTarget)).status, 200, 'adding it again changes nothing');
    await cluster.join();
    await cluster.untilVoters(3);
  });

  await t.test('a file of many flow-control windows goes through a follower to a majority', async () => {
    const content = Buffer.alloc(
      48 * 2 ** 20,
      Uint8Array.from({ length: 251 }, (_, i) => i),
    );
    const sha256 = hash('sha256', content);
    await (await cluster.follower()).upload('large.bin', content, { command: 'true' });
    // Check the copies without waiting, because they must be complete when the upload is acknowledged.
    const copies = cluster.nodes.map(({ dataDir }) => join(dataDir, 'blobs', sha256)).filter(existsSync);
    assert.ok(copies.length >= 2, `${copies.length} of 3 nodes have the file`);
    for (const path of copies) assert.equal(hash('sha256', readFileSync(path)), sha256, path);
  });

  await t.test('a member that comes back at another address is found again by its peer id', async () => {
    const follower = await cluster.follower();
    await follower.kill('SIGKILL');
    follower.mesh = '';
    await follower.start();
    await eventually('the new address in the members table', async () => {
      const { members } = await api.ok('GET', '/cluster');
      const member = members.find((row: { id: string }) => row.id === follower.peer);
      return member.alive && member.addresses[0] === follower.mesh;
    });
    await cluster.untilStatesAreEqual();
  });

  await t.test('a node that was removed while paused or dead learns it, and stays removed', async () => {
    const others = cluster.nodes.slice(1);
    process.kill(first.pid, 'SIGSTOP');
    const master = await cluster.master(others);
    const remove = async ({ peer }: DaemonProcess) => {
      await new TenantCaller(master).ok('DELETE', `/cluster/workers/${peer}`);
      await eventually('a configuration without the node', async () => {
        const { voters, learners } = (await master.inspect()).cluster.consensus.configuration;
        return voters.length === 1 && ![...voters, ...learners].includes(peer);
      });
    };
    const untilRemoved = (node: DaemonProcess) =>
      eventually('the news', async () => (await node.get('/readyz')).json.message.includes(REMOVED));
    await remove(first);
    process.kill(first.pid, 'SIGCONT');
    await untilRemoved(first);

    const dead = others.find((node) => node !== master) ?? assert.fail();
    await dead.kill('SIGKILL');
    await remove(dead);
    await untilRemoved(await dead.start());
    assert.equal((await dead.get('/readyz/calls')).status, 503);
    await master.kill('SIGKILL');
    await dead.kill('SIGTERM');
    await assert.rejects(dead.start(), /removed from its cluster/);
  });
});
