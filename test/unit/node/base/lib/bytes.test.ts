import assert from 'node:assert/strict';
import { test } from 'node:test';
import { asBuffer, slicesOf } from '../../../../../node/base/lib/bytes.ts';

test('a view of bytes becomes a buffer over the same memory', () => {
  const memory = Uint8Array.of(1, 2, 3, 4);
  const buffer = asBuffer(memory.subarray(1, 3));
  memory[1] = 9;
  assert.deepEqual(buffer, Buffer.of(9, 3));
  assert.equal(asBuffer(buffer), buffer);
});

test('slices have whole characters, and none is empty', () => {
  const slices = (text: string) => [...slicesOf(Buffer.from(text), 4)].map(String);
  assert.deepEqual(['', 'abcdefgh', 'abcé😀', 'a😀'].map(slices), [
    [],
    ['abcd', 'efgh'],
    ['abc', 'é', '😀'],
    ['a', '😀'],
  ]);
});
