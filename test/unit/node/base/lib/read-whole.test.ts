import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { COPIED_BYTES_PER_STEP, concatenate, readWhole } from '../../../../../node/base/lib/read-whole.ts';

test('chunks of any size are joined in steps of equal size', async () => {
  const chunks = [0, 10, 3 * COPIED_BYTES_PER_STEP, 0, 7].map((size) => randomBytes(size));
  assert.equal([...concatenate(chunks)].length, 3);
  let hasTurned = false;
  setImmediate(() => (hasTurned = true));
  assert.ok(Buffer.concat(chunks).equals(await readWhole(chunks)));
  assert.ok(hasTurned);
});
