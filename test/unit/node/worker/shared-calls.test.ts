import assert from 'node:assert/strict';
import { test } from 'node:test';
import { shareCalls } from '../../../../node/base/lib/shared-calls.ts';

test('concurrent callers share one read, but never a read that began before they called', async () => {
  let reads = 0;
  const read = shareCalls(async () => ++reads);
  assert.deepEqual(await Promise.all([read(), read(), read(), read()]), [1, 2, 2, 2]);
  assert.equal(await read(), 3);
});

test('a failed shared read does not fail the next read', async () => {
  let reads = 0;
  const read = shareCalls(async () => (++reads === 1 ? Promise.reject(new Error('first')) : reads));
  const first = read();
  const second = read();
  await assert.rejects(first);
  assert.equal(await second, 2);
});
