import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type GossipSub, gossipsub } from '@chainsafe/libp2p-gossipsub';
import { noise } from '@chainsafe/libp2p-noise';
import { yamux } from '@chainsafe/libp2p-yamux';
import { identify } from '@libp2p/identify';
import type { Libp2p } from '@libp2p/interface';
import { tcp } from '@libp2p/tcp';
import { multiaddr } from '@multiformats/multiaddr';
import { createLibp2p } from 'libp2p';
import { capacityTopic, MAX_MESSAGE_BYTES } from '../../../protocols/gossip/index.ts';
import { CapacityNotice, type ClusterDigest } from '../../../protocols/schema/capacity.ts';
import { encode } from '../../../protocols/wire/codec.ts';
import { domainOf } from '../../support/builders/entities.ts';
import { eventually } from '../../support/eventually.ts';
import { Fleet, type Node, notice } from '../../unit/node/cluster/mesh/fleet.ts';

/**
 * Publishes until every node in `to` has received a capacity notice from `from`. Early notices may be lost, because
 * the gossip mesh forms only shortly after the nodes connect.
 */
async function heard(from: Node, to: readonly Node[], sequence: number) {
  for (let round = 0; ; round += 1) {
    from.mesh.publishCapacity(notice(from.mesh.id, sequence + round));
    const all = to.map(({ recorder }) =>
      recorder.until(() =>
        recorder.notices.some(({ node, sequence: at }) => node === from.mesh.id && at >= sequence),
      ),
    );
    // Back off, because on a busy machine repeated notices would delay the first notice further.
    const late = AbortSignal.timeout(500 * 2 ** Math.min(round, 3));
    const timeout = new Promise<'late'>((resolve) => late.addEventListener('abort', () => resolve('late')));
    if ((await Promise.race([Promise.all(all), timeout])) !== 'late') return;
  }
}

test('sixteen nodes on one address each receive the gossiped capacity of all other nodes unchanged', async () => {
  // By default, gossipsub ignores a peer that shares its address with fourteen others.
  await using fleet = await Fleet.of(16);
  await fleet.form();
  await Promise.all(
    fleet.nodes.map((node) =>
      heard(
        node,
        fleet.nodes.filter((other) => other !== node),
        1,
      ),
    ),
  );
  const a = fleet.at(0);
  const b = fleet.at(1);
  const got = b.recorder.notices.find(({ node }) => node === a.mesh.id);
  assert.deepEqual(got, notice(a.mesh.id, got?.sequence ?? 0));
  const own = a.recorder.notices.filter(({ node }) => node === a.mesh.id);
  assert.deepEqual(own, [], 'no node receives its own notice');
});

test('members receive the state digest that the master gossips', async () => {
  await using fleet = await Fleet.of(2);
  await fleet.form();
  const a = fleet.at(0);
  const b = fleet.at(1);
  await heard(a, [b], 1);
  const versions = { members: 1, tasks: 2, profiles: 3, runs: 4, models: 5, observations: 6 };
  const digest: ClusterDigest = {
    term: 7,
    master: a.mesh.id,
    commitIndex: 9,
    versions,
    queued: 1,
    running: 2,
  };
  a.mesh.publishDigest(digest);
  await b.recorder.until(() => b.recorder.digests.length > 0);
  assert.deepEqual(b.recorder.digests, [digest]);
});

test('gossip messages that impersonate another member or are malformed are ignored', async () => {
  await using fleet = await Fleet.of(3);
  await fleet.form();
  const liar = fleet.at(0);
  const victim = fleet.at(1);
  const listener = fleet.at(2);
  await heard(liar, [victim, listener], 1);
  listener.recorder.notices.length = 0;
  liar.mesh.publishCapacity(notice(victim.mesh.id, 2000));
  liar.mesh.publishCapacity({ ...notice(liar.mesh.id, 2001), load1: Number.NaN });
  const overfull = [domainOf({ ways: 1, freeWays: 2 })];
  liar.mesh.publishCapacity({ ...notice(liar.mesh.id, 2002), domains: overfull });
  // Messages arrive in order, so once this valid message arrives, the invalid messages have been handled.
  await heard(liar, [listener], 3000);
  assert.deepEqual(
    listener.recorder.notices.filter(({ sequence }) => sequence >= 2000 && sequence < 3000),
    [],
  );
});

test('clusters with different ids do not receive the gossip of each other', async () => {
  await using fleet = await Fleet.of(3);
  await fleet.form();
  const a = fleet.at(0);
  const b = fleet.at(1);
  const c = fleet.at(2);
  c.mesh.setCluster('another', fleet.known());
  await heard(a, [b], 1);
  assert.deepEqual(c.recorder.notices, []);
  c.mesh.setCluster('test', fleet.known());
  await heard(a, [c], 100);
});

test('a member that floods gossip is throttled and then ignored, without affecting the other members', async () => {
  await using fleet = await Fleet.of(2);
  const a = fleet.at(0);
  const b = fleet.at(1);
  const flooder = await gossiping();
  try {
    const id = flooder.peerId.toString();
    const known = [...fleet.known(), { id, addresses: [] }];
    for (const { mesh } of fleet.nodes) mesh.setCluster('test', known);
    flooder.services.gossip.subscribe(capacityTopic('test'));
    await flooder.dial(multiaddr(a.mesh.addresses()[0] ?? ''));
    await a.recorder.until(() => a.recorder.isConnected(id) && a.recorder.isConnected(b.mesh.id));
    // Check the stream on which the flooder sends. The stream on which it receives may take longer to close.
    const hasStream = () =>
      flooder
        .getConnections()
        .some(({ streams }) =>
          streams.some(
            ({ protocol, direction }) => direction === 'outbound' && protocol.startsWith('/meshsub/'),
          ),
        );
    await eventually('a gossip stream', hasStream);
    // Large notices use more of the rate limit. A slow machine cannot sign small notices fast enough to exceed it by
    // much.
    const share = { attempt: 1, domain: 0, ways: 1, hold: 'counted', mask: null, sensitive: true } as const;
    const runs = Array.from({ length: 400 }, (_, i) => ({
      ...share,
      runId: `run${i}`,
      occupancyBytes: null,
    }));
    let sequence = 0;
    const begun = performance.now();
    for (; hasStream(); sequence += 1) {
      const bytes = encode(CapacityNotice, { ...notice(id, sequence), runs });
      await flooder.services.gossip.publish(capacityTopic('test'), bytes).catch(() => {});
      // Both ends are in this process, so yield to let the receiver run.
      if (sequence % 10 === 0) await new Promise((resolve) => setImmediate(resolve));
      assert.ok(sequence < 100_000, 'the flooder is still being accepted');
    }
    await heard(b, [a], 1);
    const count = a.recorder.notices.filter(({ node }) => node === id).length;
    // The bound is one author's burst allowance, plus its allowed rate times the duration of the test.
    const most = 2 + MAX_MESSAGE_BYTES / 4096 + (32 * (performance.now() - begun)) / 1000;
    assert.ok(
      count > 0 && count <= most,
      `${count} of ${sequence} notices were received, and at most ${most} are allowed`,
    );
  } finally {
    await flooder.stop();
  }
});

/** A libp2p host that can publish arbitrary gossip. */
function gossiping(): Promise<Libp2p<{ gossip: GossipSub; identify: unknown }>> {
  return createLibp2p<{ gossip: GossipSub; identify: unknown }>({
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    services: {
      identify: identify(),
      gossip: gossipsub({ allowPublishToZeroTopicPeers: true, floodPublish: true }),
    },
  });
}

test('a non-member neither sends nor receives gossip until it becomes a member', async () => {
  await using fleet = await Fleet.of(2);
  await fleet.form();
  const a = fleet.at(0);
  const b = fleet.at(1);
  await heard(a, [b], 1);
  const stranger = await gossiping();
  try {
    const topic = capacityTopic('test');
    const told: string[] = [];
    const onTold = { call: () => {} };
    stranger.services.gossip.addEventListener('message', ({ detail }) => {
      told.push(detail.topic);
      onTold.call();
    });
    stranger.services.gossip.subscribe(topic);
    await stranger.dial(multiaddr(a.mesh.addresses()[0] ?? ''));
    const id = stranger.peerId.toString();
    for (let round = 0; round < 5; round += 1) {
      await stranger.services.gossip.publish(topic, encode(CapacityNotice, notice(id, round)));
      await heard(b, [a], 100 + round * 10);
      await heard(a, [b], 200 + round * 10);
    }
    assert.deepEqual(told, []);
    const heardOf = (list: readonly CapacityNotice[]) => list.filter(({ node }) => node === id);
    assert.deepEqual(heardOf(a.recorder.notices), []);

    const addresses = stranger.getMultiaddrs().map((address) => address.toString().replace(/\/p2p\/.*/, ''));
    a.mesh.setCluster('test', [...fleet.known(), { id, addresses }]);
    await a.recorder.until(() => a.recorder.isConnected(id));
    const toldOnce = new Promise<void>((resolve) => {
      onTold.call = resolve;
    });
    let sequence = 1000;
    const speaking = setInterval(() => {
      sequence += 1;
      void stranger.services.gossip.publish(topic, encode(CapacityNotice, notice(id, sequence)));
      a.mesh.publishCapacity(notice(a.mesh.id, sequence));
    }, 50);
    try {
      await a.recorder.until(() => heardOf(a.recorder.notices).length > 0);
      await toldOnce;
    } finally {
      clearInterval(speaking);
    }
    assert.deepEqual(heardOf(b.recorder.notices), [], 'b does not count it as a member');
  } finally {
    await stranger.stop();
  }
});
