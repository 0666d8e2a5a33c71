import assert from 'node:assert/strict';
import { test } from 'node:test';
import { waitingShare } from '../../../predictor/sharing/waiting-share.ts';
import { isFragment, likelihoodOf, timingsOf } from '../../../predictor/timings.ts';
import type { MeasuredCurve } from '../../../predictor/types.ts';
import { GEOMETRY } from './model/fixtures.ts';

/** Two runs for each width, which are faster with more ways. */
const ranWith = (
  widths: readonly number[],
  changes: Partial<MeasuredCurve> = {},
  noise = 1,
): MeasuredCurve => ({
  inputSize: 100,
  wayBytes: GEOMETRY.wayBytes,
  profiler: 'run',
  origin: 'run',
  points: widths.map((ways) => ({ ways, seconds: [1 + 2 / ways, noise * (1 + 2 / ways)] })),
  ...changes,
});

test('times favour the true curve equally, however long the work takes', () => {
  const odds = (scale: number) => {
    const points = [1, 2].map((ways) => ({
      ways,
      seconds: [0.99, 1, 1.01].map((each) => (scale * each) / ways),
    }));
    const likelihood = likelihoodOf(timingsOf({ points }));
    return likelihood((ways) => 2 / ways) - likelihood(() => 1);
  };
  assert.ok(odds(1) > 5, String(odds(1)));
  assert.ok(Math.abs(odds(1) - odds(0.001)) < 1e-6);
});

test('runs are a curve only with steady times for the whole cache, in bytes, and for fewer ways', () => {
  const curves = {
    whole: ranWith([2, 16]),
    fewerLargerWays: ranWith([2, 8], { wayBytes: 2 * GEOMETRY.wayBytes }),
    benchmark: ranWith([2, 8], { origin: 'benchmark', profiler: 'resctrl' }),
  };
  const fragments = {
    narrow: ranWith([2, 15]),
    warm: ranWith([2, 16], { isWarm: true }),
    fasterWithFewerWays: ranWith([], {
      points: [2, 16].map((ways) => ({ ways, seconds: [ways, ways] })),
    }),
    oneWidth: ranWith([16]),
    noisy: ranWith([2, 16], {}, 1.2),
    smallerWays: ranWith([2, 16], { wayBytes: GEOMETRY.wayBytes / 2 }),
  };
  for (const [name, curve] of Object.entries(curves)) assert.equal(isFragment(curve, GEOMETRY), false, name);
  for (const [name, curve] of Object.entries(fragments))
    assert.equal(isFragment(curve, GEOMETRY), true, name);
});

test('a fragment does not show how much a larger input waits for memory', () => {
  assert.ok(waitingShare([ranWith([2, 16])], 800, GEOMETRY) > 0);
  assert.equal(waitingShare([ranWith([2, 8])], 800, GEOMETRY), 0);
});
