/** Real hosts, because the mesh uses private fields of libp2p's listeners, connections and gossipsub. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { generateKeyPair } from '@libp2p/crypto/keys';
import { allowTopics, createHost, limitStreams } from '../../../../../node/cluster/mesh/libp2p-settings.ts';
import { eventually } from '../../../../support/eventually.ts';

async function startHost(t: TestContext) {
  const privateKey = await generateKeyPair('Ed25519');
  const options = {
    privateKey,
    listen: ['/ip4/127.0.0.1/tcp/0'],
    gater: {},
    userAgent: 'test',
    onCallLink() {},
  };
  const host = await createHost(options, (components) => components);
  t.after(() => host.stop());
  await host.start();
  return host;
}

test('libp2p hosts connect, and gossipsub accepts only the topics that were allowed after its start', async (t) => {
  const host = await startHost(t);
  const peer = await startHost(t);
  const { gossip } = host.services;
  allowTopics(gossip, ['allowed']);
  peer.services.gossip.subscribe('other');
  peer.services.gossip.subscribe('allowed');
  const connection = await peer.dial(host.getMultiaddrs());
  limitStreams(connection, true);
  await peer.services.identify.identify(connection);
  await eventually('the subscription arrives', () => gossip.getSubscribers('allowed').length === 1);
  assert.deepEqual(gossip.getSubscribers('other'), []);
});
