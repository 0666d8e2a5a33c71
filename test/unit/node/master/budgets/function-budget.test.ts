/** What the master derives for one function from its nodes and its blocks. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FunctionBudget } from '../../../../../node/master/budgets/function-budget.ts';
import { specOf } from '../../../../support/builders/entities.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { offerOf } from '../../../../support/builders/scheduling.ts';
import { masterRig } from './master-rig.ts';

test("a guarantee is sized for the block's own cache, and needs a curve where nothing is partitioned", () => {
  const offers = [
    offerOf('a', { ways: 3 }),
    offerOf('a', { domain: 1, ways: 4 }),
    offerOf('b', { ways: 5, isPartitioned: false }),
  ];
  for (const [mode, expected] of [
    ['BENCHMARKED', [3, 4, 5, null]],
    ['INOP', [3, 4, null, null]],
  ] as const) {
    const budget = new FunctionBudget(
      { ...handlerTask('f'), settings: { maxSlowdown: 1.1 } },
      {
        ...masterRig([]).scalerDependencies(),
        domains: () => offers,
        specOf: () => specOf({ mode }),
        planner: { guaranteedWays: (_task, _call, { ways }) => ways },
      },
    );
    assert.deepEqual(
      [...offers, { node: 'b', domain: 1 }].map((where) => budget.guaranteedWays(where)),
      expected,
    );
  }
});
