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

test('a pause stops ordinary traffic and anonymous handshakes, but not calls with a target or arrivals', () => {
  const accounts = idleAccounts(new FakeClock());
  const ofTenant = (hasTarget: boolean) => accounts.of({ tenant: 'a', hasTarget });
  const all = [ofTenant(false), accounts.handshakes, ofTenant(true), accounts.arrivals];
  accounts.turns.pause();
  assert.deepEqual(
    all.map((account) => accounts.turns.mayRun(account)),
    [false, false, true, true],
  );
});
