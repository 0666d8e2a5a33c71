/** Where best-effort work goes after it has yielded, on 12 ways of which the last two are reserved. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  DEFAULT_POOL_LIMITS,
  type DomainState,
  type PoolMember,
  type Step,
} from '../../../../node/llc/allocation/types.ts';
import {
  bestEffortPartitions,
  isOvercommitted,
  mayShare,
  sharedSpans,
} from '../../../../node/llc/allocation/yielding.ts';
import { domainState, span } from '../../../support/builders/ways.ts';

const POOLED: PoolMember = { id: 'p', ways: 1, waiting: false, arrival: 0 };
const LIMITS = { ...DEFAULT_POOL_LIMITS, membersPerWay: 1, maxWays: 9 };
const stepTo = (to: Step['to'], domain = 0): Step => ({ domain, holder: 'g', from: null, to });
const demandOf = (need: number, waiting: number) => ({
  maxSlowdown: 1.05,
  waiting,
  predictedCurve: { slowdown: Array.from({ length: 12 }, (_, at) => Math.max(1, need - at)), quantiles: [] },
});

test('best-effort runs get half of the partitions, from one to three', () => {
  assert.deepEqual([1, 5, 6, 20, undefined].map(bestEffortPartitions), [1, 2, 3, 3, 3]);
});

test('a request is overcommitted if it and the yielded runs want more than is free', () => {
  const domain = domainState({ yielded: [{ id: 'a', wanted: 6 }] });
  const requests = [{ ways: 9 }, { ways: 4, wanted: 4 }, { ways: 5, wanted: 5 }, { ways: 1, wanted: 2 }];
  assert.deepEqual(
    requests.map((each) => isOvercommitted(domain, { id: 'b', domain: 0, sensitive: true, ...each })),
    [false, false, true, true],
  );
});

test('yielded work gets the longest free span that is a valid mask, and shares one that is too short to divide', () => {
  const spansIn = (changes: Partial<DomainState>) =>
    sharedSpans(domainState(changes), LIMITS, new Map([['a', demandOf(1, 0)]]));
  assert.deepEqual(spansIn({ yielded: [{ id: 'without a curve', wanted: 1 }] }), []);
  assert.deepEqual(spansIn({ members: [POOLED], foreignMask: 0b100 }), [
    { span: span(3, 7), members: [null] },
  ]);
  const both = { members: [POOLED], yielded: [{ id: 'a', wanted: 1 }], minBits: 2 };
  for (const [foreignMask, expected] of [
    [0x3f8, span(0, 3)],
    [0x3fc, span(0, 2)],
    [0x3fe, span(10, 2)],
    [0x3ff, span(10, 2)],
  ] as const)
    assert.deepEqual(spansIn({ ...both, foreignMask }), [{ span: expected, members: [null, 'a'] }]);
});

test('a shared span is kept unless a partition has its ways, even for one step', () => {
  const domain = domainState({ partitions: [{ id: 'g', span: span(0, 2) }] });
  const harmless = [stepTo(span(6, 2), 1), stepTo(null), stepTo(span(10, 2)), stepTo(span(2, 4))];
  assert.ok(mayShare(span(6, 6), domain, harmless));
  assert.ok(!mayShare(span(6, 6), domain, [...harmless, stepTo(span(5, 2))]));
  assert.ok(!mayShare(span(1, 2), domain, []));
});

test('beside yielded runs with curves, the pool gets what it needs up to a third, and every mask stays in the span', () => {
  const demands = new Map([
    ['cached', demandOf(9, 0)],
    ['stream', demandOf(1, 0.9)],
  ]);
  const divide = (ids: string[], pooled: number, changes: Partial<DomainState> = {}) => {
    const domain = domainState({
      yielded: ids.map((id) => ({ id, wanted: 1 })),
      members: Array(pooled).fill(POOLED),
      ...changes,
    });
    return sharedSpans(domain, LIMITS, demands).map((each) => each.span);
  };
  assert.deepEqual(divide(['no curve'], 9), [span(0, 10)]);
  assert.deepEqual(divide(['cached'], 9), [span(0, 3), span(3, 7)]);
  assert.deepEqual(divide(['cached'], 2), [span(0, 2), span(2, 8)]);
  assert.deepEqual(divide(['cached'], 9, { minBits: 2, foreignMask: 0x3f }), [span(6, 2), span(8, 2)]);
  const [first, last] = divide(['cached', 'stream'], 0, { minBits: 2 });
  assert.ok(first && last);
  assert.deepEqual([first.start, first.count + last.count, last.start + last.count], [0, 11, 10]);
});
