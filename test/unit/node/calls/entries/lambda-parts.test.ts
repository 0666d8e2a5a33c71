/** The parts of Invoke that need no server: parameters, results, bodies and collected streams. */
import assert from 'node:assert/strict';
import { IncomingMessage, ServerResponse } from 'node:http';
import { Socket } from 'node:net';
import { test } from 'node:test';
import { RawBodies } from '../../../../../node/api/rest/lambda/raw-body.ts';
import { parseInvoke, retryKeyOf } from '../../../../../node/calls/entries/lambda/invoke-request.ts';
import { presentResult } from '../../../../../node/calls/entries/lambda/invoke-result.ts';
import { CollectedStream, EventStream } from '../../../../../node/calls/entries/lambda/response-streams.ts';
import { MAX_REMEMBERED, RetryGuard } from '../../../../../node/calls/entries/lambda/retry-guard.ts';
import { ApiError } from '../../../../../node/calls/http/errors.ts';
import { principalOfFunction } from '../../../../../node/calls/http/principal.ts';
import { MAX_VALUE_BYTES } from '../../../../../protocols/schema/function.ts';
import { LOG_TAIL_BYTES } from '../../../../../protocols/schema/invocation.ts';
import { unexpected } from '../../../../support/builders/calls.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { recordedExchange } from '../../../../support/recorded-exchange.ts';

const MIB = 1024 ** 2;
const RETURNED = { type: 'value', value: Buffer.from('1'), durationMs: 1.5 } as const;
const FACTS = { requestId: 'r', version: '2', wantsLogTail: false };

test('Invoke takes the version or alias from the function name or the query, and refuses unsupported parameters', async () => {
  const parse = (name: string, qualifier?: string, headers = {}, body = '') =>
    parseInvoke(name, qualifier, { headers, principal: null }, Buffer.from(body));
  const event = Buffer.from('{}');
  assert.deepEqual(await parse('f'), { reference: 'f', type: 'RequestResponse', wantsLogTail: false, event });
  const headers = {
    'x-amz-invocation-type': 'Event',
    'x-amz-log-type': 'Tail',
    'x-amz-client-context': 'e30=',
  };
  assert.partialDeepStrictEqual(await parse('f', '', headers), { type: 'Event', wantsLogTail: true });
  assert.deepEqual(
    (await Promise.all([parse('f:1'), parse('f', '2'), parse('f:3', '3'), parse('f:$LATEST')])).map(
      ({ reference }) => reference,
    ),
    ['f@1', 'f@2', 'f@3', 'f'],
  );
  for (const refused of [
    () => parse('f:1', '2'),
    () => parse('a:b:c'),
    () => parse('f', '', { 'x-amz-invocation-type': 'Later' }),
    () => parse('f', '', { 'x-amz-client-context': 'e30=' }),
    () => parse('f', '', {}, '{'),
  ])
    await assert.rejects(refused, { code: 'BAD_REQUEST' });
});

test("a failed call returns Lambda's error type, and a log tail in Lambda's format that splits no character", () => {
  const error = { type: 'KeyError', message: 'm', stack: 'a\n\nb\n' };
  for (const [failure, errorType] of [
    ['timeout', 'Sandbox.Timedout'],
    ['limit', 'KeyError'],
  ] as const) {
    const { headers, payload } = presentResult({ type: 'error', failure, error, durationMs: 1 }, FACTS);
    const body = { errorMessage: 'm', errorType, requestId: 'r', stackTrace: ['a', 'b'] };
    assert.deepEqual([JSON.parse(String(payload)), headers['x-amz-log-result']], [body, undefined]);
  }
  const tailOf = (output: string, more = {}) => {
    const call = { ...RETURNED, logTail: Buffer.from(output), ...more };
    const { headers } = presentResult(call, { ...FACTS, wantsLogTail: true });
    return Buffer.from(headers['x-amz-log-result'] ?? '', 'base64');
  };
  const report =
    'START RequestId: r Version: 2\nhi\nEND RequestId: r\nREPORT RequestId: r\tDuration: 1.50 ms\t';
  assert.equal(String(tailOf('hi')), `${report}\n`);
  assert.equal(String(tailOf('hi\n', { coldStartMs: 7 })), `${report}Init Duration: 7.00 ms\t\n`);
  const tails = ['', 'x'].map((last) => tailOf('é'.repeat(LOG_TAIL_BYTES) + last));
  assert.deepEqual(tails.map(({ length }) => LOG_TAIL_BYTES - length).sort(), [0, 1]);
  assert.ok(tails.every((tail) => String(tail).startsWith('é')));
});

test('request bodies have a size limit and count against a memory budget until the response ends', async () => {
  const bodies = new RawBodies();
  const limit = { maxBytes: 4 * MIB, tooLarge: () => new ApiError('TOO_LARGE', '') };
  const start = (headers = {}, destroyed = false) => {
    const request = Object.assign(new IncomingMessage(new Socket()), { headers });
    const response = Object.assign(new ServerResponse(request), { destroyed });
    const outcome = bodies.read({ raw: response }, null, limit).then(
      ({ length }) => length,
      ({ code }) => code,
    );
    return { request, response, outcome };
  };
  const chunk = Buffer.alloc(4 * MIB + 1);
  const send = (bytes: number) => {
    const { request, response, outcome } = start({ 'content-length': String(Math.min(bytes, 4 * MIB)) });
    request.emit('data', chunk.subarray(0, bytes));
    request.emit('end');
    assert.equal(request.listenerCount('end'), 0);
    response.emit('close');
    return outcome;
  };
  assert.deepEqual([await send(4 * MIB), await send(4 * MIB + 1)], [4 * MIB, 'TOO_LARGE']);
  assert.equal(await start({ 'content-length': String(4 * MIB + 1) }).outcome, 'TOO_LARGE');
  assert.equal(await start({}, true).outcome, 'BAD_REQUEST');
  const unfinished = Array.from({ length: 64 }, () => start());
  for (const { request } of unfinished) request.emit('data', chunk.subarray(1));
  assert.deepEqual([await send(65_536), await send(65_537)], [65_536, 'QUEUE_FULL']);
  unfinished[0]?.response.emit('close');
  assert.deepEqual([await unfinished[0]?.outcome, await send(4 * MIB)], ['BAD_REQUEST', 4 * MIB]);
});

test('when Invoke buffers a streamed response, it cancels the handler once, at the first byte over the size limit', async () => {
  const stream = new CollectedStream();
  let cancels = 0;
  stream.attach({ onCancel: () => void cancels++, onDrain: () => undefined });
  assert.equal(stream.write(Buffer.alloc(MAX_VALUE_BYTES)), true);
  stream.end();
  assert.deepEqual([(await stream.resultOf(RETURNED)).type, cancels], ['value', 0]);
  assert.deepEqual([stream.write(Buffer.of(1)), stream.write(Buffer.of(1)), cancels], [true, true, 1]);
  assert.partialDeepStrictEqual(await stream.resultOf(RETURNED), {
    error: { type: 'Function.ResponseSizeTooLarge' },
  });
});

test('InvokeWithResponseStream notifies the handler when the client can take more data or has disconnected', () => {
  for (const [isClosed, expected] of [
    [false, ['drain', 'cancel']],
    [true, ['cancel', 'drain']],
  ] as const) {
    const { exchange, client } = recordedExchange();
    client.isClosed = isClosed;
    const seen: string[] = [];
    const producer = { onDrain: () => seen.push('drain'), onCancel: () => seen.push('cancel') };
    const options = { encode: unexpected, facts: FACTS, headers: {}, clock: new FakeClock() };
    new EventStream(exchange, options).attach(producer);
    client.drain();
    client.disconnect();
    assert.deepEqual(seen, expected);
  }
});

const waiter = { tenant: 'default', subject: 'function f', address: '' };
const RESPONSE = { headers: {}, payload: Buffer.from('1') };

test('an SDK retry does not repeat a finished call, even if the first client had disconnected', async () => {
  const guard = new RetryGuard({ take: () => () => {} });
  for (const type of ['abandoned', 'delivered'] as const) {
    assert.equal(await guard.claim({ key: type, tenant: 'default', waiter }), null);
    guard.settle(type, { type, response: RESPONSE });
    await assert.rejects(guard.claim({ key: type, tenant: 'default', waiter }), { code: 'CONFLICT' });
  }
});

test('of the retries that wait for a call that never starts, one starts it and the other gets its response', async () => {
  let held = 0;
  const guard = new RetryGuard({ take: () => (++held > 0 ? () => void held-- : null) });
  const claim = () => guard.claim({ key: 'k', tenant: 'default', waiter });
  await claim();
  const second = claim();
  const third = claim();
  assert.equal(held, 2);
  await assert.rejects(guard.claim({ key: 'k', tenant: 'default', waiter: null }), { code: 'CONFLICT' });
  guard.settle('k', { type: 'not-started' });
  assert.equal(await second, null);
  guard.settle('k', { type: 'abandoned', response: RESPONSE });
  assert.deepEqual([await third, held], [RESPONSE, 0]);
});

test('a retry is refused if the response of the call that it waited for is lost', async () => {
  const guard = new RetryGuard({ take: () => () => {} });
  await guard.claim({ key: 'k', tenant: 'default', waiter });
  const retry = guard.claim({ key: 'k', tenant: 'default', waiter });
  guard.settle('k', { type: 'abandoned', response: null });
  await assert.rejects(retry, { code: 'CONFLICT' });
});

test("a tenant's calls do not make the guard forget the call of another", async () => {
  const guard = new RetryGuard({ take: () => null });
  const call = async (tenant: string) => {
    await guard.claim({ key: tenant, tenant, waiter: null });
    guard.settle(tenant, { type: 'abandoned', response: null });
  };
  await call('b');
  for (let at = 0; at < MAX_REMEMBERED; at++) await call(`a.s${at}`);
  await assert.rejects(call('b'), { code: 'CONFLICT' });
  await call('a.s0');
});

test('each function has retry keys of its own, whoever has called it', () => {
  const request = { headers: { 'amz-sdk-invocation-id': 'a' }, url: '/' };
  const keyOf = (...callers: string[]) => retryKeyOf(request, principalOfFunction({ calls: [], callers }));
  assert.notEqual(keyOf('shop/cart'), keyOf('web/front'));
  assert.equal(keyOf('shop/cart'), keyOf('web/front', 'shop/cart'));
});
