import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readField } from '../../../../../node/master/inputs/event-fields.ts';

test('a field is found however its key is spelt', () => {
  for (const key of ['a/b', '\\u0061/b', 'a\\/b']) assert.equal(readField(`{"${key}":1}`, 'a/b'), '1');
  assert.equal(readField('{"x":"a/b"}', 'a/b'), null);
});

test('an event that cannot have the key is not scanned', () => {
  // A scan would throw at the missing colon.
  assert.equal(readField('{"x" 1}', 'a'), null);
});
