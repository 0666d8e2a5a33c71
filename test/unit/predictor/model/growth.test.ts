import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { decidingPowers, growthBetween, levelByLaw } from '../../../../predictor/model/growth.ts';
import { KnownCurve } from '../../../../predictor/model/known-curve.ts';
import { curveOf, GEOMETRY } from './fixtures.ts';

const ALL = GEOMETRY.ways;
/** The way counts of a one-pass profile, which includes larger caches. */
const WAYS = [...Array.from({ length: ALL }, (_, i) => i + 1), 20, 24, 32, 48, 64];
const MIB = 2 ** 20;

function known(size: number, bytesAt: (size: number) => number): KnownCurve {
  const curve = KnownCurve.of(curveOf(size, bytesAt, WAYS), GEOMETRY);
  assert.ok(curve);
  return curve;
}

describe('how a working set grows', () => {
  for (const power of [0.5, 1, 2]) {
    test(`two curves reveal that the working set grows with the exponent ${power}, and predict a third size`, () => {
      const bytesAt = (size: number): number => MIB * (size / 100) ** power;
      const first = known(100, bytesAt);
      const second = known(150, bytesAt);
      const growth = growthBetween(first, second, ALL);
      assert.ok(Math.abs(growth.power - power) <= 0.25, JSON.stringify(growth));
      const level = levelByLaw(first, second, 200);
      const truth = known(200, bytesAt);
      for (const ways of [4, 6, 8, 12, ALL]) {
        const expected = truth.middleAt(ways) - truth.end;
        assert.ok(Math.abs(level(ways) - expected) < 0.15, `${ways} ways: ${level(ways)}, not ${expected}`);
      }
    });
  }

  test('decidingPowers returns the growth exponent at which the working set fills the given cache ways', () => {
    // 8 ways hold 1 MiB. At twice the input size, the working set fills 12 ways once the growth exponent reaches 0.58.
    // 4 ways were too few even at the measured size.
    const powers = decidingPowers(
      known(100, () => MIB),
      2,
      ALL,
    ).map(([, within = 0]) => within);
    assert.equal(powers[3], 0);
    assert.ok((powers[11] ?? 0) > 0.5 && (powers[11] ?? 9) <= 0.875, String(powers));
    assert.ok(
      powers.every((power, i) => power >= (powers[i - 1] ?? 0)),
      String(powers),
    );
    const smaller = decidingPowers(
      known(100, () => MIB),
      1 / 2,
      ALL,
    ).map(([, within = 0]) => within);
    assert.ok(smaller[7] === 0 && (smaller[3] ?? 0) >= 0.875 && (smaller[3] ?? 9) <= 1, String(smaller));
  });
});
