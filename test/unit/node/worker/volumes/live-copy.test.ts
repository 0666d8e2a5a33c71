import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  copyLive,
  MAX_FREEZES,
  MAX_LIVE_PASSES,
  SHORT_PASS_MS,
  STAMP_SLACK_MS,
} from '../../../../../node/worker/volumes/live-copy.ts';

const FROZEN_MS = 70;

/** @param durations of the passes while the function runs; later ones take no time */
function setUp(durations: number[], failedFreezes = 0, kill = new AbortController().signal) {
  const seen = { nowMs: 10_000, freezes: 0, isHeld: false, passes: [] as string[] };
  const copied = copyLive(kill, {
    async copy({ sinceMs, isFrozen }) {
      assert.equal(isFrozen, seen.isHeld);
      seen.passes.push(`${isFrozen ? 'frozen' : 'running'} ${sinceMs && sinceMs + STAMP_SLACK_MS}`);
      seen.nowMs += isFrozen ? FROZEN_MS : (durations.shift() ?? 0);
    },
    async whileFrozen(work) {
      if (seen.freezes++ < failedFreezes) throw new Error('no freeze');
      seen.isHeld = true;
      await work();
    },
    fileTimeMs: () => seen.nowMs,
    clock: { monotonicMs: () => seen.nowMs },
  });
  return { copied, seen };
}

test('each pass copies what has changed since the one before began, and only the last is frozen', async () => {
  const { copied, seen } = setUp([9000, SHORT_PASS_MS]);
  assert.equal(await copied, FROZEN_MS);
  assert.deepEqual(seen.passes, ['running null', 'running 10000', 'frozen 19000']);
});

test('the function is frozen once passes stop getting shorter, or after a few', async () => {
  for (const [durations, expected] of [
    [[900, 900, 800], 2],
    [[9000, 8000, 7000, 6000, 5000, 4000], MAX_LIVE_PASSES],
  ] as const) {
    const { copied, seen } = setUp([...durations]);
    await copied;
    assert.equal(seen.passes.length - 1, expected);
  }
});

test('a freeze that fails is tried again after another pass, but never left out', async () => {
  const once = setUp([100], 1);
  await once.copied;
  assert.deepEqual(once.seen.passes, ['running null', 'running 10000', 'frozen 10100']);
  const always = setUp([], MAX_FREEZES);
  await assert.rejects(always.copied, /no freeze/);
  const killed = setUp([], 1, AbortSignal.abort());
  await assert.rejects(killed.copied, /no freeze/);
});

test('a copy that fails is tried again only if the function did not stand still', async () => {
  for (const [isHeld, expected] of [
    [true, 1],
    [false, MAX_FREEZES],
  ] as const) {
    let freezes = 0;
    const copied = copyLive(new AbortController().signal, {
      copy: async ({ isFrozen }) => assert.ok(!isFrozen, 'rsync failed'),
      async whileFrozen(work) {
        freezes++;
        await work();
        assert.ok(isHeld, 'no freeze');
      },
      fileTimeMs: () => 0,
      clock: { monotonicMs: () => 0 },
    });
    await assert.rejects(copied, isHeld ? /rsync failed/ : /no freeze/);
    assert.equal(freezes, expected);
  }
});
