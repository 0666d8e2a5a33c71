import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  AbandonedCalls,
  DROP_MS,
  LEAST_PATIENCE_MS,
} from '../../../../../node/calls/entries/abandoned-calls.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

function setUp() {
  const clock = new FakeClock();
  const calls = new AbandonedCalls(clock);
  const seen = { failures: 0 };
  /** Returns the function that ends the call. */
  const leave = ({
    taskId = 'f',
    afterMs = LEAST_PATIENCE_MS,
    status = null as number | null,
    isComplete = true,
    isDropped = false,
  } = {}) => {
    let close = () => {};
    const onClose = (listener: () => void) => {
      close = listener;
    };
    const end = calls.watch({ status, isComplete, onClose }, taskId, () => seen.failures++);
    clock.advance(afterMs);
    close();
    if (isDropped) end();
    clock.advance(DROP_MS);
    return end;
  };
  return { leave, seen };
}

test('an abandoned call is a failure only while an earlier one of its version still runs', () => {
  const { leave, seen } = setUp();
  leave()();
  leave({ taskId: 'other' });
  leave();
  assert.equal(seen.failures, 0);
  leave();
  assert.equal(seen.failures, 1);
});

for (const [title, changes] of Object.entries({
  'leaves early': { afterMs: LEAST_PATIENCE_MS - 1 },
  'has got the head of a response': { status: 200 },
  'has not sent its whole request': { isComplete: false },
  'leaves a queue': { isDropped: true },
}))
  test(`a client that ${title} abandons no call`, () => {
    const { leave, seen } = setUp();
    leave();
    leave(changes);
    assert.equal(seen.failures, 0);
  });
