import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import * as fc from 'fast-check';
import { chooseWays, generosity, quantileCurve } from '../../../predictor/choose-ways.ts';

const sure = (slowdown: readonly number[]) => ({ slowdown, quantiles: [] });
/** A slowdown curve that falls linearly from `from` with a single cache way to 1 with all ways. */
const slope = (from: number, ways = 16): number[] =>
  Array.from({ length: ways }, (_, i) => 1 + ((from - 1) * (ways - 1 - i)) / (ways - 1));
const cliff = (at: number, height: number, ways = 16): number[] =>
  Array.from({ length: ways }, (_, i) => (i + 1 < at ? height : 1));

describe('with a system reserve', () => {
  /** Each missing way makes the function 1 % slower. */
  const falling = Array.from({ length: 14 }, (_, i) => 1.01 ** (13 - i));

  test('chooseWays compensates for system-reserved cache ways if the curve still falls at its end', () => {
    assert.equal(chooseWays(sure(falling)).ways, 10);
    const { ways, expected, atMost } = chooseWays(sure(falling), { reservedWays: 2 });
    assert.equal(ways, 12);
    for (const slowdown of [expected, atMost]) assert.ok(Math.abs(slowdown - 1.01 ** 4) < 1e-9);
  });

  test('chooseWays does not compensate for system-reserved cache ways if the curve is flat at its end', () => {
    const { ways, expected } = chooseWays(sure(cliff(13, 1.8, 14)), { reservedWays: 2 });
    assert.deepEqual([ways, expected], [13, 1]);
  });

  test('chooseWays picks all ways and reports the real slowdown if reserved ways put the limit out of reach', () => {
    const { ways, expected } = chooseWays(sure(falling), { reservedWays: 2, maxSlowdown: 1.01 });
    assert.deepEqual([ways, expected.toFixed(4)], [14, '1.0201']);
  });
});

describe('chooseWays', () => {
  test('chooseWays picks the fewest cache ways that meet the slowdown target', () => {
    assert.equal(chooseWays(sure(new Array(16).fill(1))).ways, 1);
    assert.equal(chooseWays(sure(cliff(6, 1.8))).ways, 6);
    assert.equal(chooseWays(sure(cliff(6, 1.8)), { maxSlowdown: 2 }).ways, 1);
    assert.equal(chooseWays(sure(slope(1.14))).ways, 11);
    assert.equal(chooseWays(sure(slope(1.15)), { maxSlowdown: 1 }).ways, 16);
    assert.equal(chooseWays(sure([2])).ways, 1);
  });

  /**
   * Builds a prediction from the probability, for each way count, that the slowdown exceeds 1.05. A slowdown above 2
   * is half as likely.
   */
  const unsure = (...risks: number[]) => ({
    slowdown: risks.map((risk) => 1 + risk),
    quantiles: [],
    tail: { thresholds: [1.05, 2], exceeds: risks.map((risk) => [risk, risk / 2]) },
  });

  test('chooseWays weighs the cost of another cache way against the risk of exceeding the slowdown target', () => {
    assert.equal(chooseWays(unsure(0.5, 0.4, 0.01, 0)).ways, 3);
    // A small risk is not worth another quarter of the cache.
    assert.equal(chooseWays(unsure(0.05, 0.05, 0.05, 0)).ways, 1);
    assert.equal(chooseWays(unsure(0.6, 0.6, 0.6, 0)).ways, 4);
    assert.equal(chooseWays(unsure(0.2, 0.2, 0, 0), { risk: 1.1 }).ways, 1);
    assert.equal(chooseWays(unsure(0.2, 0.15, 0, 0), { risk: 9 }).ways, 3);
    assert.ok(Math.abs(chooseWays(unsure(0.05, 0.05, 0.05, 0)).risk - 0.05) < 1e-9);
  });

  test('chooseWays never chooses a cache way count that is certainly too slow, even with the lowest `risk`', () => {
    assert.equal(chooseWays(unsure(1, 1, 1, 0), { risk: 1.01 }).ways, 4);
    assert.equal(chooseWays(unsure(1, 0, 0, 0)).ways, 2);
  });

  test('chooseWays reports the upper bound of the slowdown at the requested confidence', () => {
    const quantiles = [
      { level: 0.5, slowdown: cliff(6, 1.8) },
      { level: 0.95, slowdown: cliff(9, 1.8) },
    ];
    const choice = chooseWays({ slowdown: cliff(6, 1.8), quantiles }, { confidence: 0.95 });
    assert.deepEqual([choice.ways, choice.expected, choice.atMost], [6, 1, 1.8]);
  });

  test('chooseWays adds spare cache ways only if each way reduces the slowdown by at least `price`', () => {
    const { ways, needed } = chooseWays(sure(slope(1.15)), { price: generosity(200) });
    assert.deepEqual([ways, needed], [16, 11], 'each saves 1 %, and 200 ways are free');
    assert.equal(chooseWays(sure(slope(1.15)), { price: generosity(100) }).ways, 11);
    // Spare ways are added across a flat part of the curve if the drop that follows saves at least `price` per added
    // way.
    assert.equal(chooseWays(sure([1.04, 1.04, 1.04, 1]), { price: -0.013 }).ways, 4);
    assert.equal(chooseWays(sure([1.04, 1.04, 1.04, 1]), { price: -0.014 }).ways, 1);
    // No spare ways are added for the flat part after a drop, however steep the drop was.
    assert.equal(chooseWays(sure([1.04, 1, 1, 1, 1, 1]), { price: -0.01 }).ways, 2);
  });

  test('chooseWays explains its choice with the way count, the slowdown target and the risk', () => {
    assert.match(chooseWays(sure(cliff(6, 1.8))).why, /^6 of 16\D+5 %\D*$/);
    assert.match(chooseWays(sure(slope(1.15)), { price: -0.01 }).why, /\b5 more\D+1 %/);
    assert.match(chooseWays(unsure(0.05, 0.05, 0.05, 0)).why, /\(5 % risk.*\)/);
  });

  test('chooseWays picks at least the needed cache ways, and allowing spare ways never lowers the number', async () => {
    const curves = fc
      .array(fc.double({ min: 0, max: 3, noNaN: true }), { minLength: 1, maxLength: 20 })
      .map((falls) => falls.map((_, i) => 1 + falls.slice(i + 1).reduce((sum, fall) => sum + fall, 0)));
    await fc.assert(
      fc.property(
        curves,
        fc.double({ min: 1, max: 3, noNaN: true }),
        fc.integer({ min: 0, max: 2000 }),
        (slowdown, maxSlowdown, free) => {
          const scarce = chooseWays(sure(slowdown), { maxSlowdown });
          const plenty = chooseWays(sure(slowdown), { maxSlowdown, price: generosity(free) });
          for (const { ways, needed } of [scarce, plenty]) {
            assert.ok(ways >= needed && ways <= slowdown.length);
            assert.ok((slowdown[ways - 1] ?? 9) <= maxSlowdown);
            if (needed > 1) assert.ok((slowdown[needed - 2] ?? 0) > maxSlowdown);
          }
          assert.ok(plenty.ways >= scarce.ways);
        },
      ),
    );
  });
});

test('quantileCurve interpolates linearly between the known quantiles, and clamps to their range', () => {
  const quantiles = [
    { level: 0.2, slowdown: [2, 1] },
    { level: 0.4, slowdown: [3, 1] },
  ];
  assert.deepEqual(quantileCurve({ slowdown: [9, 9], quantiles }, 0.3), [2.5, 1]);
  assert.deepEqual(quantileCurve({ slowdown: [9, 9], quantiles }, 0.9), [3, 1]);
  assert.deepEqual(quantileCurve({ slowdown: [9, 9], quantiles }, 0.1), [2, 1]);
  assert.deepEqual(quantileCurve({ slowdown: [9, 9], quantiles: [] }, 0.1), [9, 9]);
});

test('generosity follows the original formula: -1 / (max(free, 20) / 2)', () => {
  assert.equal(generosity(0), -0.1);
  assert.equal(generosity(20), -0.1);
  assert.equal(generosity(100), -0.02);
});
