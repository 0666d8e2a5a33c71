import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ShortQueue } from '../../../../../node/calls/gateway/short-queue.ts';
import { A_CALL, returning, TIMING } from '../../../../support/builders/calls.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

test('a wait for a busy slot counts as queue, but not one for the first slot', async () => {
  for (const [slots, queuedMs] of [
    [1, 5],
    [Number.POSITIVE_INFINITY, 0],
  ] as const) {
    const clock = new FakeClock();
    let isFree = false;
    const queue = new ShortQueue({
      acquire: () => (isFree ? async () => ({ ...returning('1'), timing: TIMING }) : null),
      expectSlots: () => slots,
      clock,
    });
    const result = queue.invoke(A_CALL);
    clock.advance(5);
    isFree = true;
    queue.dispatch();
    assert.equal((await result)?.timing?.queuedMs, queuedMs);
  }
});
