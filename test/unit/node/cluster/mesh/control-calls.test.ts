/** RPC streams are reused. RPCs must also work with older members, which close each stream after one response. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Connection, Stream } from '@libp2p/interface';
import { streamPair } from '@libp2p/utils';
import { ControlCalls } from '../../../../../node/cluster/mesh/control-calls.ts';
import { serveControl } from '../../../../../protocols/control/handler.ts';
import { MAX_FRAME_BYTES } from '../../../../../protocols/control/index.ts';
import { ControlRequest, ControlResponse } from '../../../../../protocols/schema/messages.ts';
import { readMessage, sendMessage } from '../../../../../protocols/wire/codec.ts';
import { StreamReader } from '../../../../../protocols/wire/reader.ts';
import { finishWriting } from '../../../../../protocols/wire/writer.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';

const REQUEST = { type: 'held', masterTerm: 1 } as const;
const OK = { type: 'ok' } as const;

/** Creates an RPC client for a fake member that handles each stream with `serve`. Records the opened streams. */
function callsTo(serve: (stream: Stream) => Promise<void>) {
  const clock = new FakeClock();
  const streams: Stream[] = [];
  const newStream = async () => {
    const [near, far] = await streamPair();
    streams.push(near);
    void serve(far).catch((error: Error) => far.abort(error));
    return near;
  };
  const connection = { newStream } as unknown as Connection;
  const calls = new ControlCalls({ clock });
  return { clock, streams, call: () => calls.call(connection, REQUEST, {}) };
}

const present = (stream: Stream) =>
  serveControl(stream, { timers: new FakeClock(), onRequest: async () => OK });

test('sequential RPCs share a stream, and each concurrent RPC gets its own stream', async () => {
  const { call, streams } = callsTo(present);
  for (let count = 0; count < 3; count++) assert.deepEqual(await call(), OK);
  assert.equal(streams.length, 1);
  await Promise.all(Array.from({ length: 70 }, call));
  assert.equal(streams.length, 70);
  const open = () => streams.filter(({ writeStatus }) => writeStatus === 'writable').length;
  assert.equal(open(), 64, 'no more are kept');
  await Promise.all(Array.from({ length: 64 }, call));
  assert.equal(streams.length, 70);
});

test('a pooled RPC stream is closed after ten idle seconds', async () => {
  const { call, streams, clock } = callsTo(present);
  await call();
  clock.advance(9_999);
  await call();
  assert.equal(streams.length, 1);
  clock.advance(10_000);
  await settled();
  assert.equal(streams[0]?.status, 'closed');
  assert.deepEqual(await call(), OK);
  assert.equal(streams.length, 2);
});

test('an RPC is retried on a new stream if the member closed the pooled stream', async () => {
  for (const isLate of [false, true]) {
    const { call, streams } = callsTo(async (stream) => {
      const reader = new StreamReader(stream);
      await readMessage(reader, ControlRequest, MAX_FRAME_BYTES);
      await sendMessage(stream, ControlResponse, OK, MAX_FRAME_BYTES);
      // The next request may already be in flight when the stream closes.
      if (isLate) await reader.chunk();
      await finishWriting(stream);
    });
    assert.deepEqual(await call(), OK);
    await settled();
    assert.deepEqual(await call(), OK);
    assert.equal(streams.length, 2);
  }
});

test('a failed RPC is not retried, and its stream is not reused', async () => {
  let asked = 0;
  const { call, streams } = callsTo((stream) =>
    serveControl(stream, {
      timers: new FakeClock(),
      onRequest: async () => {
        asked += 1;
        if (asked === 2) throw new Error('a fault of the handler');
        return OK;
      },
    }),
  );
  await call();
  await assert.rejects(call(), { code: 'RESET' });
  assert.equal(asked, 2);
  assert.deepEqual(await call(), OK);
  assert.equal(streams.length, 2);
});
