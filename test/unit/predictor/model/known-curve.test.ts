import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { KnownCurve } from '../../../../predictor/model/known-curve.ts';
import type { MeasuredCurve } from '../../../../predictor/types.ts';

const geometry = { ways: 16, wayBytes: 1024 };
const curve = (points: Record<number, number[]>, more: Partial<MeasuredCurve> = {}): MeasuredCurve => ({
  inputSize: 10,
  wayBytes: 1024,
  profiler: 'cachegrind',
  points: Object.entries(points).map(([ways, seconds]) => ({ ways: Number(ways), seconds })),
  ...more,
});
const close = (actual: number | undefined, expected: number): void =>
  assert.ok(Math.abs((actual ?? Number.NaN) - expected) < 1e-9, `${actual}, not ${expected}`);

describe('KnownCurve', () => {
  test('KnownCurve bounds the slowdown at an unmeasured way count by the neighbouring points', () => {
    const known = KnownCurve.of(curve({ 2: [4], 8: [2], 16: [1] }), geometry);
    assert.ok(known);
    const { low, high, middle } = known.at(5);
    close(low, Math.log(2));
    close(high, Math.log(4));
    close(middle, (Math.log(2) + Math.log(4)) / 2);
    close(known.at(8).low, Math.log(2));
    close(known.at(8).high, Math.log(2));
    close(known.at(1).low, Math.log(4));
    close(known.at(1).high, Math.log(4) + 1);
    close(known.at(99).middle, 0);
  });

  test('KnownCurve extrapolates an unmeasured slowdown from each side, clamped to the neighbouring points', () => {
    const known = KnownCurve.of(curve({ 1: [5], 4: [4], 12: [1], 16: [1] }), geometry);
    close(known?.at(6).fromLeft, Math.log(4 - 2 / 3));
    close(known?.at(11).fromLeft, Math.log(4 - 7 / 3));
    close(known?.at(6).fromRight, 0);
  });

  test('KnownCurve maps way counts to log slowdowns, and log slowdowns back to way counts', () => {
    const known = KnownCurve.of(curve({ 2: [4], 8: [2], 16: [1], 32: [0.5] }), geometry);
    assert.ok(known);
    for (const ways of [0.1, 1, 2, 3, 8, 11, 16, 20, 32, 99])
      close(known.middleAt(ways), known.at(ways).middle);
    // Levels are relative to the time with 32 ways, and are interpolated over log ways.
    close(known.waysFor(Math.log(2)), 16);
    close(known.waysFor(Math.log(2) * 2.5), 4);
    close(known.waysFor(Math.log(9)), 1.4);
    close(known.waysFor(0), 32);
  });

  test('KnownCurve averages samples, and makes the curve non-increasing', () => {
    const known = KnownCurve.of(curve({ 1: [3, 5], 2: [1], 4: [3], 16: [2] }), geometry);
    assert.ok(known);
    close(known.levels[0], Math.log(2));
    for (const index of [1, 2, 3]) close(known.levels[index], 0);
  });

  test('KnownCurve converts a curve from a cache with another way size', () => {
    const known = KnownCurve.of(curve({ 2: [4], 4: [2], 8: [1] }, { wayBytes: 2048 }), geometry);
    assert.deepEqual(known?.ways, [4, 8, 16]);
    const smaller = KnownCurve.of(curve({ 2: [4], 32: [1] }, { wayBytes: 1024 }), geometry);
    close(smaller?.fullSeconds, 4 - (3 * 14) / 30);
  });

  test('KnownCurve reduces a wallclock curve to a single time at the full way count', () => {
    const known = KnownCurve.of(curve({ 1: [3], 16: [1] }, { profiler: 'wallclock' }), geometry);
    assert.deepEqual([known?.ways, known?.fullSeconds, known?.seesCache], [[16], 2, false]);
  });

  test('KnownCurve.of drops invalid samples, and returns null if no sample remains', () => {
    const bad = { 1: [Number.NaN, -1, 0], 2: [], 4: [Number.POSITIVE_INFINITY], 16: [1] };
    assert.deepEqual(KnownCurve.of(curve(bad), geometry)?.ways, [16]);
    assert.equal(KnownCurve.of(curve({ 1: [0] }), geometry), null);
    assert.equal(KnownCurve.of(curve({ 1: [1] }, { wayBytes: 0 }), geometry), null);
    assert.equal(KnownCurve.of(curve({ 1: [1] }, { inputSize: -1 }), geometry), null);
  });
});
