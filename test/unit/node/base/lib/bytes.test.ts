import assert from 'node:assert/strict';
import { isUtf8 } from 'node:buffer';
import { test } from 'node:test';
import * as fc from 'fast-check';
import {
  asBuffer,
  checkUtf8,
  concat,
  decodeBase64,
  encodeBase64,
  slicesOf,
  Utf8Checker,
} from '../../../../../node/base/lib/bytes.ts';
import { orNull } from '../../../../../node/base/lib/or-null.ts';
import { BULK_BYTES, finish, SLICE_BYTES } from '../../../../../node/base/lib/steps.ts';
import {
  assertYields,
  BULK_PASS,
  large,
  nearBorder,
  piecesOf,
  SLICE_PASS,
  seeded,
  yieldsOf,
} from '../../../../support/steps.ts';

const CHARACTERS = ['61', 'c3a9', 'e8aa9e', 'f09f9880'];
const nearlyUtf8 = fc
  .oneof(piecesOf(...CHARACTERS), piecesOf(...CHARACTERS, ...CHARACTERS, '80', 'c3', 'f09f', 'eda080', 'ff'))
  .map((hex) => Buffer.from(hex, 'hex'));

test('UTF-8 is checked correctly wherever a chunk or a slice ends', async () => {
  await fc.assert(
    fc.property(
      nearlyUtf8,
      fc.integer({ min: 1, max: 6 }),
      nearBorder(BULK_BYTES),
      (bytes, size, padding) => {
        const checker = new Utf8Checker();
        for (let at = 0; at < bytes.length; at += size) {
          const chunk = Buffer.from(bytes.subarray(at, at + size));
          checker.write(chunk);
          chunk.fill(0);
        }
        assert.equal(checker.end(), isUtf8(bytes));
        assert.equal(finish(checkUtf8(Buffer.concat([Buffer.alloc(padding), bytes]))), isUtf8(bytes));
      },
    ),
    seeded(2000),
  );
});

test('base64 is decoded as by atob wherever a slice ends', async () => {
  const base64 = piecesOf('QUJD', 'QUJD', 'QQ', 'Q', '=', '==', ' ', '\r\n', '\t\f', '+/', '-');
  await fc.assert(
    fc.property(
      fc.constantFrom('A', ' '),
      nearBorder(),
      base64,
      fc.boolean(),
      (filler, padding, middle, goesOn) => {
        const text = filler.repeat(padding) + middle + (goesOn ? ' '.repeat(SLICE_BYTES) : '');
        const expected = orNull(() => Buffer.from(atob(text), 'latin1'));
        assert.deepEqual(finish(decodeBase64(Buffer.from(text))), expected);
      },
    ),
    seeded(2000),
  );
  assert.equal(finish(decodeBase64(Buffer.from(`${'A'.repeat(SLICE_BYTES - 6)}==AAAAAAAA`))), null);
});

test('copying, checking and converting bytes takes a step for each slice', () => {
  const bytes = Buffer.from(large('QUJD'));
  assertYields(concat([...slicesOf(bytes, 1024)]), BULK_PASS);
  assertYields(checkUtf8(bytes), BULK_PASS);
  assertYields(encodeBase64(Buffer.of(), bytes, Buffer.of()), BULK_PASS);
  for (const text of ['QUJD', ' ']) assertYields(decodeBase64(Buffer.from(large(text))), SLICE_PASS);
});

test('a view of bytes becomes a buffer over the same memory', () => {
  const memory = Uint8Array.of(1, 2, 3, 4);
  const buffer = asBuffer(memory.subarray(1, 3));
  memory[1] = 9;
  assert.deepEqual(buffer, Buffer.of(9, 3));
  assert.equal(asBuffer(buffer), buffer);
});

test('slices have whole characters, and none is empty', () => {
  const slices = (text: string) => [...slicesOf(Buffer.from(text), 4)].map(String);
  assert.deepEqual(['', 'abcdefgh', 'abcé😀'].map(slices), [[], ['abcd', 'efgh'], ['abc', 'é', '😀']]);
});

test('bytes that fit one slice are handled without yielding', () => {
  for (const [limit, work] of [
    [BULK_BYTES, checkUtf8],
    [BULK_BYTES, (bytes: Buffer) => concat([bytes])],
    [3 * SLICE_BYTES, (bytes: Buffer) => encodeBase64(Buffer.of(), bytes, Buffer.of())],
    [SLICE_BYTES, decodeBase64],
  ] as const) {
    assert.equal(yieldsOf(work(Buffer.alloc(limit, 'A'))), 0);
    assertYields(work(Buffer.alloc(limit + 1, 'A')), 1);
  }
});

test('the first and last character of each length may arrive byte by byte', () => {
  const checker = new Utf8Checker();
  for (const byte of Buffer.from('\0\x7f\x80\u07ff\u0800\uffff\u{10000}\u{10ffff}'))
    checker.write(Buffer.of(byte));
  assert.equal(checker.end(), true);
});
