/** Model weights spread over the real mesh from one node to all voters and learners. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ModelSync } from '../../../../../node/api/service/sync/model-sync.ts';
import { systemClock } from '../../../../../node/base/os/adapters.ts';
import { FakeModelHost } from '../../../../support/fake-model-host.ts';
import { quorumSync } from '../../../../support/quorum-sync.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { Fleet, type Node } from '../../cluster/mesh/fleet.ts';
import { candidate, stateWithTask } from '../../cluster/state/fixtures.ts';

function follow(node: Node, voters: readonly string[]) {
  const { stateStore, apply } = stateWithTask();
  const host = new FakeModelHost();
  const blobStore = Object.assign(node.blobStore, {
    looksWhole: async (sha256: string) => node.blobStore.has(sha256),
    list: async () => [],
    remove: async (sha256: string) => node.blobStore.blobs.delete(sha256),
    verify: async (sha256: string) => node.blobStore.has(sha256),
  });
  const shared = { stateStore, blobStore, clock: systemClock, logger: silentLogger };
  const files = quorumSync(
    { maxBytes: 1024 ** 2 },
    {
      ...shared,
      self: node.mesh.id,
      mesh: node.mesh,
      configuration: () => ({ voters, learners: [] }),
      caughtUp: () => true,
    },
  );
  const changed: (() => void)[] = [];
  const keeper = new ModelSync({
    ...shared,
    blobSync: files,
    host,
    onChange: () => {
      for (const resolve of changed.splice(0)) resolve();
    },
  });
  keeper.start();
  const untilVersion = async (version: number): Promise<void> => {
    while (host.version !== version) await new Promise<void>((resolve) => changed.push(resolve));
  };
  return { apply, host, keeper, untilVersion };
}

test('every node loads the committed model version and follows a rollback', async () => {
  await using fleet = await Fleet.of(3);
  await fleet.form();
  const voters = [fleet.at(0).mesh.id, fleet.at(1).mesh.id];
  const followers = fleet.nodes.map((node) => follow(node, voters));
  try {
    const weights = new Uint8Array(300_000).map((_, i) => i % 251);
    const sha256 = fleet.at(0).blobStore.add(weights);
    const model = candidate({ sha256, size: weights.length });
    for (const { apply } of followers) apply({ type: 'model-put', model });
    await Promise.all(followers.map(({ untilVersion }) => untilVersion(1)));
    for (const [index, { host }] of followers.entries()) {
      assert.equal(host.loaded.length, 1);
      const kept = fleet.at(index).blobStore.blobs.get(sha256);
      assert.ok(kept && Buffer.compare(kept, weights) === 0);
    }
    for (const { apply } of followers) apply({ type: 'model-select', version: 0 });
    await Promise.all(followers.map(({ untilVersion }) => untilVersion(0)));
  } finally {
    for (const { keeper } of followers) keeper.stop();
  }
});
