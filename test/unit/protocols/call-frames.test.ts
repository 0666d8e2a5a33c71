import assert from 'node:assert/strict';
import { duplexPair } from 'node:stream';
import { test } from 'node:test';
import { streamOf } from '../../../protocols/call-link/socket-stream.ts';
import { BATCH_BYTES, batchWriter } from '../../../protocols/invoke/frames.ts';
import { InvokeRequest, InvokeResponse, MAX_FRAME_BYTES } from '../../../protocols/invoke/index.ts';
import { MAX_VALUE_BYTES } from '../../../protocols/schema/function.ts';
import { encode } from '../../../protocols/wire/codec.ts';
import { StreamReader } from '../../../protocols/wire/reader.ts';
import { frame } from '../../../protocols/wire/writer.ts';
import { settled } from '../../support/fake-clock.ts';

const SIZES = [0, 1, BATCH_BYTES - 1, BATCH_BYTES, 3 * BATCH_BYTES + 7, MAX_VALUE_BYTES];
const TASK_ID = '0'.repeat(32);

const requestOf = (size: number) => ({
  id: size,
  taskId: TASK_ID,
  call: { requestId: 'r', event: Buffer.alloc(size, 'event'), qualifier: 'live' },
});
const responseOf = (size: number) => ({
  id: size,
  result: { type: 'value' as const, value: Buffer.alloc(size, 'value'), durationMs: 1.5 },
});

function setUp() {
  const [near, far] = duplexPair();
  const writes: Buffer[] = [];
  far.on('data', (bytes) => writes.push(bytes));
  return { stream: streamOf(near), writes };
}

test('a frame has the same bytes whether or not its payload is copied, and no write is large', async () => {
  const { stream, writes } = setUp();
  SIZES.map(requestOf).forEach(batchWriter(stream, InvokeRequest, queueMicrotask));
  await settled();
  SIZES.map(responseOf).forEach(batchWriter(stream, InvokeResponse, queueMicrotask));
  await settled();
  const expected = [
    ...SIZES.map((size) => frame(encode(InvokeRequest, requestOf(size)))),
    ...SIZES.map((size) => frame(encode(InvokeResponse, responseOf(size)))),
  ];
  assert.ok(Buffer.concat(writes).equals(Buffer.concat(expected)));
  assert.equal(Math.max(...writes.map(({ length }) => length)), BATCH_BYTES);
});

test('the small frames of one turn share a write', async () => {
  const { stream, writes } = setUp();
  [1, 2, 3].map(requestOf).forEach(batchWriter(stream, InvokeRequest, queueMicrotask));
  await settled();
  assert.equal(writes.length, 1);
});

test('a frame that is sent while another is being written follows it', async () => {
  const { stream, writes } = setUp();
  const send = batchWriter(stream, InvokeRequest, (flush) => flush());
  const requests = [3 * BATCH_BYTES, 1].map(requestOf);
  requests.forEach(send);
  await settled();
  const expected = requests.map((request) => frame(encode(InvokeRequest, request)));
  assert.ok(Buffer.concat(writes).equals(Buffer.concat(expected)));
});

test('a payload above its limit is refused before anything is written', async () => {
  const { stream, writes } = setUp();
  const send = batchWriter(stream, InvokeResponse, queueMicrotask);
  assert.throws(() => send(responseOf(MAX_VALUE_BYTES + 1)), { code: 'MALFORMED' });
  await settled();
  assert.deepEqual(writes, []);
});

test('a gathered frame is whole, and a truncated or oversized one is an error', async () => {
  const readerOf = (bytes: Uint8Array) => {
    const [near, far] = duplexPair();
    for (let at = 0; at < bytes.length; at += 50_000) far.write(bytes.subarray(at, at + 50_000));
    far.end();
    return new StreamReader(streamOf(near));
  };
  const payloads = SIZES.map((size) => Buffer.alloc(size, 'frame'));
  const reader = readerOf(Buffer.concat(payloads.map((payload) => frame(payload))));
  for (const payload of payloads)
    assert.ok(payload.equals((await reader.gatheredFrame(MAX_FRAME_BYTES)) ?? assert.fail()));
  assert.equal(await reader.gatheredFrame(MAX_FRAME_BYTES), null);

  const large = frame(Buffer.alloc(MAX_VALUE_BYTES));
  await assert.rejects(readerOf(large.subarray(0, -1)).gatheredFrame(MAX_FRAME_BYTES), { code: 'TRUNCATED' });
  await assert.rejects(readerOf(large).gatheredFrame(MAX_VALUE_BYTES - 1), { code: 'TOO_LARGE' });
});

test('the middle of a large payload is written without a copy', async (t) => {
  const { stream } = setUp();
  const { mock } = t.mock.method(stream, 'send');
  const request = requestOf(3 * BATCH_BYTES);
  const response = responseOf(3 * BATCH_BYTES);
  batchWriter(stream, InvokeRequest, queueMicrotask)(request);
  await settled();
  batchWriter(stream, InvokeResponse, queueMicrotask)(response);
  await settled();
  const sent = mock.calls.map((call) => (call.arguments[0] as Uint8Array).buffer);
  for (const { buffer } of [request.call.event, response.result.value])
    assert.equal(sent.filter((each) => each === buffer).length, 2);
});

test('frames that exactly fill a write are followed by no empty one', async (t) => {
  const { stream } = setUp();
  const { mock } = t.mock.method(stream, 'send');
  const overhead = frame(encode(InvokeRequest, requestOf(60_000))).length - 60_000;
  batchWriter(stream, InvokeRequest, queueMicrotask)(requestOf(BATCH_BYTES - overhead));
  await settled();
  assert.deepEqual(
    mock.calls.map((call) => call.arguments[0].length),
    [BATCH_BYTES],
  );
});
