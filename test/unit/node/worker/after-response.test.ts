import assert from 'node:assert/strict';
import { test } from 'node:test';
import { watchAfterResponse } from '../../../../node/worker/handlers/after-response.ts';
import { settled } from '../../../support/fake-clock.ts';

test('a watch that is cancelled while it reads the CPU time leaves no timer', async () => {
  const timers = new Set<unknown>();
  const cancel = watchAfterResponse(1000, {
    priority: { begin: () => assert.fail(), readCpuMs: async () => 0 },
    charge: () => assert.fail(),
    onOver: () => assert.fail(),
    clock: {
      after(_ms, action) {
        timers.add(action);
        return () => void timers.delete(action);
      },
    },
  });
  cancel();
  await settled();
  assert.equal(timers.size, 0);
});
