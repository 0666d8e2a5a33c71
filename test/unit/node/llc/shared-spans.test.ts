/** Where best-effort work goes after it has yielded, on 12 ways of which the last two are reserved. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  bestEffortPartitions,
  isOvercommitted,
  mayShare,
  sharedSpans,
} from '../../../../node/llc/allocation/yielding.ts';

const span = (start: number, count: number) => ({ start, count });
const domainOf = (changes = {}) =>
  ({
    ...{ id: 0, ways: 12, minBits: 1, reserve: span(10, 2), ioMask: 0, foreignMask: 0 },
    ...{ partitions: [], yielded: [], members: [], pool: null, ...changes },
  }) as never;

test('best-effort runs get half of the partitions, from one to three', () => {
  assert.deepEqual([1, 5, 6, 20, undefined].map(bestEffortPartitions), [1, 2, 3, 3, 3]);
});

test('a request is overcommitted if it and the yielded runs want more than is free', () => {
  const domain = domainOf({ yielded: [{ id: 'a', wanted: 6 }] });
  const requests = [{ ways: 9 }, { ways: 4, wanted: 4 }, { ways: 5, wanted: 5 }, { ways: 1, wanted: 2 }];
  assert.deepEqual(
    requests.map((each) => isOvercommitted(domain, each as never)),
    [false, false, true, true],
  );
});

test('yielded work gets the longest free span that is a valid mask, and shares one that is too short to divide', () => {
  const spansIn = (changes: object) =>
    sharedSpans(domainOf(changes), {} as never, new Map([['a', {} as never]]));
  assert.deepEqual(spansIn({ yielded: [{ id: 'without a curve' }] }), []);
  assert.deepEqual(spansIn({ members: ['p'], foreignMask: 0b100 }), [{ span: span(3, 7), members: [null] }]);
  const both = { members: ['p'], yielded: [{ id: 'a' }], minBits: 2 };
  for (const [foreignMask, expected] of [
    [0x3f8, span(0, 3)],
    [0x3fc, span(0, 2)],
    [0x3fe, span(10, 2)],
    [0x3ff, span(10, 2)],
  ])
    assert.deepEqual(spansIn({ ...both, foreignMask }), [{ span: expected, members: [null, 'a'] }]);
});

test('a shared span is kept unless a partition has its ways, even for one step', () => {
  const domain = domainOf({ partitions: [{ id: 'g', span: span(0, 2) }] });
  const harmless = [
    { domain: 1, to: span(6, 2) },
    ...[null, span(10, 2), span(2, 4)].map((to) => ({ domain: 0, to })),
  ];
  assert.ok(mayShare(span(6, 6), domain, harmless as never));
  assert.ok(!mayShare(span(6, 6), domain, [...harmless, { domain: 0, to: span(5, 2) }] as never));
  assert.ok(!mayShare(span(1, 2), domain, []));
});

test('beside yielded runs with curves, the pool gets what it needs up to a third, and every mask stays in the span', () => {
  const demandOf = (need: number, waiting: number) => ({
    ...{ maxSlowdown: 1.05, waiting },
    predictedCurve: {
      slowdown: Array.from({ length: 12 }, (_, at) => Math.max(1, need - at)),
      quantiles: [],
    },
  });
  const demands = new Map([
    ['cached', demandOf(9, 0)],
    ['stream', demandOf(1, 0.9)],
  ]);
  const divide = (ids: string[], pooled: number, changes = {}) => {
    const domain = domainOf({
      yielded: ids.map((id) => ({ id })),
      members: Array(pooled).fill('p'),
      ...changes,
    });
    return sharedSpans(domain, { membersPerWay: 1, maxWays: 9 } as never, demands as never).map(
      (each) => each.span,
    );
  };
  assert.deepEqual(divide(['no curve'], 9), [span(0, 10)]);
  assert.deepEqual(divide(['cached'], 9), [span(0, 3), span(3, 7)]);
  assert.deepEqual(divide(['cached'], 2), [span(0, 2), span(2, 8)]);
  assert.deepEqual(divide(['cached'], 9, { minBits: 2, foreignMask: 0x3f }), [span(6, 2), span(8, 2)]);
  const [first, last] = divide(['cached', 'stream'], 0, { minBits: 2 });
  assert.ok(first && last);
  assert.deepEqual([first.start, first.count + last.count, last.start + last.count], [0, 11, 10]);
});
