import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { concat } from '../../../../../node/base/lib/bytes.ts';
import { readWhole } from '../../../../../node/base/lib/read-whole.ts';
import { BULK_BYTES } from '../../../../../node/base/lib/steps.ts';

test('chunks of any size are joined in steps of equal size', async () => {
  const chunks = [0, 10, 3 * BULK_BYTES, 0, 7].map((size) => randomBytes(size));
  assert.equal([...concat(chunks)].length, 3);
  let hasTurned = false;
  setImmediate(() => (hasTurned = true));
  assert.ok(Buffer.concat(chunks).equals(await readWhole(chunks)));
  assert.ok(hasTurned);
});
