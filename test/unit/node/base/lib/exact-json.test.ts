import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseExactly } from '../../../../../node/base/lib/exact-json.ts';

test('integers that a number would round keep their digits', () => {
  const text = '{"id":12345678901234567890,"ids":[-9007199254740993]}';
  assert.equal(JSON.stringify(parseExactly(text)), text);
});

test('a large number that JavaScript wrote stays a number', () => {
  const limits = [2 ** 53, 2 ** 63, 0.1 + 0.2];
  assert.deepEqual(parseExactly(JSON.stringify(limits)), limits);
});
