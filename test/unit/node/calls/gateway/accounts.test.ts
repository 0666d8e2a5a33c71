import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SHARED_MS } from '../../../../../node/calls/gateway/child/accounts.ts';
import { idleAccounts } from '../../../../support/builders/calls-gateway.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

test('the loop is shared from the first call of a second account until one has long been alone', () => {
  const clock = new FakeClock();
  const accounts = idleAccounts(clock);
  const isSharedAfter = (ms: number, tenant: string, hasTarget = false) => {
    clock.advance(ms);
    accounts.of({ tenant, hasTarget });
    return accounts.turns.isShared;
  };
  assert.deepEqual([isSharedAfter(0, 'a'), isSharedAfter(0, 'a')], [false, false]);
  assert.deepEqual([isSharedAfter(0, 'b'), isSharedAfter(SHARED_MS - 1, 'b')], [true, true]);
  assert.equal(isSharedAfter(1, 'b'), false);
  assert.equal(isSharedAfter(0, 'b', true), true);
});
