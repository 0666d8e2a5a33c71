import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ShortQueue } from '../../../../../node/calls/gateway/short-queue.ts';
import type { ExecutedCall } from '../../../../../protocols/schema/invocation.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

test('a call whose client disconnects while it waits in a gateway takes no slot', async () => {
  const value: ExecutedCall = { type: 'value', value: new Uint8Array(), durationMs: 1 };
  let freeSlots = 0;
  let isGone = false;
  const queue = new ShortQueue({
    acquire: () => (freeSlots > 0 && freeSlots-- ? async () => value : null),
    expectSlots: () => 1,
    clock: new FakeClock(),
  });
  const abandoned = queue.invoke({ requestId: 'a', event: new Uint8Array() }, () => isGone);
  const wanted = queue.invoke({ requestId: 'b', event: new Uint8Array() }, () => false);
  isGone = true;
  freeSlots = 1;
  queue.dispatch();
  assert.equal(await abandoned, null);
  assert.equal(await wanted, value);
});
