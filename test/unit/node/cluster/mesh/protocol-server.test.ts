/**
 * Tests that messages on open streams are authorized. A stream can stay open after its peer is removed or rejected.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Connection, Libp2p, StreamHandler } from '@libp2p/interface';
import {
  ProtocolServer,
  type ProtocolServerDependencies,
} from '../../../../../node/cluster/mesh/protocol-server.ts';
import { CONTROL_PROTOCOL } from '../../../../../protocols/control/index.ts';
import { FrameKind, LINK_PROTOCOL } from '../../../../../protocols/link/index.ts';
import { ControlRequest } from '../../../../../protocols/schema/messages.ts';
import { encode } from '../../../../../protocols/wire/codec.ts';
import { frame } from '../../../../../protocols/wire/writer.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { FakeStream } from '../../../../support/fake-stream.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

/** A node that serves one peer. The test opens that peer's streams. */
async function serve() {
  const peer = { isMember: true, isBlocked: false };
  const frames: number[] = [];
  const asked: ControlRequest[] = [];
  const handlers = new Map<string, StreamHandler>();
  const host = {
    handle: async (protocol: string, handler: StreamHandler) => handlers.set(protocol, handler),
  };
  const dependencies = {
    clock: new FakeClock(),
    logger: silentLogger,
    table: { isMember: () => peer.isMember, recordActivity: () => {} },
    watch: { recordActivity: () => {} },
    duplicates: { admits: async () => true, isBlocked: () => peer.isBlocked },
    handlers: {
      onRaftFrame: (_from: string, payload: Uint8Array) => frames.push(payload[0] ?? -1),
      onControl: async (_from: string, request: ControlRequest) => {
        asked.push(request);
        return { type: 'ok' };
      },
    },
  };
  await new ProtocolServer({ self: 'self' }, dependencies as unknown as ProtocolServerDependencies).register(
    host as unknown as Libp2p,
  );
  const connection = { remotePeer: 'peer' } as unknown as Connection;
  const open = async (protocol: string): Promise<FakeStream> => {
    const stream = new FakeStream();
    void handlers.get(protocol)?.(stream.stream, connection);
    await settled();
    return stream;
  };
  return { peer, frames, asked, open };
}

test('Raft frames from a removed or duplicate peer are ignored on a link that is still open', async () => {
  const { peer, frames, open } = await serve();
  const link = await open(LINK_PROTOCOL);
  const say = async (number: number) => {
    link.say(frame(Uint8Array.of(FrameKind.RAFT, number)));
    await settled();
  };
  await say(1);
  peer.isMember = false;
  await say(2);
  Object.assign(peer, { isMember: true, isBlocked: true });
  await say(3);
  peer.isBlocked = false;
  await say(4);
  assert.deepEqual(frames, [1, 4]);
});

test('the memory for incomplete requests is bounded across all streams of a member', async () => {
  const { open } = await serve();
  const streams = await Promise.all(Array.from({ length: 12 }, () => open(CONTROL_PROTOCOL)));
  // All but the last byte of a request of the maximum size.
  const unfinished = frame(new Uint8Array(8 * 1024 ** 2)).subarray(0, -1);
  for (const stream of streams) stream.say(unfinished);
  assert.equal(streams.filter(({ status }) => status === 'open').length, 7);
  for (const stream of streams) if (stream.status === 'open') stream.abort(new Error('given up'));
});

test('RPCs from a removed or duplicate peer are rejected on a stream that is still open', async () => {
  for (const change of [{ isMember: false }, { isBlocked: true }]) {
    const { peer, asked, open } = await serve();
    const stream = await open(CONTROL_PROTOCOL);
    const ask = async () => {
      stream.say(frame(encode(ControlRequest, { type: 'held', masterTerm: 1 })));
      await settled();
    };
    await ask();
    await ask();
    assert.deepEqual([asked.length, stream.status], [2, 'open']);
    Object.assign(peer, change);
    await ask();
    assert.deepEqual([asked.length, stream.status], [2, 'aborted']);
  }
});
