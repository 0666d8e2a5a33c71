import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { generateKeyPair } from '@libp2p/crypto/keys';
import type { Connection, Libp2p, Stream } from '@libp2p/interface';
import { multiaddr } from '@multiformats/multiaddr';
import type { Clock } from '../../../../../node/base/lib/ports.ts';
import { systemClock } from '../../../../../node/base/os/adapters.ts';
import {
  createDialler,
  MAX_UNAUTHENTICATED,
  STREAM_LIMITS,
  UNAUTHENTICATED_STREAMS,
  UNAUTHENTICATED_TIMEOUT_MS,
} from '../../../../../node/cluster/mesh/libp2p-settings.ts';
import { BLOB_PROTOCOL } from '../../../../../protocols/blob/index.ts';
import { CONTROL_PROTOCOL } from '../../../../../protocols/control/index.ts';
import { HTTP_PROTOCOL } from '../../../../../protocols/http/index.ts';
import { requestInspection } from '../../../../../protocols/inspect/client.ts';
import { INSPECT_PROTOCOL } from '../../../../../protocols/inspect/index.ts';
import { JOIN_PROTOCOL } from '../../../../../protocols/join/index.ts';
import { LINK_PROTOCOL } from '../../../../../protocols/link/index.ts';
import { Fleet, type Node } from './fleet.ts';

/** A program that speaks libp2p but was never admitted. */
class UnauthenticatedPeer implements AsyncDisposable {
  readonly host: Libp2p;
  private constructor(host: Libp2p) {
    this.host = host;
  }
  static async arrive(): Promise<UnauthenticatedPeer> {
    const host = await createDialler(await generateKeyPair('Ed25519'));
    await host.start();
    return new UnauthenticatedPeer(host);
  }
  dial({ mesh }: Node): Promise<Connection> {
    return this.host.dial(multiaddr(mesh.addresses()[0] ?? ''), { force: true });
  }
  async [Symbol.asyncDispose]() {
    await this.host.stop();
  }
}

function ended(stream: Stream): Promise<unknown> {
  return stream.status === 'open'
    ? new Promise((resolve) => stream.addEventListener('close', resolve, { once: true }))
    : Promise.resolve();
}

for (const protocol of [CONTROL_PROTOCOL, LINK_PROTOCOL, BLOB_PROTOCOL, HTTP_PROTOCOL]) {
  test(`a non-member's ${protocol} stream is reset without being read`, async () => {
    await using fleet = await Fleet.of(1);
    await using stranger = await UnauthenticatedPeer.arrive();
    const node = fleet.at(0);
    let called = false;
    node.recorder.control = async () => {
      called = true;
      return { type: 'ok' };
    };
    node.recorder.http = () => {
      called = true;
    };
    const connection = await stranger.dial(node);
    const stream = await connection.newStream(protocol);
    await ended(stream);
    assert.equal(stream.status, 'reset');
    assert.equal(called, false);
    assert.deepEqual(node.recorder.frames, []);
  });
}

test('a non-member that claims to be a member cannot inspect the node', async () => {
  await using fleet = await Fleet.of(1);
  await using stranger = await UnauthenticatedPeer.arrive();
  const connection = await stranger.dial(fleet.at(0));
  const stream = await connection.newStream(INSPECT_PROTOCOL);
  const options = { credential: null, self: '', peer: '' };
  await assert.rejects(requestInspection(stream, options, { timers: systemClock }), { code: 'RESET' });
});

test('a non-member that does not join is disconnected after ten seconds', async () => {
  const limits: (() => void)[] = [];
  const clock: Clock = {
    ...systemClock,
    after(delayMs, task) {
      if (delayMs !== UNAUTHENTICATED_TIMEOUT_MS) return systemClock.after(delayMs, task);
      limits.push(task);
      return () => {};
    },
  };
  await using fleet = await Fleet.of(1, { clock });
  await using stranger = await UnauthenticatedPeer.arrive();
  const connection = await stranger.dial(fleet.at(0));
  // Wait for the node to reset a stream, which shows that the node has seen the connection.
  await ended(await connection.newStream(CONTROL_PROTOCOL));
  const closed = once(connection as unknown as EventTarget, 'close');
  for (const limit of limits) limit();
  await closed;
});

test('when non-members fill all connection slots, a new connection evicts the oldest', async () => {
  // Disable the timeout, so that only eviction can close a connection.
  const clock: Clock = {
    ...systemClock,
    after: (delayMs, task) =>
      delayMs === UNAUTHENTICATED_TIMEOUT_MS ? () => {} : systemClock.after(delayMs, task),
  };
  await using fleet = await Fleet.of(2, { clock });
  await using stranger = await UnauthenticatedPeer.arrive();
  // All connections can use the same peer id, because the limit counts connections and not peers.
  const first = await arrive(stranger, fleet.at(0));
  const gone = once(first as unknown as EventTarget, 'close');
  const rest: Connection[] = [];
  for (let count = 1; count < MAX_UNAUTHENTICATED; count += 1) rest.push(await arrive(stranger, fleet.at(0)));
  assert.equal(first.status, 'open');
  await using late = await UnauthenticatedPeer.arrive();
  const lateOne = await arrive(late, fleet.at(0));
  await gone;
  assert.ok(rest.every(({ status }) => status === 'open'));
  assert.equal(lateOne.status, 'open');
  await fleet.form();
  assert.ok(
    rest.every(({ status }) => status === 'open'),
    'a member takes no place of a stranger',
  );
});

test('a non-member may open only a few streams, but a member may open many', async () => {
  await using fleet = await Fleet.of(1);
  await using stranger = await UnauthenticatedPeer.arrive();
  const node = fleet.at(0);
  const connection = await arrive(stranger, node);
  // Open raw muxer streams, which never negotiate a protocol.
  const openMany = async (): Promise<number> => {
    const { muxer } = connection as Connection & { readonly muxer: { createStream(): Promise<Stream> } };
    const silent: Stream[] = [];
    for (let count = 0; count < 100; count += 1) silent.push(await muxer.createStream());
    // Streams are handled in order, so this stream completes after all of the raw streams.
    const last = await connection.newStream(INSPECT_PROTOCOL).catch(() => null);
    last?.abort(new Error('answered'));
    return silent.filter(({ status }) => status === 'open').length;
  };
  const few = await openMany();
  // An earlier stream may still be closing.
  assert.ok(few <= UNAUTHENTICATED_STREAMS + 1, `${few} streams`);
  node.mesh.setCluster('test', [...fleet.known(), { id: stranger.host.peerId.toString(), addresses: [] }]);
  assert.equal(await openMany(), 100);
});

test('a member may have only a few link, join and inspect streams open at a time', async () => {
  await using fleet = await Fleet.of(1);
  await using member = await UnauthenticatedPeer.arrive();
  const node = fleet.at(0);
  node.mesh.setCluster('test', [...fleet.known(), { id: member.host.peerId.toString(), addresses: [] }]);
  const connection = await member.dial(node);
  for (const [protocol, { maxInboundStreams }] of [
    [LINK_PROTOCOL, STREAM_LIMITS.link],
    [JOIN_PROTOCOL, STREAM_LIMITS.join],
    [INSPECT_PROTOCOL, STREAM_LIMITS.inspect],
  ] as const) {
    assert.ok(maxInboundStreams <= 4, protocol);
    const streams: Stream[] = [];
    for (let count = 0; count <= maxInboundStreams; count += 1)
      streams.push(await connection.newStream(protocol, { maxOutboundStreams: 99 }));
    const [last] = streams.splice(-1) as [Stream];
    await ended(last);
    assert.ok(
      streams.every(({ status }) => status === 'open'),
      protocol,
    );
  }
});

test('an unauthenticated peer that sends too much data is disconnected', async () => {
  await using fleet = await Fleet.of(1);
  await using stranger = await UnauthenticatedPeer.arrive();
  const connection = await arrive(stranger, fleet.at(0));
  const closed = once(connection as unknown as EventTarget, 'close');
  const flood = async () => {
    for (;;) {
      const stream = await connection.newStream(JOIN_PROTOCOL);
      stream.send(new Uint8Array(200 * 1024));
      await ended(stream);
    }
  };
  flood().catch(() => {});
  await closed;
});

/** Connects, and waits until the other end has seen the connection. */
async function arrive(stranger: UnauthenticatedPeer, node: Node): Promise<Connection> {
  const connection = await stranger.dial(node);
  await ended(await connection.newStream(CONTROL_PROTOCOL));
  return connection;
}

test('a removed member is disconnected and its RPCs fail', async () => {
  // A second connection may arrive after the member's removal. That connection counts as unauthenticated and closes
  // after this timeout.
  const clock: Clock = {
    ...systemClock,
    after: (delayMs, task) => systemClock.after(delayMs === UNAUTHENTICATED_TIMEOUT_MS ? 20 : delayMs, task),
  };
  await using fleet = await Fleet.of(2, { clock });
  await fleet.form();
  const node = fleet.at(0);
  const removed = fleet.at(1);
  node.mesh.setCluster('test', []);
  await removed.recorder.until(() => !removed.recorder.isConnected(node.mesh.id));
  assert.deepEqual(node.mesh.peers(), []);
  node.recorder.control = () => assert.fail('a call of a former member was served');
  assert.equal((await removed.mesh.call(node.mesh.id, { type: 'held', masterTerm: 1 })).ok, false);
});
