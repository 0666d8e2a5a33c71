/** The stream that a JavaScript handler writes to. test/system/cluster/streaming.test.ts has real processes. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { Channel, ReceivedCall } from '../../../../../node/code/runtimes/javascript/channel.ts';
import {
  createResponseStream,
  defineAwsLambda,
  isStreaming,
  outletOf,
} from '../../../../../node/code/runtimes/javascript/response-stream.ts';
import { JsonText } from '../../../../../node/code/runtimes/javascript/results.ts';
import { MAX_CHUNK_BYTES, ReceiveWindow, WINDOW_BYTES } from '../../../../../protocols/stream/flow.ts';
import { settled } from '../../../../support/fake-clock.ts';

const MAX_VALUE_BYTES = 8;

function open(mayStream: boolean, handler: object = {}) {
  const frames: [kind: string, body: string][] = [];
  const worker = { waits: 0, signal: (_kind: 'ack' | 'cancel', _bytes: number): void => {} };
  const channel: Pick<Channel, 'sendInStream' | 'awaitSignal' | 'openStream'> = {
    sendInStream: (_id, kind, body) => void frames.push([kind, Buffer.from(body).toString()]),
    awaitSignal: () => void worker.waits++,
    openStream: (_id, signal) => void Object.assign(worker, { signal }),
  };
  const outlet = outletOf({ id: '1', mayStream } as ReceivedCall, channel as Channel, MAX_VALUE_BYTES);
  return { ...createResponseStream(handler, outlet), frames, worker };
}

function awsLambda(t: TestContext) {
  t.after(() => Reflect.deleteProperty(globalThis, 'awslambda'));
  defineAwsLambda();
  return Reflect.get(globalThis, 'awslambda');
}

test('a stream sends its content type once, then its chunks with objects as JSON, then its end', async () => {
  const { stream, value, frames } = open(true);
  assert.throws(() => stream.setContentType('a\nb'), /ASCII/);
  stream.setContentType('text/plain');
  for (const chunk of ['a', Buffer.from('b'), { c: 1 }]) stream.write(chunk);
  assert.throws(() => stream.setContentType('text/html'), /before the first write/);
  stream.end();
  await value;
  assert.deepEqual(frames.map(String), ['head,text/plain', 'data,a', 'data,b', 'data,{"c":1}', 'end,']);
});

test('a prelude precedes the first chunk, or the end of an empty stream', async (t) => {
  const { HttpResponseStream, streamifyResponse } = awsLambda(t);
  const handler = streamifyResponse({}, { highWaterMark: 5 });
  assert.deepEqual([isStreaming(handler), isStreaming({})], [true, false]);
  for (const [prelude, body] of [
    [{ statusCode: 201 }, 'a'],
    [undefined, undefined],
  ]) {
    const { stream, value, frames } = open(true, handler);
    assert.equal(stream.writableHighWaterMark, 5);
    HttpResponseStream.from(stream, prelude).end(body);
    await value;
    assert.deepEqual(frames, [
      ['head', 'application/vnd.awslambda.http-integration-response'],
      ['data', `${JSON.stringify(prelude ?? {})}${'\0'.repeat(8)}${body ?? ''}`],
      ['end', ''],
    ]);
  }
});

test("the global awslambda can be turned off with AWS's variable", (t) => {
  process.env.AWS_LAMBDA_NODEJS_NO_GLOBAL_AWSLAMBDA = 'true';
  t.after(() => delete process.env.AWS_LAMBDA_NODEJS_NO_GLOBAL_AWSLAMBDA);
  assert.equal(awsLambda(t), undefined);
});

test("a stream fills the worker's window exactly, and goes on with each acknowledgement", async () => {
  for (const length of [768, 2 * WINDOW_BYTES]) {
    const { stream, value, frames, worker } = open(true);
    const body = 'abc'.repeat(WINDOW_BYTES);
    for (let at = 0; at < body.length; at += length) stream.write(body.slice(at, at + length));
    stream.end();
    const window = new ReceiveWindow((bytes) => worker.signal('ack', bytes));
    let received = '';
    let rounds = 0;
    for (await settled(); frames.length > 0; await settled()) {
      const isLast = frames.at(-1)?.[0] === 'end';
      for (const [, chunk] of frames.splice(0).filter(([kind]) => kind === 'data')) {
        assert.ok(!window.isFull && chunk.length <= MAX_CHUNK_BYTES);
        window.received(Buffer.from(chunk), false);
        received += chunk;
      }
      if (!isLast) assert.deepEqual([window.isFull, worker.waits], [true, ++rounds]);
      window.drained();
    }
    assert.ok(received === body);
    await value;
  }
});

test('a cancelled stream is destroyed, and fails its call', async () => {
  const { stream, value, worker } = open(true);
  worker.signal('cancel', 0);
  assert.ok(stream.destroyed);
  await settled();
  await assert.rejects(value, /destroyed before its end/);
});

test('for a caller that takes no stream, the body becomes a JSON value or a string, up to a limit', async () => {
  const valueOfBody = (...chunks: (string | Buffer)[]) => {
    const { stream, value } = open(false);
    for (const chunk of chunks) stream.write(chunk);
    stream.end();
    return value;
  };
  assert.deepEqual(await valueOfBody('[1,', '2]'), new JsonText('[1,2]'));
  assert.deepEqual(await valueOfBody(), new JsonText('null'));
  assert.equal(await valueOfBody('abcd', 'efgh'), 'abcdefgh');
  await assert.rejects(valueOfBody('abcd', 'efghi'), /over the limit/);
  await assert.rejects(valueOfBody(Buffer.of(0xff)), /binary/);
});
