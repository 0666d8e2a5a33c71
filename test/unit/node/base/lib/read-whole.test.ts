import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { BULK_BYTES } from '../../../../../node/base/lib/bytes.ts';
import { readWhole } from '../../../../../node/base/lib/read-whole.ts';

test('chunks of any size are joined in steps of equal size', async () => {
  const chunks = [0, 10, 3 * BULK_BYTES, 0, 7].map((size) => randomBytes(size));
  let turns = 0;
  let timer = setImmediate(function count() {
    turns++;
    timer = setImmediate(count);
  });
  assert.ok(Buffer.concat(chunks).equals(await readWhole(chunks)));
  clearImmediate(timer);
  assert.equal(turns, 3);
});
