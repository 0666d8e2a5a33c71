import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { waitingShare } from '../../../../predictor/sharing/waiting-share.ts';
import { loadCounts, loadCurves } from '../../../bench/research/eval/load.ts';
import { metricsOf } from '../../../bench/research/sharing/compare.ts';
import { slowdownsOf } from '../../../bench/research/sharing/shared-cache.ts';
import { fromCounts, fromSlowdown, fromTimes } from '../../../bench/research/sharing/workload.ts';

const TABLE = new URL('../../../../predictor/data/curves.csv', import.meta.url).pathname;
const WAYS = 16;
/** A linear curve: each further way saves the same time. */
const slope = Array.from({ length: WAYS }, (_, i) => 1 + (WAYS - i - 1) / WAYS);
const near = (actual: number | undefined, expected: number, tolerance: number): void =>
  assert.ok(Math.abs((actual ?? 0) - expected) <= tolerance, `${actual} is not about ${expected}`);

describe('functions that share a cache', () => {
  test('the shared-cache model reproduces the curve of a lone function, from access counts or run times', async () => {
    const { curves, geometry } = await loadCurves(TABLE);
    const counts = await loadCounts(TABLE);
    for (const [i, curve] of curves.entries()) {
      const execution = counts[i];
      if (i % 40 !== 0 || execution === undefined) continue;
      assert.deepEqual([execution.name, execution.inputSize], [curve.name, curve.inputSize]);
      const full = curve.points.at(-1)?.seconds ?? 1;
      for (const workload of [fromCounts(execution, geometry), fromTimes(curve, geometry)]) {
        const { alone } = workload;
        for (const [way, { seconds }] of curve.points.entries()) near(alone[way], seconds / full, 1e-4);
      }
    }
  });

  test('identical functions share a cache evenly, and a streaming function evicts the lines of others', () => {
    const one = fromSlowdown(slope, 0.1);
    const [first, second] = slowdownsOf([one, one], [{ members: [0, 1], ways: WAYS }]);
    // One large shared class wastes less capacity than two classes of half the size.
    assert.ok(
      (first ?? 0) < (slope[WAYS / 2 - 1] ?? 1) && (first ?? 0) > (slope[WAYS / 2 + 2] ?? 1),
      `${first}`,
    );
    near(second, first ?? 0, 1e-9);
    const stream = fromSlowdown(
      slope.map(() => 1),
      0.9,
    );
    const [beside] = slowdownsOf([one, stream], [{ members: [0, 1], ways: WAYS }]);
    assert.ok((beside ?? 0) > (first ?? 0) + 0.1, `${beside} beside a stream`);
    const apart = [
      { members: [0], ways: 15 },
      { members: [1], ways: 1 },
    ];
    assert.deepEqual(slowdownsOf([one, stream], apart), [slope[14], 1]);
  });

  test('in the shared-cache model, a function that is limited to some cache ways does not occupy the rest', () => {
    const one = fromSlowdown(slope, 0.1);
    const [capped, other] = slowdownsOf([one, one], [{ members: [0, 1], ways: WAYS, most: [4, 16] }]);
    const even = slowdownsOf([one, one], [{ members: [0, 1], ways: WAYS }]);
    assert.ok(
      (capped ?? 0) > (even[0] ?? 0) + 0.1 && (other ?? 0) < (even[1] ?? 0) - 0.05,
      `${capped}, ${other}`,
    );
  });
});

test('the throughput and fairness metrics follow their published definitions', () => {
  const { stp, antt, unfairness, broken } = metricsOf([1, 2, 4], [1.05, 2, 3]);
  near(stp, (1 + 1 / 2 + 1 / 4) / 3, 1e-12);
  near(antt, 7 / 3, 1e-12);
  assert.equal(unfairness, 4);
  near(broken, 1 / 3, 1e-12);
});

test('waitingShare returns the fraction of the time that a larger cache would save', () => {
  const geometry = { ways: 4, wayBytes: 1024 };
  const points = [1, 2, 4, 8].map((ways) => ({ ways, seconds: [ways < 8 ? 3 : 1] }));
  const known = [{ inputSize: 100, wayBytes: 1024, profiler: 'cachegrind', points }];
  near(waitingShare(known, 100, geometry), 2 / 3, 1e-9);
  near(waitingShare(known, 50, geometry), 0, 1e-9);
  assert.equal(waitingShare([], 100, geometry), 0);
  const timed = known.map((curve) => ({ ...curve, profiler: 'wallclock' }));
  assert.equal(waitingShare(timed, 100, geometry), 0);
});
