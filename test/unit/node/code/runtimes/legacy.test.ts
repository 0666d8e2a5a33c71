import assert from 'node:assert/strict';
import { test } from 'node:test';
import { IS_LEGACY, refuseLossy } from '../../../../../node/code/runtimes/javascript/legacy.ts';

test('runtime revision 1 is not the default, and refuses the values that JSON would lose', () => {
  assert.equal(IS_LEGACY, false);
  for (const value of [null, undefined, 0, 'Map', {}, [], new Date(0), Buffer.of(1)]) refuseLossy('a', value);
  assert.throws(() => refuseLossy('', new Map()), { message: 'Map has no JSON form' });
  assert.throws(() => refuseLossy('a', Number.NaN), { message: 'NaN at key "a" has no JSON form' });
});
