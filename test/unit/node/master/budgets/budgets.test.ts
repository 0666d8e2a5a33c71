import assert from 'node:assert/strict';
import { test } from 'node:test';
import { budgetOf, returnable } from '../../../../../node/calls/host/budget.ts';
import { type Candidate, nextBlock } from '../../../../../node/master/budgets/block-placement.ts';
import type { BudgetBlock } from '../../../../../protocols/schema/budget.ts';
import { spec } from '../../cluster/state/fixtures.ts';

const EMPTY: Candidate = {
  cpus: 4,
  held: 0,
  useful: 4,
  load: 0,
  sustainedLoad: 0,
  standingLoad: 0,
  isEntry: false,
};

/** A block is a budget of processes on one node. Each case expects the chosen candidate's index and the block size. */
for (const [title, need, changes, expected] of [
  ["a function's first block has spare processes", { processes: 1 }, [{}], [0, 4]],
  ['under a concurrency limit a block has no spare processes', { processes: 3, isExact: true }, [{}], [0, 1]],
  ['a sufficient budget does not grow', { processes: 2 }, [{ held: 3 }, {}], null],
  [
    'the node that receives the calls wins a tie for a new block',
    { processes: 1 },
    [{}, { isEntry: true }],
    [1, 4],
  ],
  ['a less busy node wins over the entry node', { processes: 1 }, [{}, { isEntry: true, load: 1 }], [0, 4]],
  [
    'a function grows on another node if its own stays busy',
    { processes: 2 },
    [{ held: 2, load: 1, sustainedLoad: 1 }, { load: 0.5 }],
    [1, 4],
  ],
  [
    'an I/O-bound function grows on the node that has its code',
    { processes: 20 },
    [{}, { held: 2, useful: 400, load: 3 }],
    [1, 78],
  ],
  ['a CPU-bound function grows into a new node', { processes: 6 }, [{ held: 4 }, {}], [1, 4]],
  [
    'a function grows into a new node if its node cannot use its large budget',
    { processes: 6 },
    [{ held: 50 }, {}],
    [1, 4],
  ],
  [
    'a function gets no new block once every node is full',
    { processes: 20 },
    [{ held: 50 }, { held: 4 }],
    null,
  ],
  ['additional budget is spread evenly over nodes', { processes: 20 }, [{ held: 8 }, { held: 4 }], [1, 14]],
  ['a block has at most a quarter of the maximum', { processes: 20, maximum: 10 }, [{}], [0, 3]],
  ['the instance limit bounds the size of a block', { processes: 20, room: 3 }, [{ useful: 400 }], [0, 3]],
] as const)
  test(title, () => {
    const candidates = changes.map((change) => ({ ...EMPTY, ...change }));
    const block = nextBlock({ room: 100, maximum: 400, isExact: false, ...need }, candidates);
    assert.deepEqual(block && [candidates.indexOf(block.candidate), block.size], expected);
  });

const record = (id: string, state: BudgetBlock['state'], processes?: number): BudgetBlock => ({
  spec: spec(id),
  state,
  generation: 1,
  isAllocated: false,
  ...(processes !== undefined && { processes }),
  assignment: { node: 'a', domain: 0, ways: 3, term: 1, attempt: 1, atMs: 1 },
});
const FREE = { concurrency: 1, isLimited: false, isReserved: false };

test('a function with a concurrency limit needs an active process budget, but others can always take a call', () => {
  const records = [record('a', 'idle'), record('b', 'releasing', 2), record('c', 'draining', 8)];
  const rules = [FREE, { ...FREE, isReserved: true }, { ...FREE, isLimited: true }];
  assert.deepEqual(
    rules
      .map((each) => budgetOf(records, each))
      .map(({ processes, busy, loaded }) => [processes, busy, loaded]),
    [
      [3, 3, 1],
      [3, 1, 1],
      [3, 0, 1],
    ],
  );
});

test('under a way limit, only the budget that takes calls allows exclusive ways', () => {
  const records = [record('a', 'active', 2), record('b', 'releasing', 4), record('c', 'draining', 8)];
  assert.deepEqual(
    [true, false].map((hasWayLimit) => budgetOf(records, { ...FREE, isLimited: true, hasWayLimit }).mostWays),
    [6, Number.POSITIVE_INFINITY],
  );
});

test('a node gives a process budget back to the master only if its other budgets cover the running calls', () => {
  const back = [record('a', 'releasing', 1), record('b', 'draining', 2), record('c', 'draining', 2)];
  const returned = (processes: number, busy: number) =>
    returnable(back, { processes, busy })
      .map(({ spec }) => spec.id)
      .join('');
  assert.deepEqual(
    [returned(0, 0), returned(0, 1), returned(1, 0), returned(0, 2), returned(3, 4), returned(1, 1)],
    ['abc', 'bc', 'ac', 'c', '', 'c'],
  );
});
