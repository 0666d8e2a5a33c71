/** When a request counts as a function's. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clientOf, encodeClaim } from '../../../../../node/calls/http/client.ts';
import { CLAIM_HEADER } from '../../../../../node/calls/http/http-headers.ts';

const OPTIONS = { tls: null, trustedProxies: [] };
const CLAIM = { calls: ['mail'], callers: ['shop/cart'] };
const CLAIMED = { [CLAIM_HEADER]: encodeClaim(CLAIM) };
const INSTANCE = { isInstance: true } as const;

test("a claim counts only from a process's own endpoint, or from a member that vouches for the request", () => {
  assert.deepEqual(clientOf(INSTANCE, CLAIMED, OPTIONS, null).claim, CLAIM);
  assert.deepEqual(clientOf({}, CLAIMED, OPTIONS, 'member').claim, CLAIM);
  assert.equal(clientOf({ remoteAddress: '127.0.0.1' }, CLAIMED, OPTIONS, null).claim, undefined);
  const withToken = { ...CLAIMED, authorization: 'Bearer t' };
  assert.equal(clientOf({}, withToken, OPTIONS, 'member').claim, undefined);
});

test('a function whose claim is missing or unreadable may call nothing', () => {
  assert.deepEqual(clientOf(INSTANCE, {}, OPTIONS, null).claim?.calls, []);
  for (const text of ['%', '{}', encodeClaim({ ...CLAIM, callers: [] })])
    assert.deepEqual(clientOf({}, { [CLAIM_HEADER]: text }, OPTIONS, 'member').claim?.calls, [], text);
});
