/** What the master derives for one function from its nodes and its blocks. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FunctionBudget } from '../../../../../node/master/budgets/function-budget.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

test("a guarantee is sized for the block's own cache, and needs a curve where nothing is partitioned", () => {
  const offers = [
    { node: 'a', domain: 0, ways: 3 },
    { node: 'a', domain: 1, ways: 4 },
    { node: 'b', domain: 0, ways: 5, isPartitioned: false },
  ];
  for (const [mode, expected] of [
    ['BENCHMARKED', [3, 4, 5, null]],
    ['INOP', [3, 4, null, null]],
  ] as const) {
    const budget = new FunctionBudget({ ...handlerTask('f'), settings: { maxSlowdown: 1.1 } }, {
      ...{ clock: new FakeClock(), domains: () => offers, specOf: () => ({ mode }) },
      ledger: { ofTask: () => [] },
      loads: { of: () => ({ concurrency: 0 }) },
      planner: { guaranteedWays: (_task: unknown, _call: unknown, { ways }: { ways: number }) => ways },
    } as never);
    assert.deepEqual(
      [...offers, { node: 'b', domain: 1 }].map((where) => budget.guaranteedWays(where)),
      expected,
    );
  }
});
