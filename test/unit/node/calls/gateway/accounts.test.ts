import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RECENT_MS } from '../../../../../node/calls/gateway/child/accounts.ts';
import { idleAccounts } from '../../../../support/builders/calls-gateway.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

test('turns are short while calls with a target share the loop with another account', () => {
  const clock = new FakeClock();
  const accounts = idleAccounts(clock);
  const isShortAfter = (ms: number, tenant: string, hasTarget = false) => {
    clock.advance(ms);
    accounts.of({ tenant, hasTarget });
    return accounts.turns.hasShortTurns;
  };
  assert.deepEqual([isShortAfter(0, 'a'), isShortAfter(0, 'b')], [false, false]);
  assert.deepEqual([isShortAfter(0, 'a', true), isShortAfter(RECENT_MS - 1, 'b')], [true, true]);
  assert.equal(isShortAfter(1, 'a'), false);
  assert.deepEqual([isShortAfter(0, 'a', true), isShortAfter(RECENT_MS, 'a', true)], [true, false]);
});
