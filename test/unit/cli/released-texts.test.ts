import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ApiFailure } from '../../../cli/api-client.ts';
import { refusedItem } from '../../../cli/released-texts.ts';

const refusal = (message: string): ApiFailure => new ApiFailure(400, 'BAD_REQUEST', message);

test("an array's refusal names its item only at the start", () => {
  assert.deepEqual(refusedItem(refusal('item 12: it is\ninvalid')), { index: 12, rest: ': it is\ninvalid' });
  assert.equal(refusedItem(refusal('the queue has no room for item 12')), null);
});
