/** The conversions whose cost grows with a payload give the same results on the event loop and in a thread. */
import assert from 'node:assert/strict';
import { isUtf8 } from 'node:buffer';
import { hash } from 'node:crypto';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { asBuffer } from '../../../../../node/base/lib/bytes.ts';
import { runJob } from '../../../../../node/base/os/payload-thread.ts';
import { eventOf } from '../../../../../node/calls/entries/invoke/entry.ts';
import { CollectedStream, EventStream } from '../../../../../node/calls/entries/lambda/response-streams.ts';
import { encodeEvent } from '../../../../../node/calls/entries/urls/event.ts';
import { describeRequest } from '../../../../../node/calls/entries/urls/request.ts';
import { decodeHttpResponse } from '../../../../../node/calls/entries/urls/response.ts';
import { sha256 } from '../../../../../node/calls/http/lambda/sigv4.ts';
import { aClient } from '../../../../support/builders/calls.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { escapedText, large, padding, piecesOf, seeded } from '../../../../support/payloads.ts';
import { recordedExchange } from '../../../../support/recorded-exchange.ts';

const RETURNED = { type: 'value', value: Buffer.from('null'), durationMs: 1 } as const;

function encode(body: Buffer, payload: '1.0' | '2.0' = '2.0') {
  const head = {
    method: 'POST',
    url: '/',
    httpVersion: '1.1',
    headers: {},
    rawHeaders: ['Content-Type', 'text/plain'],
  };
  const facts = { urlId: 'f', payload, match: null, requestId: 'r', nowMs: 0, body, grant: null };
  return encodeEvent(describeRequest({ head, client: aClient() }, null), facts, { tenant: 'a' });
}

test('an event has the bytes that JSON.stringify writes', async () => {
  const tail = piecesOf('61', '22', '5c', '0a', '01', '7f', 'c3a9', 'e280a8', 'f09f9880', 'ff');
  await fc.assert(
    fc.asyncProperty(padding, tail, fc.constantFrom('1.0', '2.0'), async (length, hex, payload) => {
      const body = Buffer.concat([Buffer.alloc(length + 1, 'x'), Buffer.from(hex, 'hex')]);
      const isBase64Encoded = !isUtf8(body);
      const { body: _, isBase64Encoded: __, ...rest } = JSON.parse(String(encode(Buffer.alloc(0), payload)));
      const expected = { ...rest, body: body.toString(isBase64Encoded ? 'base64' : 'utf8'), isBase64Encoded };
      assert.deepEqual(asBuffer(await encode(body, payload)), Buffer.from(JSON.stringify(expected)));
    }),
    seeded(300),
  );
});

test('a response has the body that JSON.parse reads', async () => {
  await fc.assert(
    fc.asyncProperty(padding, escapedText, fc.boolean(), async (length, text, isBase64) => {
      const source = `"${'x'.repeat(2 * length)}${text}"`;
      const body = Buffer.from(JSON.parse(source));
      const sent = isBase64 ? JSON.stringify(body.toString('base64').replace(/.{76}/g, '$&\n')) : source;
      const json = ` {"body": 1, "b\\u006fdy": ${sent}, "isBase64Encoded": ${isBase64}} `;
      const response = await runJob({ tenant: 'a' }, decodeHttpResponse, Buffer.from(json), '1.0', false);
      assert.deepEqual(response.ok && asBuffer(response.value.body), body);
    }),
    seeded(300),
  );
});

test("an invocation's event is its JSON in UTF-8, whatever encoding its byte order mark names", async () => {
  for (const json of ['["é😀", 12345678901234567890]', `["${large('x')}é"]`]) {
    const utf16 = () => Buffer.from(`\ufeff${json}`, 'utf16le');
    for (const body of [Buffer.from(json), Buffer.from(`\ufeff${json}`), utf16(), utf16().swap16()])
      assert.equal(String(await eventOf(body, { tenant: 'a' })), json);
    await assert.rejects(eventOf(Buffer.from(json, 'latin1'), { tenant: 'a' }), /the body is not UTF-8 text/);
    await assert.rejects(
      eventOf(Buffer.from(json, 'utf16le'), { tenant: 'a' }),
      /the body is not UTF-8 text/,
    );
    await assert.rejects(eventOf(Buffer.from(`${json}]`), { tenant: 'a' }), /the body is not valid JSON/);
  }
  assert.equal(String(await eventOf(Buffer.from(large(' ')), { tenant: 'a' })), '{}');
});

/** A pace that counts the turns. */
function countingPace() {
  const pace = {
    turns: 0,
    mayRun: () => true,
    later(job: () => void) {
      pace.turns++;
      job();
    },
  };
  return pace;
}

test('a large body is hashed in turns', async () => {
  const body = Buffer.from(`${large('abcde')}f`);
  const pace = countingPace();
  assert.equal(await sha256(body, pace), hash('sha256', body));
  assert.equal(pace.turns, 13);
});

test('Invoke joins the chunks of a stream', async () => {
  const body = Buffer.from(large('abcdefg'));
  for (const size of [7, 5000, 65_536]) {
    const stream = new CollectedStream();
    for (let at = 0; at < body.length; at += size) stream.write(body.subarray(at, at + size));
    stream.end();
    assert.deepEqual(await stream.resultOf(RETURNED), { ...RETURNED, value: body });
  }
});

test('InvokeWithResponseStream sends a large value in chunks of whole characters, one in each turn', async () => {
  const value = `"${'語'.repeat(50_000)}"`;
  const chunks: string[] = [];
  const pace = countingPace();
  const stream = new EventStream(Object.assign(recordedExchange().exchange, { pace }), {
    encode(type, _contentType, body) {
      if (type === 'PayloadChunk') chunks.push(Buffer.from(body).toString());
      return body;
    },
    facts: { requestId: 'r', version: '1', wantsLogTail: false },
    headers: {},
    clock: new FakeClock(),
  });
  await stream.complete({ ...RETURNED, value: Buffer.from(value) });
  assert.deepEqual({ turns: pace.turns, chunks: chunks.length }, { turns: 4, chunks: 4 });
  assert.equal(chunks.join(''), value);
});
