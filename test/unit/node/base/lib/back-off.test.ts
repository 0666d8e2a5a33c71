import assert from 'node:assert/strict';
import { test } from 'node:test';
import { backOff, withJitter } from '../../../../../node/base/lib/back-off.ts';

const RANGE = { firstMs: 250, longestMs: 15_000 };

test('the backoff delay doubles with each failure, from the initial delay up to the maximum', () => {
  assert.deepEqual(
    [0, 1, 2, 5, 6, 1e9].map((failures) => backOff(RANGE, failures)),
    [250, 500, 1000, 8000, 15_000, 15_000],
  );
});

test('a jittered delay is between 50% and 100% of the original delay', () => {
  const at = (next: number) => withJitter(1000, { next: () => next, id: () => '' });
  assert.deepEqual([0, 0.5, 0.999].map(at), [500, 750, 999.5]);
});
