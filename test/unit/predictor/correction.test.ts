import assert from 'node:assert/strict';
import { test } from 'node:test';
import { chooseWays } from '../../../predictor/choose-ways.ts';
import { postprocess } from '../../../predictor/model/postprocess.ts';
import { THRESHOLDS } from '../../../predictor/model/thresholds.ts';
import { corrected } from '../../../predictor/observed/correction.ts';
import { normalFrom, randomFrom } from '../../../predictor/random.ts';
import { timingsOf } from '../../../predictor/timings.ts';
import { NOTHING_KNOWN } from '../../../predictor/types.ts';

/** The network is sure that one of 16 ways suffices. */
const FLAT = { ...NOTHING_KNOWN, ...postprocess(new Float32Array(15 * THRESHOLDS.length), THRESHOLDS, null) };
type Time = readonly [ways: number, seconds: number];

function needOf(times: readonly Time[], { footprintBytes = 12, hasTarget = true } = {}): number {
  const points = [...Map.groupBy(times, ([ways]) => ways)].map(([ways, own]) => ({
    ways,
    seconds: own.map(([, seconds]) => seconds),
  }));
  return chooseWays(
    corrected(FLAT, { footprintBytes, wayBytes: 1, hasTarget, timed: [timingsOf({ points })] }),
  ).needed;
}

/** The ways of 64 runs, each of which is sized by the times of those before it. */
function widthsOf(slowdownAt: (ways: number) => number, noise: number): number[] {
  const normal = normalFrom(randomFrom(1));
  const times: Time[] = [];
  while (times.length < 64) {
    const ways = needOf(times);
    times.push([ways, slowdownAt(ways) * Math.exp(noise * normal())]);
  }
  return times.map(([ways]) => ways);
}

test('work with a target starts with ways for its footprint, and other work with those of the network', () => {
  assert.deepEqual(
    [2, 4, 12].map((footprintBytes) => needOf([], { footprintBytes })),
    [2, 4, 10],
  );
  assert.equal(needOf([], { hasTarget: false }), 1);
});

test('a function gives up the ways that its times show to be useless', () => {
  assert.equal(widthsOf(() => 1, 0.01).at(-1), 1);
});

test('a function stops at the ways that it needs', () => {
  const widths = widthsOf((ways) => 1 + 0.08 * Math.max(0, 6 - ways), 0.01);
  assert.equal(widths.at(-1), 6);
  assert.ok(widths.filter((ways) => ways < 6).length <= 4);
});

test('times lower nothing if fewer ways were clearly faster, as after a warm-up', () => {
  const after = (wideSeconds: number): number =>
    needOf(
      [0.995, 1, 1, 1.005].flatMap((each): Time[] => [
        [10, wideSeconds * each],
        [2, each],
      ]),
    );
  assert.ok(after(1.005) <= 2);
  assert.equal(after(1.1), needOf([]));
});

test('a function whose work varies much is not probed', () => {
  assert.equal(new Set(widthsOf(() => 1, 0.3)).size, 1);
});

test('times refute the network, unless their noise explains them', () => {
  const need = (...factors: number[]) =>
    needOf(
      factors.flatMap((each): Time[] => [
        [4, 1.3 * each],
        [16, each],
      ]),
      { hasTarget: false },
    );
  assert.ok(need(0.99, 1, 1.01) > 4);
  assert.equal(need(0.6, 1, 1.7), 1);
});
