/** Two tenants with their own databases share the host's network on three nodes, and then get network rules. */
import assert from 'node:assert/strict';
import { type DaemonProcess, TestCluster } from '../support/daemon-process.ts';
import { eventually } from '../support/eventually.ts';
import { FunctionUser } from '../support/function-user.ts';
import { Guestbooks, TENANTS, WITHOUT_DATABASES } from '../support/guestbooks.ts';
import { NO_NAMESPACE, testOnLoopback } from '../support/loopback-only.ts';
import { NetworkLab, NO_NFTABLES } from '../support/network-lab.ts';
import { NetworkMatrix } from '../support/network-matrix.ts';
import { NO_SERVER_SANDBOX } from '../support/server-sandbox.ts';

const options = {
  file: import.meta.filename,
  prepare: async () => undefined,
  skip: NO_NAMESPACE || NO_NFTABLES || NO_SERVER_SANDBOX || WITHOUT_DATABASES,
};

testOnLoopback('network rules on three nodes', options, async (t) => {
  using lab = await NetworkLab.open();
  const flags = ['--llc', 'emulated', '--allow-network'];
  await using cluster = await TestCluster.create([...flags, '--share-with', '*']);
  await cluster.add([], undefined, lab.command);
  for (const _ of [2, 3]) await cluster.join([], undefined, lab.command);
  await cluster.untilVoters(3);
  using user = new FunctionUser(cluster.first);
  using matrix = await NetworkMatrix.open(user);
  await using guestbooks = await Guestbooks.open(user);
  const check = async (hasRules: boolean, skips: string[] = []): Promise<void> => {
    for (const tenant of TENANTS) {
      await matrix.check(tenant, { hasRules, skips });
      await guestbooks.check(tenant, { hasRules });
    }
  };
  const restart = async (node: DaemonProcess): Promise<void> => {
    await node.kill('SIGTERM');
    await node.start();
    await eventually(`${node.name} to be ready`, async () => (await node.fetch('/readyz')).ok);
  };
  const slow = ['benchmark', 'exec', 'release'];

  await t.test(
    'with --share-with each tenant reaches the databases of the other, and doctor says so',
    async () => {
      for (const tenant of TENANTS) {
        await user.ok('tenants', 'set', tenant);
        await Promise.all([matrix.deploy(tenant), guestbooks.deploy(tenant)]);
      }
      await check(false, slow);
      const { stdout } = await user.run('doctor', '--data-dir', user.node.dataDir, ...flags);
      assert.match(stdout, /missing .*tenants without network rules .*: acme, beta/);
    },
  );

  await t.test('rules confine the functions that are already deployed', async () => {
    for (const tenant of TENANTS) await guestbooks.setRules(tenant);
    await cluster.untilStatesAreEqual();
    await check(true);
  });

  await t.test('they hold after a reload of the firewall and the loss of the master', async () => {
    lab.reloadFirewall();
    await check(true, slow);
    await (await cluster.master()).kill('SIGKILL');
    user.node = await cluster.follower();
    await check(true);
  });

  await t.test('they hold after a rolling restart', async () => {
    for (const node of cluster.nodes.toSorted((a, b) => Number(a.isUp) - Number(b.isUp))) await restart(node);
    await check(true, slow);
  });
});
