import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ApiFailure } from '../../../cli/api-client.ts';
import { lacksRoute, refusedFunction, refusedItem } from '../../../cli/released-texts.ts';

const refusal = (message: string, functionName?: string): ApiFailure =>
  new ApiFailure(400, 'BAD_REQUEST', message, functionName);

test('a missing route differs from a missing object', () => {
  assert.equal(lacksRoute(refusal('there is nothing at GET /volumes')), true);
  assert.equal(lacksRoute(refusal('there is no function "there is nothing at "')), false);
});

test("an array's refusal names its item only at the start", () => {
  assert.deepEqual(refusedItem(refusal('item 12: it is\ninvalid')), { index: 12, rest: ': it is\ninvalid' });
  assert.equal(refusedItem(refusal('the queue has no room for item 12')), null);
});

test("a project's refusal names its function in a field, or else in the message", () => {
  const message = 'nothing was deployed because of a: it fails';
  assert.deepEqual(refusedFunction(refusal(message)), { name: 'a', reason: 'it fails' });
  assert.deepEqual(refusedFunction(refusal('it fails', 'b')), { name: 'b', reason: 'it fails' });
});
