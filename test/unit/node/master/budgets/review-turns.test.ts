import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Policy } from '../../../../../node/calls/routing/policy.ts';
import { REST_MS, ReviewTurns } from '../../../../../node/master/budgets/review-turns.ts';
import { DEFAULT_SCALING } from '../../../../../protocols/schema/function.ts';

const PLAIN: Policy = { ...DEFAULT_SCALING, isLimited: false, isReserved: false, maxQueued: 1 };

function reviewed(concurrency: number, policy: Partial<Policy> = {}, isEmpty = true) {
  const turns = new ReviewTurns();
  turns.noteReview(
    'f',
    { policy: { ...PLAIN, ...policy }, unfit: new Map(), outliers: { isEmpty } },
    concurrency,
    0,
  );
  const isDue = (now: number | null, atMs = 250, isUrgent = false): boolean =>
    turns.due(['f'], () => now, atMs, isUrgent).length > 0;
  return { turns, isDue };
}

test('a light function rests until its load rises, its rest ends, or its blocks may be needed', () => {
  const { isDue } = reviewed(1);
  assert.deepEqual([isDue(null), isDue(1), isDue(1, REST_MS - 1)], [false, false, false]);
  assert.deepEqual([isDue(2), isDue(null, REST_MS), isDue(null, 250, true)], [true, true, true]);
  assert.ok(reviewed(1, {}, false).isDue(1), 'a sick node may be due for a probe');
  assert.deepEqual([reviewed(0).isDue(null), reviewed(0).isDue(1)], [false, true]);
});

test('a change of its blocks makes a function due, and any other change keeps all awake for a while', () => {
  const own = reviewed(1);
  own.turns.wake('f');
  assert.ok(own.isDue(1));
  const { turns, isDue } = reviewed(1);
  turns.wakeAll(-1000);
  assert.deepEqual([isDue(1, REST_MS - 1001), isDue(1, REST_MS - 1000)], [true, false]);
});

test('a function does not rest if it has parallel calls, a limit, a reservation, a minimum or a short timeout', () => {
  assert.ok(reviewed(2).isDue(2));
  for (const policy of [
    { isLimited: true },
    { isReserved: true },
    { minInstances: 1 },
    { idleTimeoutMs: 30_000 },
  ])
    assert.ok(reviewed(0, policy).isDue(null), JSON.stringify(policy));
});
