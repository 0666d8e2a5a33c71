/** The conversions whose cost grows with a payload: their results at the borders of slices, and their steps. */
import assert from 'node:assert/strict';
import { isUtf8 } from 'node:buffer';
import { hash } from 'node:crypto';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { finish, SLICE_BYTES } from '../../../../../node/base/lib/steps.ts';
import { eventOf } from '../../../../../node/calls/entries/invoke/entry.ts';
import { parseInvoke } from '../../../../../node/calls/entries/lambda/invoke-request.ts';
import { CollectedStream, EventStream } from '../../../../../node/calls/entries/lambda/response-streams.ts';
import { encodeEvent } from '../../../../../node/calls/entries/urls/event.ts';
import { describeRequest } from '../../../../../node/calls/entries/urls/request.ts';
import { decodeHttpResponse } from '../../../../../node/calls/entries/urls/response.ts';
import { ApiError } from '../../../../../node/calls/http/errors.ts';
import { sha256 } from '../../../../../node/calls/http/lambda/sigv4.ts';
import { jsonMistake, jsonMistakeInSteps, readText } from '../../../../../protocols/input/text.ts';
import { aClient } from '../../../../support/builders/calls.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { recordedExchange } from '../../../../support/recorded-exchange.ts';
import {
  assertYields,
  BULK_PASS,
  escapedText,
  LARGE_JSON,
  large,
  nearBorder,
  piecesOf,
  SLICE_PASS,
  seeded,
  yieldsOf,
} from '../../../../support/steps.ts';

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
  return encodeEvent(describeRequest({ head, client: aClient() }, null), facts);
}

const decode = (json: string) => decodeHttpResponse(Buffer.from(json), '1.0', false);

/** The reference for reading a body in steps. */
function eventAtOnce(body: Buffer): string {
  const text = readText(body);
  if (!text.ok) throw new ApiError('BAD_REQUEST', `the body ${text.error}`);
  if (text.value.trim() === '') return '{}';
  try {
    JSON.parse(text.value);
    return text.value;
  } catch {
    const hint = jsonMistake(text.value);
    throw new ApiError('BAD_REQUEST', `the body is not valid JSON${hint === null ? '' : `: ${hint}`}`);
  }
}

test('an event has the bytes that JSON.stringify writes, wherever a slice of its body ends', async () => {
  const tail = piecesOf('61', '22', '5c', '0a', '01', '7f', 'c3a9', 'e280a8', 'f09f9880', 'ff');
  const formats = fc.constantFrom('1.0', '2.0');
  await fc.assert(
    fc.property(
      fc.oneof(nearBorder(), nearBorder(3 * SLICE_BYTES)),
      tail,
      formats,
      (padding, hex, payload) => {
        const body = Buffer.concat([Buffer.alloc(padding + 1, 'x'), Buffer.from(hex, 'hex')]);
        const isBase64Encoded = !isUtf8(body);
        const small = JSON.parse(finish(encode(Buffer.from('x'), payload)).toString());
        const expected = {
          ...small,
          body: body.toString(isBase64Encoded ? 'base64' : 'utf8'),
          isBase64Encoded,
        };
        assert.deepEqual(finish(encode(body, payload)), Buffer.from(JSON.stringify(expected)));
      },
    ),
    seeded(1000),
  );
});

test('a response has the body that JSON.parse reads, wherever a slice ends', async () => {
  await fc.assert(
    fc.property(nearBorder(), escapedText, fc.boolean(), (padding, text, isBase64) => {
      const source = `"${'x'.repeat(padding)}${text}"`;
      const body = Buffer.from(JSON.parse(source));
      const sent = isBase64 ? JSON.stringify(body.toString('base64').replace(/.{76}/g, '$&\n')) : source;
      const response = finish(decode(` {"body": 1, "b\\u006fdy": ${sent}, "isBase64Encoded": ${isBase64}} `));
      assert.deepEqual(response.ok && response.value.body, body);
    }),
    seeded(600),
  );
});

test("an invocation's event or error is that of parsing the whole body, in any encoding", async () => {
  const outcomeOf = (read: () => Buffer | string): string => {
    try {
      return read().toString();
    } catch (error) {
      return `refused: ${(error as Error).message}`;
    }
  };
  const text = fc.oneof(
    escapedText.map((each) => `["${each}"]`),
    piecesOf(...'{}[]",\' \n1\0\ufeff\u00a0'),
  );
  const encodings = fc.constantFrom('utf8', 'utf16le', 'utf16be');
  const stray = fc.constantFrom('', '', '', 'ff', '00d8');
  await fc.assert(
    fc.property(
      nearBorder(),
      text,
      encodings,
      fc.boolean(),
      stray,
      (padding, json, encoding, hasMark, hex) => {
        const whole =
          (hasMark ? '\ufeff' : '') + '\n'.repeat(encoding === 'utf8' ? padding : padding / 2) + json;
        const encoded = Buffer.from(whole, encoding === 'utf8' ? 'utf8' : 'utf16le');
        const body = Buffer.concat([
          encoding === 'utf16be' ? encoded.swap16() : encoded,
          Buffer.from(hex, 'hex'),
        ]);
        assert.equal(
          outcomeOf(() => finish(eventOf(body))),
          outcomeOf(() => eventAtOnce(body)),
        );
      },
    ),
    seeded(1200),
  );
});

test('the hint for invalid JSON is the same wherever a slice ends', async () => {
  const text = piecesOf(...'""\\\\\'{},:a\n\u00a0', 'True', '//', ' '.repeat(20));
  await fc.assert(
    fc.property(text, fc.integer({ min: 1, max: 30 }), (json, sliceLength) => {
      assert.equal(finish(jsonMistakeInSteps(json, sliceLength)), jsonMistake(json));
    }),
    seeded(8000),
  );
  assert.equal(finish(jsonMistakeInSteps(`"\\"'`, 2)), null);
  const space = ' '.repeat(20);
  assert.match(jsonMistake(`{}\n${space}{}`) ?? '', /one per line/);
  assert.equal(jsonMistake(`{${space}\n}\n{}`), null);
  assert.match(jsonMistake(`[${space}\u00a0]`) ?? '', /non-breaking/);
});

test('small payloads are converted without yielding', () => {
  const json = JSON.stringify({ headers: { a: 'b' }, cookies: ['c'], body: 'é"'.repeat(1000) });
  const bytes = Buffer.from(json);
  const conversions = [
    encode(bytes),
    decode(json),
    eventOf(bytes),
    eventOf(bytes.subarray(0, 2000)),
    parseInvoke('f', undefined, {}, bytes),
    sha256(bytes),
  ];
  assert.deepEqual(conversions.map(yieldsOf), [0, 0, 0, 0, 0, 0]);
});

test('large payloads of every shape take a step for each slice of each pass', () => {
  for (const [shape, json] of Object.entries(LARGE_JSON)) {
    const bytes = Buffer.from(json);
    assertYields(encode(bytes), SLICE_PASS + 2 * BULK_PASS, shape);
    assertYields(
      decode(json.startsWith('"') ? `{"body":${json}}` : json.replace(/^[1[].*/s, '{"body":$&}')),
      SLICE_PASS,
      shape,
    );
    assertYields(parseInvoke('f', undefined, {}, bytes), SLICE_PASS, shape);
    assertYields(eventOf(Buffer.from(`\ufeff${json}`)), 2 * SLICE_PASS, shape);
  }
  assertYields(decode(`${large(' ')}1${large(' ')}`), 2 * SLICE_PASS);
  assertYields(decode(`{"body":"${large('\\n')}"}`), 2 * SLICE_PASS);
  assertYields(decode(`{"body":"${large('Q U ')}","isBase64Encoded":true}`), 2 * SLICE_PASS);
  assertYields(eventOf(Buffer.from(`"${large('x')}"`, 'utf16le')), 3 * SLICE_PASS);
  assertYields(eventOf(Buffer.from(`${large('\n')}\xff`, 'latin1')), 3 * SLICE_PASS);
  // Each of the ten patterns of a hint is a pass over the start of the body.
  assertYields(eventOf(Buffer.from(large(',a'))), 300);
});

test('thousands of headers take many steps', () => {
  const values = `[${'1,'.repeat(4000)}1]`;
  assertYields(decode(`{"body":"","cookies":${values}}`), 30);
  assertYields(decode(`{"body":"","multiValueHeaders":{"a":${values}}}`), 60);
});

test('a large body is hashed in steps', () => {
  const body = Buffer.from(`${large('abcde')}f`);
  assert.equal(finish(sha256(body)), hash('sha256', body));
  assertYields(sha256(body), SLICE_PASS / 2);
});

test('Invoke joins the chunks of a stream in steps', () => {
  const body = Buffer.from(large('abcdefg'));
  for (const size of [7, 5000, 65_536]) {
    const stream = new CollectedStream();
    for (let at = 0; at < body.length; at += size) stream.write(body.subarray(at, at + size));
    stream.end();
    assert.deepEqual(finish(stream.resultOf(RETURNED)), { ...RETURNED, value: body });
    assertYields(stream.resultOf(RETURNED), BULK_PASS - 1);
  }
});

test('InvokeWithResponseStream sends a large value in chunks of whole characters, one in each step', () => {
  const value = `"${'語'.repeat(50_000)}"`;
  const chunks: string[] = [];
  const stream = new EventStream(recordedExchange().exchange, {
    encode(type, _contentType, body) {
      if (type === 'PayloadChunk') chunks.push(Buffer.from(body).toString());
      return body;
    },
    facts: { requestId: 'r', version: '1', wantsLogTail: false },
    headers: {},
    clock: new FakeClock(),
  });
  assert.equal(yieldsOf(stream.complete({ ...RETURNED, value: Buffer.from(value) })), 4);
  assert.deepEqual([chunks.length, chunks.join('')], [4, value]);
});
