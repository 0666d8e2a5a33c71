import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  EJECTION,
  type Failure,
  MEMORY_MS,
  Outliers,
  TRUCE,
} from '../../../../../node/master/scheduler/outliers.ts';

function setUp(nodes: string) {
  const outliers = new Outliers();
  const ids = (entries: [string, unknown][]) => entries.map(([node]) => node).join('');
  const fail = (node: string, failure: Failure, nowMs = 0) =>
    outliers.judge(node, failure, 'why', [...nodes.replace(node, '')], nowMs);
  return {
    outliers,
    fail,
    ejected: (nowMs = 0) => ids(outliers.ejected(nowMs)),
    sick: () => ids(outliers.sick()),
  };
}

const FAILURES = ['load-failed', 'calls-failed'] as const;

test('an ejection ends by itself, lasts twice as long when it is repeated, and is later forgotten', () => {
  for (const failure of FAILURES) {
    const { outliers, fail, ejected } = setUp('ab');
    const { firstMs } = EJECTION[failure];
    assert.deepEqual([fail('a', failure), fail('a', failure, firstMs - 1)], [true, true]);
    assert.deepEqual([ejected(firstMs - 1), ejected(firstMs)], ['a', '']);
    fail('a', failure, firstMs);
    assert.deepEqual([ejected(3 * firstMs - 1), ejected(3 * firstMs)], ['a', '']);
    outliers.expire(3 * firstMs + MEMORY_MS - 1);
    assert.equal(outliers.isEmpty, false);
    outliers.expire(3 * firstMs + MEMORY_MS);
    assert.equal(outliers.isEmpty, true);
  }
});

test('a function that fails everywhere is tried on at most three nodes, blames none, and then stays ever longer', () => {
  for (const failure of FAILURES)
    for (const [nodes, expected] of [
      ['ab', [true, false]],
      ['abcde', [true, true, false]],
    ] as const) {
      const { fail, ejected, sick } = setUp(nodes);
      const round = (nowMs: number) => expected.map((_, at) => fail(nodes[at] ?? '', failure, nowMs));
      assert.deepEqual([round(0), ejected(), sick()], [expected, '', '']);
      assert.equal(fail('a', failure, TRUCE.firstMs - 1), false);
      assert.deepEqual(round(TRUCE.firstMs), expected);
      assert.deepEqual(
        [fail('a', failure, 3 * TRUCE.firstMs - 1), fail('a', failure, 3 * TRUCE.firstMs)],
        [false, true],
      );
    }
});

test('the only node is never ejected, and that leaves nothing to remember', () => {
  const { outliers, fail } = setUp('a');
  assert.deepEqual([fail('a', 'load-failed'), outliers.isEmpty], [false, true]);
});

test('a node is sick only if another loads the handler just before or after it failed to, never because of calls', () => {
  for (const [failure, loader, loadedAtMs, expected] of [
    ['load-failed', 'b', 10_001, 'a'],
    ['load-failed', 'b', 5000, 'a'],
    ['load-failed', 'b', 4999, ''],
    ['load-failed', 'a', 9000, ''],
    ['calls-failed', 'b', 9000, ''],
    ['calls-failed', 'b', 10_001, ''],
  ] as const) {
    const { outliers, fail, sick } = setUp('ab');
    if (loadedAtMs < 10_000) outliers.noteLoaded(loader, loadedAtMs);
    fail('a', failure, 10_000);
    if (loadedAtMs > 10_000) outliers.noteLoaded(loader, loadedAtMs);
    assert.equal(sick(), expected, `${failure} ${loader} ${loadedAtMs}`);
  }
});

test('a sick node is probed once after each ejection, stays sick while it fails, and is readmitted by a load', () => {
  const { outliers, fail, ejected, sick } = setUp('ab');
  fail('a', 'load-failed');
  outliers.noteLoaded('b', 0);
  assert.deepEqual(
    [4999, 5000, 5001].map((nowMs) => outliers.takeProbes(nowMs)),
    [[], ['a'], []],
  );
  assert.deepEqual([fail('a', 'load-failed', 6000), sick(), outliers.takeProbes(16_000)], [true, 'a', ['a']]);
  outliers.noteLoaded('a', 16_000);
  assert.deepEqual([sick(), ejected(15_000)], ['', '']);
});

test('sick nodes do not use up the trials, and a load ends a truce', () => {
  const { outliers, fail } = setUp('abcdef');
  for (const node of 'abc') fail(node, 'load-failed');
  outliers.noteLoaded('f', 0);
  assert.deepEqual(
    [...'abc'].map((node) => fail(node, 'load-failed', 4000)),
    [true, true, true],
  );
  assert.deepEqual([fail('d', 'load-failed', 6000), fail('e', 'load-failed', 6000)], [true, true]);
});

test('bad events cannot keep a function on a node that cannot load it', () => {
  const { fail, ejected } = setUp('ab');
  assert.deepEqual([fail('a', 'calls-failed'), fail('b', 'load-failed'), ejected()], [true, true, 'b']);
  assert.deepEqual([fail('a', 'calls-failed'), ejected()], [false, 'b']);
  assert.equal(fail('b', 'load-failed', 5000), true);
});

test('a node on which calls failed stays ejected while a third node can take the function', () => {
  const { fail, ejected } = setUp('abc');
  assert.deepEqual([fail('a', 'calls-failed'), fail('b', 'load-failed'), ejected()], [true, true, 'ab']);
  assert.deepEqual([fail('c', 'load-failed'), ejected()], [true, 'bc']);
});
