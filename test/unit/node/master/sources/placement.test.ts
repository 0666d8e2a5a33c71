import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  concurrencyOf,
  NODE_CONCURRENCY,
  PLACEMENT_MS,
  place,
  placedOn,
} from '../../../../../node/master/sources/placement.ts';
import type { ConsumerReport } from '../../../../../protocols/schema/event-source.ts';
import { aReport } from '../../calls/sources/fixtures.ts';

const BUSY = { backlog: { messages: 1000, partitions: null } };
const { grow, shrink, move } = PLACEMENT_MS;

function placed(
  nodes: string,
  nowMs: number,
  report: Partial<ConsumerReport>,
  maxConcurrency: number | null = null,
) {
  const view = {
    settings: { batchSize: 10, maxConcurrency },
    candidates: [...'cab'],
    reportOf: () => aReport(report),
    nowMs,
  };
  return place(placedOn([...nodes], 0), view).nodes.join('');
}

test('a source starts on the least busy node, and gains a node only while that can shorten its backlog', () => {
  const blocked = [{ partition: 0, offset: '0', attempts: 1, error: '' }];
  assert.deepEqual(
    [placed('', 0, {}), placed('z', 0, {}), placed('a', grow, BUSY), placed('abc', grow, BUSY)],
    ['c', 'c', 'ac', 'abc'],
  );
  assert.deepEqual(
    [placed('a', grow - 1, BUSY), placed('a', grow, BUSY, 1), placed('a', grow, BUSY, 2)],
    ['a', 'a', 'ac'],
  );
  for (const change of [
    { hasCapacity: false },
    { state: 'stalled' },
    { blocked },
    { messagesPerSecond: 990 },
    { backlog: null },
    { backlog: { messages: 1000, partitions: 1 } },
  ] as const)
    assert.equal(placed('a', grow, { ...BUSY, ...change }), 'a', JSON.stringify(change));
});

test('a source loses its newest node when it is quiet or limited, and leaves nodes that cannot connect', () => {
  assert.deepEqual(
    [placed('abc', shrink - 1, {}), placed('abc', shrink, {}), placed('abc', shrink, BUSY)],
    ['abc', 'ab', 'abc'],
  );
  assert.deepEqual([placed('a', shrink, {}), placed('abc', 0, BUSY, 1)], ['a', 'a']);
  const lost = { state: 'disconnected' } as const;
  assert.deepEqual(
    [placed('a', move - 1, lost), placed('a', move, lost), placed('a', move, {})],
    ['a', 'c', 'a'],
  );
});

test('the shares of a maximum concurrency add up to it, and none is granted while another node holds it', () => {
  const placement = { nodes: [...'abc'] };
  assert.deepEqual(
    placement.nodes.map((node) => concurrencyOf(node, placement, 8, 0)),
    [3, 3, 2],
  );
  assert.deepEqual(
    [6, 9].map((held) => concurrencyOf('a', placement, 8, held)),
    [2, 0],
  );
  assert.equal(concurrencyOf('a', placement, null, 1000), NODE_CONCURRENCY);
});

test('a source keeps as many nodes as its concurrency or its partitions can use', () => {
  const two = { backlog: { messages: 1000, partitions: 2 } };
  assert.deepEqual(
    [placed('abc', 0, BUSY, 2), placed('abc', 0, two), placed('ab', 0, two)],
    ['ab', 'ab', 'ab'],
  );
});

test('a source moves or grows only if all its consumers agree, and only to a spare node', () => {
  const nodesAfter = (candidates: string, a: object | undefined, b: object) => {
    const reportOf = (node: string) => (node === 'a' ? a && aReport(a) : aReport(b));
    const settings = { batchSize: 10, maxConcurrency: 9 };
    return place(placedOn([...'ab'], 0), { settings, candidates: [...candidates], reportOf, nowMs: move })
      .nodes;
  };
  const lost = { state: 'disconnected' };
  const busy = { backlog: { messages: 21, partitions: 9 } };
  assert.deepEqual([nodesAfter('abc', {}, busy), nodesAfter('', {}, {})], [[...'abc'], []]);
  for (const [candidates, a, b] of [
    ['ab', lost, lost],
    ['ab', busy, busy],
    ['abc', lost, busy],
    ['abc', undefined, busy],
    ['abc', { blocked: [{}] }, busy],
    ['abc', { messagesPerSecond: 1 }, busy],
  ] as const)
    assert.deepEqual(nodesAfter(candidates, a, b), [...'ab'], JSON.stringify([candidates, a]));
});
