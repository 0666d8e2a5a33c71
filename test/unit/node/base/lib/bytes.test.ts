import assert from 'node:assert/strict';
import { isUtf8 } from 'node:buffer';
import { test } from 'node:test';
import fc from 'fast-check';
import {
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
} from '../../../../support/steps.ts';

const CHARACTERS = ['61', 'c3a9', 'e8aa9e', 'f09f9880'];
const nearlyUtf8 = fc
  .oneof(piecesOf(...CHARACTERS), piecesOf(...CHARACTERS, ...CHARACTERS, '80', 'c3', 'f09f', 'eda080', 'ff'))
  .map((hex) => Buffer.from(hex, 'hex'));

test('UTF-8 is checked correctly wherever a chunk or a slice ends', () => {
  fc.assert(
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

test('base64 is decoded as by atob wherever a slice ends', () => {
  const base64 = piecesOf('QUJD', 'QUJD', 'QQ', 'Q', '=', '==', ' ', '\r\n', '\t\f', '+/', '-');
  fc.assert(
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
