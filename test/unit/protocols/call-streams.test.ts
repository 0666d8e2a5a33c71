/** Both ends of the protocol for streamed calls, joined in memory. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { duplexPair, PassThrough } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { test } from 'node:test';
import { DetachableStream } from '../../../node/calls/routing/detachable-stream.ts';
import { streamOf } from '../../../protocols/call-link/socket-stream.ts';
import type { CallStream, RequestHead, StreamProducer } from '../../../protocols/schema/call-stream.ts';
import { type Call, type CallResult, NODE_LOST } from '../../../protocols/schema/invocation.ts';
import { RemoteCall, StreamClient } from '../../../protocols/stream/client.ts';
import {
  chunksOf,
  MAX_CHUNK_BYTES,
  ReceiveWindow,
  SendWindow,
  WINDOW_BYTES,
} from '../../../protocols/stream/flow.ts';
import { RemoteClient, serveStreams } from '../../../protocols/stream/handler.ts';
import { ByteBudget } from '../../../protocols/wire/budget.ts';
import { eventually } from '../../support/eventually.ts';
import { settled } from '../../support/fake-clock.ts';

const REQUEST: RequestHead = { method: 'PUT', target: '/', headers: [], input: 'body' };
const HEAD = { status: 200, headers: [] };
const CHUNK = Buffer.alloc(MAX_CHUNK_BYTES, 'abc');
/** A chunk that takes `bytes` of a window. */
const costing = (bytes: number) => Buffer.alloc(bytes - 256);

function clientOf(request: RequestHead | null) {
  const client = { steps: [] as string[], bytes: 0, hasRoom: true, producer: null as StreamProducer | null };
  const input = new PassThrough();
  const stream: CallStream = {
    request,
    attach(producer) {
      client.producer = producer;
      client.steps.push('attach');
    },
    openInput: () => input,
    begin: ({ status }) => client.steps.push(`begin ${status}`),
    write(chunk) {
      client.bytes += chunk.length;
      return client.hasRoom;
    },
    end: () => client.steps.push('end'),
  };
  return { client, input, stream };
}

function join(request: RequestHead | null) {
  const { client, input, stream } = clientOf(request);
  const host: RemoteClient = new RemoteClient(1, request, (part) => queueMicrotask(() => call.receive(part)));
  const call = new RemoteCall(1, stream, (part) => queueMicrotask(() => host.receive(part)));
  const signals: string[] = [];
  const attach = () =>
    host.attach({ onDrain: () => signals.push('drain'), onCancel: () => signals.push('cancel') });
  return { client, input, host, call, signals, attach };
}

test('a small body travels with its call, so that the host can send it again', async () => {
  for (const [body, isInline] of [
    [CHUNK, true],
    [Buffer.alloc(MAX_CHUNK_BYTES + 1), false],
    [null, false],
  ] as const) {
    const [near, far] = duplexPair();
    let arrived: Uint8Array | null | undefined;
    void serveStreams(streamOf(far), {
      soon: queueMicrotask,
      budget: new ByteBudget(2 ** 24),
      async onCall(_task, { stream }) {
        arrived = stream?.wholeInput?.();
        return { type: 'not-started', message: 'seen' };
      },
    }).catch(() => undefined);
    const stream = new DetachableStream({ ...clientOf(REQUEST).stream, wholeInput: () => body });
    await new StreamClient(streamOf(near), queueMicrotask).call('t', {
      requestId: 'r',
      event: Buffer.of(1),
      stream,
    });
    assert.deepEqual(arrived && Buffer.from(arrived), isInline ? body : undefined);
    near.destroy();
  }
});

test('a window is full at its exact size, and is acknowledged in quarters', () => {
  const lengths = (size: number) => Array.from(chunksOf(Buffer.alloc(size)), ({ length }) => length);
  assert.deepEqual([0, MAX_CHUNK_BYTES, MAX_CHUNK_BYTES + 1].map(lengths), [
    [],
    [MAX_CHUNK_BYTES],
    [MAX_CHUNK_BYTES, 1],
  ]);
  const quarter = WINDOW_BYTES / 4;
  const sender = new SendWindow(() => {});
  assert.deepEqual(
    [1, 2, 3, 4].map(() => sender.write(costing(quarter))),
    [true, true, true, false],
  );
  assert.deepEqual([sender.acknowledge(0), sender.acknowledge(1)], [false, true]);
  const acknowledged: number[] = [];
  const receiver = new ReceiveWindow((bytes) => acknowledged.push(bytes));
  for (const bytes of [quarter - 300, 300, 300]) receiver.received(costing(bytes), true);
  receiver.received(costing(WINDOW_BYTES - 300), false);
  assert.deepEqual([acknowledged, receiver.isFull], [[quarter], true]);
});

test('a remote response waits for a slow client, and goes on when the client has room', async () => {
  const { client, host, signals, attach } = join(null);
  attach();
  client.hasRoom = false;
  host.begin(HEAD);
  assert.deepEqual(
    [1, 2, 3, 4].map(() => host.write(CHUNK)),
    [true, true, true, false],
  );
  await settled();
  host.receive({ id: 1, type: 'ack', bytes: 1 });
  assert.deepEqual([client.bytes, signals], [WINDOW_BYTES, []]);
  client.producer?.onDrain();
  host.end();
  await settled();
  assert.deepEqual([client.steps, signals], [['attach', 'begin 200', 'end'], ['drain']]);
});

test("a server's call can be cancelled before it starts, and a handler's once it streams", async () => {
  assert.deepEqual(join(null).client.steps, []);
  const { client, host, signals, attach } = join(REQUEST);
  client.producer?.onCancel();
  await settled();
  attach();
  client.producer?.onCancel();
  host.begin(HEAD);
  await settled();
  assert.deepEqual(
    [signals, client.steps],
    [
      ['cancel', 'cancel'],
      ['attach', 'begin 200'],
    ],
  );
});

test('an upload waits for a slow process, arrives whole, and stops with its call', async () => {
  const { input, host } = join(REQUEST);
  for (let count = 0; count < 20; count++) input.write(CHUNK);
  input.end();
  const received = host.openInput();
  for (let turn = 0; turn < 3; turn++) await settled();
  assert.ok(input.isPaused() && received.readableLength <= 2 * WINDOW_BYTES);
  assert.ok((await buffer(received)).equals(Buffer.concat(Array(20).fill(CHUNK))));
  const ended = join(REQUEST);
  const unread = ended.host.openInput();
  await settled();
  ended.call.close();
  ended.input.write('late');
  await settled();
  assert.equal(unread.readableLength, 0);
});

test('input that was not asked for, or that ignores its window, is a protocol error', () => {
  const host = new RemoteClient(1, REQUEST, () => {});
  const send = () => host.receive({ id: 1, type: 'data', chunk: CHUNK });
  assert.throws(send, { code: 'MALFORMED' });
  host.openInput();
  for (let bytes = 0; bytes <= 16 * WINDOW_BYTES; bytes += CHUNK.length) send();
  assert.throws(send, { code: 'TOO_LARGE' });
});

test('calls share a connection, and its end fails them for the caller and cancels them for the host', async () => {
  const [near, far] = duplexPair();
  const soon = (task: () => void) => void setImmediate(task);
  const hosted: { readonly call: Call; readonly finish: (result: CallResult) => void }[] = [];
  const served = serveStreams(streamOf(far), {
    soon,
    budget: new ByteBudget(2 ** 20),
    onCall: (_taskId, call) => new Promise((finish) => hosted.push({ call, finish })),
  });
  const link = new StreamClient(streamOf(near), soon);
  const call = (stream?: CallStream) =>
    link.call('0'.repeat(32), { requestId: 'r', event: Buffer.from('1'), ...(stream && { stream }) });
  await assert.rejects(call(), /without a stream/);
  const clients = [clientOf(REQUEST), clientOf(REQUEST)] as const;
  const [finished, lost] = clients.map(({ stream }) => call(stream));
  await eventually('both calls', () => hosted.length === 2);
  const cancelled: number[] = [];
  for (const [index, { call }] of hosted.entries())
    call.stream?.attach({ onDrain() {}, onCancel: () => cancelled.push(index) });
  clients[0].input.write('abc');
  const [chunk] = await once(hosted[0]?.call.stream?.openInput() ?? assert.fail(), 'data');
  hosted[0]?.call.stream?.write(chunk);
  hosted[0]?.finish({ type: 'value', value: Buffer.from('1'), durationMs: 1 });
  assert.equal((await finished)?.type, 'value');
  assert.deepEqual([clients[0].client.bytes, clients[0].input.listenerCount('data')], [3, 0]);
  near.end();
  await served;
  assert.deepEqual([await lost, cancelled], [NODE_LOST, [1]]);
  assert.equal((await call(clientOf(null).stream)).type, 'not-started');
});

test('a head that cannot be encoded ends the stream, and throws nothing at its producer', async () => {
  const [near, far] = duplexPair();
  const hosted = streamOf(far);
  const began = Promise.withResolvers<void>();
  void serveStreams(hosted, {
    soon: queueMicrotask,
    budget: new ByteBudget(2 ** 24),
    onCall(_taskId, { stream }) {
      void Promise.resolve()
        .then(() => stream?.begin({ status: 1000, headers: [] }))
        .then(began.resolve, began.reject);
      return new Promise(() => {});
    },
  }).catch(() => {});
  void new StreamClient(streamOf(near), queueMicrotask).call('t', {
    requestId: 'r',
    event: Buffer.of(1),
    stream: clientOf(null).stream,
  });
  await began.promise;
  assert.notEqual(hosted.status, 'open');
  near.destroy();
});
