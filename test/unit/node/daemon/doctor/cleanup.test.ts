/**
 * Tests the cleanup of what a killed node leaves in an emulated resctrl. `npm run test:vm` covers real resctrl under
 * systemd.
 */

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { peerIdFromPrivateKey } from '@libp2p/peer-id';
import { loadKey } from '../../../../../node/cluster/mesh/key-file.ts';
import { openLevelLogStore } from '../../../../../node/cluster/store/level-log-store.ts';
import { defaultsOf, type NodeConfig, readHost } from '../../../../../node/daemon/config/config.ts';
import { checkLeftovers, cleanUp } from '../../../../../node/daemon/doctor/cleanup.ts';
import { DEFAULT_POOL_LIMITS } from '../../../../../node/llc/allocation/types.ts';
import { choosePartitions, emulator, partitionFiles } from '../../../../../node/llc/choose-partitions.ts';
import { GroupNames } from '../../../../../node/llc/groups/group-names.ts';
import { describeUnusedWays } from '../../../../../node/llc/partitions/leftovers.ts';
import { discoverTopology } from '../../../../../node/llc/topology.ts';
import { scratch } from '../../../../support/builders/directories.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { Rig } from '../../llc/partitions-rig.ts';

/**
 * Simulates a killed node: allocates guaranteed ways and a sample's group, and never releases them. The fake clock
 * never advances, so nothing else happens.
 */
async function crash({ dataDir }: NodeConfig): Promise<void> {
  const nodeId = peerIdFromPrivateKey(await loadKey(join(dataDir, 'peer-key'))).toString();
  const topology = await discoverTopology({ geometry: null });
  const options = {
    ...partitionFiles(dataDir),
    mode: 'emulated',
    pool: DEFAULT_POOL_LIMITS,
    runBandwidth: false,
    searchPath: '',
  } as const;
  const dependencies = { topology, nodeId, clock: new FakeClock(), logger: silentLogger, onChange: () => {} };
  const fs = emulator(options, dependencies)(topology);
  await fs.mkdir(`mon_groups/${new GroupNames(nodeId).ofSample(1)}`);
  const chosen = await choosePartitions(options, { ...dependencies, emulate: () => fs });
  assert.ok(chosen.ok);
  assert.equal(chosen.value.counters, undefined, 'invented counters must not reach predictions');
  const { partitions } = chosen.value;
  await partitions.start();
  const domain = topology.domains[0]?.id ?? 0;
  await partitions.joinClass({ taskId: 't', domain, guarantee: { tenant: 'default', ways: 1 } }).beginCall();
}

test("doctor reports a killed node's resctrl state, and cleanup removes it unless the node is running", async () => {
  using directory = scratch();
  const config: NodeConfig = { ...defaultsOf({}, readHost()), dataDir: directory.path, llc: 'emulated' };
  const clock = new FakeClock();
  const findings = async () =>
    (await checkLeftovers(config, '', clock)).map(({ what, state }) => [what, state]);
  const removed = async () => {
    const done = await cleanUp(config, '', clock);
    return done.ok ? [done.value.groups.length, done.value.narrowed.size] : done.error.code;
  };
  assert.deepEqual([await findings(), await removed()], [[], [0, 0]]);
  await crash(config);
  {
    await using _running = await openLevelLogStore({ directory: directory.at('log') });
    assert.deepEqual([await findings(), await removed()], [[], 'IN_USE']);
  }
  assert.deepEqual(await findings(), [['leftovers', 'missing']]);
  assert.deepEqual(await removed(), [2, 1]);
  assert.deepEqual([await findings(), await removed()], [[], [0, 0]]);
});

test('doctor reports cache ways that the root resctrl group lacks, unless another resctrl group exists', async () => {
  await using rig = new Rig();
  assert.equal(await describeUnusedWays(rig.fs, '/mnt'), null);
  await rig.fs.write('schemata', 'L3:0=c00\n');
  assert.match((await describeUnusedWays(rig.fs, '/mnt')) ?? '', /2 of 12 .*"L3:0=fff;8=fff"/);
  await rig.fs.mkdir('theirs');
  assert.equal(await describeUnusedWays(rig.fs, '/mnt'), null);
});
