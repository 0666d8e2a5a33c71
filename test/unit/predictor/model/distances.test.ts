import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { Distances } from '../../../../predictor/model/distances.ts';
import { KnownCurve } from '../../../../predictor/model/known-curve.ts';
import { poissonTail, simulatedWayCounts } from '../../../../predictor/onepass/counts.ts';
import { GEOMETRY } from './fixtures.ts';

/**
 * The time of a program that repeatedly scans data the size of `swept` cache ways, and takes twice as long if every
 * access misses.
 */
const timeOf = (swept: number) => (ways: number) => 1 + poissonTail(ways, swept);

function known(
  time: (ways: number) => number,
  wayBytes = GEOMETRY.wayBytes,
  told = simulatedWayCounts(16, 128),
) {
  const points = told.map((ways) => ({ ways, seconds: [time(ways)] }));
  return KnownCurve.of({ inputSize: 1, profiler: 'cachegrind', wayBytes, points }, GEOMETRY) ?? assert.fail();
}

/**
 * Returns the largest difference between `level` and the true log slowdowns of a scan over eight cache ways of data.
 */
function errorOf(level: (ways: number) => number): number {
  const time = timeOf(8);
  return Math.max(
    ...simulatedWayCounts(16, 16).map((ways) => Math.abs(level(ways) - Math.log(time(ways) / time(16)))),
  );
}

describe('reuse distances estimated from a curve', () => {
  const distancesOf = (curve: KnownCurve): Distances => Distances.of(curve, 16) ?? assert.fail();

  test('estimated reuse distances predict the curve of a larger input better than stretching the curve does', () => {
    const small = known(timeOf(2));
    const sharp = errorOf(distancesOf(small).stretched(2));
    const soft = errorOf((ways) => small.middleAt(ways / 4) - small.middleAt(4));
    assert.ok(sharp < soft / 2, `${sharp}, ${soft}`);
  });

  test('estimated reuse distances are converted to ways of the target cache', () => {
    const distances = distancesOf(known(timeOf(16), GEOMETRY.wayBytes / 2));
    assert.ok(errorOf(distances.stretched(0)) < 0.02);
    assert.ok(Math.abs(distances.edge(0.5) - 3) < 0.2);
    assert.ok(distances.beyond(2) > 0.95 && distances.beyond(4) < 0.01);
  });

  test('estimated reuse distances are finite for any curve, and are not estimated from too few points', () => {
    const times = [() => 1, (ways: number) => (ways < 5 ? 1e17 : 1e-11), (ways: number) => 1 + (ways % 3)];
    for (const time of times) {
      for (const wayBytes of [1, GEOMETRY.wayBytes, 2 ** 40]) {
        const distances = distancesOf(known(time, wayBytes));
        const told = [-60, 0, 60].flatMap((far) => [distances.stretched(far)(1), distances.beyond(far)]);
        assert.ok([...told, distances.edge(0.05)].every(Number.isFinite), `${told}`);
      }
    }
    assert.equal(Distances.of(known(timeOf(2), GEOMETRY.wayBytes, [1, 8, 16]), 16), null);
  });
});
