import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import * as fc from 'fast-check';
import { bestShares } from '../../../../predictor/sharing/best-shares.ts';
import { type Demand, divideWays } from '../../../../predictor/sharing/divide-ways.ts';

const WAYS = 16;
const demand = (slowdown: readonly number[], changes: Partial<Demand> = {}): Demand => ({
  predictedCurve: { slowdown, quantiles: [] },
  maxSlowdown: 1.05,
  ...changes,
});
/** A curve that is slow with fewer than `at` ways. */
const cliff = (at: number, height = 3): number[] =>
  Array.from({ length: WAYS }, (_, i) => (i + 1 < at ? height : 1));
const flat = cliff(1);

/** Generates non-increasing curves that end at 1. */
const slowdowns = fc
  .array(fc.double({ min: 0, max: 1, noNaN: true }), { minLength: WAYS - 1, maxLength: WAYS - 1 })
  .map((falls) => [...falls, 0].map((_, i) => 1 + falls.slice(i).reduce((sum, fall) => sum + fall, 0)));
const demands = fc.array(
  fc.record({
    slowdown: slowdowns,
    waiting: fc.double({ min: 0, max: 0.9, noNaN: true }),
    promised: fc.nat(5),
  }),
  { minLength: 1, maxLength: 8 },
);

describe('dividing scarce ways', () => {
  test('divideWays puts each function in exactly one class of service, and the classes fit in the cache', async () => {
    await fc.assert(
      fc.property(demands, fc.integer({ min: 1, max: 10 }), (all, classes) => {
        const found = divideWays(
          all.map(({ slowdown, waiting }) => demand(slowdown, { waiting })),
          { ways: WAYS, classes },
        );
        assert.ok(found !== null);
        const { shares } = found;
        assert.deepEqual(shares.flatMap(({ members }) => members).sort(), [...all.keys()]);
        assert.ok(shares.every(({ ways }) => ways >= 1) && shares.length <= classes);
        assert.ok(shares.reduce((sum, { ways }) => sum + ways, 0) <= WAYS);
      }),
    );
  });

  test('divideWays gives each function with guaranteed cache ways its own partition, if all of them fit', async () => {
    await fc.assert(
      fc.property(demands, (all) => {
        const found = divideWays(
          all.map(({ slowdown, ...rest }) => demand(slowdown, rest)),
          { ways: WAYS },
        );
        const others = all.some(({ promised }) => promised === 0) ? 1 : 0;
        const needed = all.reduce((sum, { promised }) => sum + promised, others);
        assert.equal(found === null, needed > WAYS);
        for (const [i, { promised }] of all.entries()) {
          if (promised === 0 || found === null) continue;
          const own = found.shares.find(({ members }) => members.includes(i));
          assert.deepEqual(own?.members, [i], 'alone');
          assert.ok((own?.ways ?? 0) >= promised);
        }
      }),
    );
  });

  test('divideWays confines functions that stream through memory to a single cache way', () => {
    const stream = demand(flat, { waiting: 0.9 });
    const found = divideWays([stream, demand(cliff(5)), demand(cliff(5)), stream], { ways: WAYS });
    const shut = found?.shares.find(({ members }) => members.includes(0));
    assert.deepEqual(shut?.members.toSorted(), [0, 3]);
    assert.equal(shut?.ways, 1);
  });

  test('divideWays gives two functions the cache ways that they need if the cache has enough for both', () => {
    const found = divideWays([demand(cliff(11)), demand(cliff(5))], { ways: WAYS });
    assert.equal(found?.cost, 2);
    assert.ok((found?.shares.find(({ members }) => members.includes(0))?.ways ?? 0) >= 11);
  });

  test('divideWays breaks a tie for cache ways in favour of the function that would exceed its slowdown target', () => {
    // Nine more ways help both functions equally, but only one function needs the ways to meet its limit.
    const kept = cliff(10, 1.5);
    const broken = cliff(10, 1.5);
    const all = [demand(broken, { maxSlowdown: 1.6 }), demand(kept)];
    for (const [order, helped] of [
      [all, 1],
      [all.toReversed(), 0],
    ] as const) {
      const found = divideWays(order, { ways: WAYS });
      assert.ok((found?.shares.find(({ members }) => members.includes(helped))?.ways ?? 0) >= 10);
    }
  });

  test('divideWays returns null if functions with guaranteed cache ways need too many classes of service', () => {
    const all = [demand(flat, { promised: 1 }), demand(flat, { promised: 1 }), demand(flat)];
    assert.equal(divideWays(all, { ways: WAYS, classes: 2 }), null);
    assert.notEqual(divideWays(all, { ways: WAYS, classes: 3 }), null);
  });
});

describe('bestShares', () => {
  test('bestShares finds the same cost as an exhaustive search', async () => {
    const curves = fc.array(fc.array(fc.nat(9), { minLength: 6, maxLength: 6 }), {
      minLength: 1,
      maxLength: 3,
    });
    await fc.assert(
      fc.property(curves, (all) => {
        const costs = (left: number, [curve, ...others]: readonly (readonly number[])[]): number[] =>
          curve === undefined
            ? [0]
            : curve
                .slice(0, Math.max(0, left))
                .flatMap((cost, i) => costs(left - i - 1, others).map((rest) => cost + rest));
        const found = bestShares(all, 6);
        assert.equal(found?.cost, Math.min(...costs(6, all)));
        assert.equal(
          found?.cost,
          found?.shares.reduce((sum, share, i) => sum + (all[i]?.[share - 1] ?? 0), 0),
        );
      }),
    );
  });

  test('bestShares leaves useless cache ways unassigned, and requires at least one way per function', () => {
    assert.deepEqual(bestShares([cliff(3), cliff(2)], WAYS)?.shares, [3, 2]);
    assert.equal(bestShares([flat, flat, flat], 2), null, 'each needs a way');
  });
});
