/** What a client gets for each way in which a function's stream can begin, go on and end. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EventStream } from '../../../../../node/calls/entries/lambda/response-streams.ts';
import { ClientStream, PRELUDE_TYPE } from '../../../../../node/calls/entries/urls/client-stream.ts';
import type { Header, RequestHead } from '../../../../../protocols/schema/call-stream.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { recordedExchange } from '../../../../support/recorded-exchange.ts';

const REQUEST: RequestHead = { method: 'GET', target: '/', headers: [], input: 'none' };
const LENGTH: Header[] = [['content-length', '3']];
const WITH_PRELUDE: Header[] = [['content-type', PRELUDE_TYPE]];
const DELIMITER = '\0'.repeat(8);

function open(request: RequestHead | null = REQUEST) {
  const { exchange, client } = recordedExchange(request?.method);
  const decorate = (headers: readonly Header[]): Header[] => [...headers, ['own', '1']];
  const stream = new ClientStream(exchange, { request, decorate, clock: new FakeClock(7) });
  const attach = (name = '') =>
    stream.attach({
      onDrain: () => client.steps.push(`drain${name}`),
      onCancel: () => client.steps.push(`cancel${name}`),
    });
  /** Sends a whole response, and returns what has happened. */
  function respond(status: number, headers: Header[], ...chunks: string[]): string {
    attach();
    stream.begin({ status, headers });
    for (const chunk of chunks) assert.ok(stream.write(Buffer.from(chunk)));
    stream.end();
    stream.close();
    return [...new Set(client.steps)].join(', ');
  }
  return { stream, client, attach, respond };
}

test('a streamed body ends normally only if it has its declared length', () => {
  for (const [chunks, steps, problem] of [
    [['a', '', 'bc'], 'begin 200, write a, write bc, end', undefined],
    [['ab'], 'begin 200, write ab, breakOff, cancel', 'shorter'],
    [['ab', 'cd', 'e'], 'begin 200, write ab, breakOff, cancel', 'longer'],
  ] as const) {
    const { stream, respond } = open();
    assert.equal(respond(200, LENGTH, ...chunks), steps);
    assert.deepEqual([stream.problem?.match(/shorter|longer/)?.[0], stream.beganAtMs], [problem, 7]);
  }
});

test('headers are sent at once unless a body of known length follows, and a HEAD response drops its body', () => {
  assert.equal(open().respond(200, [], 'a'), 'begin 200, flush, write a, end');
  assert.equal(open({ ...REQUEST, method: 'HEAD' }).respond(200, LENGTH, 'a'), 'begin 200, flush, end');
});

test('a call that ends before its stream breaks off a body, but completes a response without one', () => {
  for (const [status, last] of [
    [200, 'breakOff'],
    [204, 'end'],
  ] as const) {
    const { stream, client, attach } = open();
    attach();
    stream.begin({ status, headers: [] });
    stream.begin({ status: 500, headers: [] });
    stream.close();
    stream.end();
    client.disconnect();
    assert.deepEqual(client.steps, [`begin ${status}`, 'flush', last]);
  }
});

test("only a handler's stream has a prelude, and a broken prelude leaves room for an error response", () => {
  const prelude = ['{"statusCode":', `201}${DELIMITER}a`];
  assert.equal(open(null).respond(200, WITH_PRELUDE, ...prelude), 'begin 201, flush, write a, end');
  assert.equal(open().respond(200, WITH_PRELUDE, 'a'), 'begin 200, flush, write a, end');
  assert.equal(
    open(null).respond(200, [['content-type', 'text/plain']], 'a'),
    'begin 200, flush, write a, end',
  );
  for (const [chunk, problem] of [
    ['{', /ended before/],
    [`{${DELIMITER}`, /not JSON/],
  ] as const) {
    const { stream, client, attach } = open(null);
    attach();
    stream.begin({ status: 200, headers: WITH_PRELUDE });
    stream.write(Buffer.from(chunk));
    stream.end();
    assert.deepEqual([client.steps, stream.beganAtMs], [['cancel'], undefined]);
    assert.match(stream.problem ?? '', problem);
  }
});

test('a WebSocket has the headers of an upgrade, and no length', () => {
  const { client, respond } = open();
  assert.equal(respond(101, LENGTH, 'frames'), 'begin 101, flush, write frames, end');
  assert.deepEqual(client.headers.map(String), ['own,1', 'connection,Upgrade', 'upgrade,websocket']);
});

test('only the latest producer learns that the client has room or has left, also if it left earlier', () => {
  const { stream, client, attach } = open();
  attach(' 1');
  attach(' 2');
  stream.begin({ status: 200, headers: LENGTH });
  client.hasRoom = false;
  assert.equal(stream.write(Buffer.from('a')), false);
  client.drain();
  client.disconnect();
  stream.end();
  attach(' 3');
  assert.deepEqual(client.steps, ['begin 200', 'write a', 'drain 2', 'cancel 2', 'cancel 3']);
  const late = open();
  late.client.disconnect();
  late.attach();
  assert.deepEqual(late.client.steps, ['cancel']);
});

test('InvokeWithResponseStream sends a return value as a chunk, but nothing for a failure, and its head once', async () => {
  const error = { type: 'Error', message: 'no', stack: '' };
  for (const [result, events] of [
    [{ type: 'value', value: Buffer.from('7'), durationMs: 1 }, ['write PayloadChunk']],
    [{ type: 'error', failure: 'exception', error, durationMs: 1 }, []],
  ] as const) {
    const { exchange, client } = recordedExchange();
    const stream = new EventStream(exchange, {
      headers: {},
      clock: new FakeClock(7),
      facts: { requestId: 'r', version: '1', wantsLogTail: false },
      encode: (type) => Buffer.from(type),
    });
    await stream.complete(result);
    assert.deepEqual(
      [client.steps, stream.beganAtMs],
      [['begin 200', ...events, 'write InvokeComplete', 'end'], 7],
    );
  }
});
