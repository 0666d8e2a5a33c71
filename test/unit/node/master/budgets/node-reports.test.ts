/** What the master concludes from the reports and offers of nodes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TICK_MS } from '../../../../../node/calls/routing/policy.ts';
import { Loads } from '../../../../../node/master/budgets/loads.ts';
import { NodeConditions } from '../../../../../node/master/budgets/node-conditions.ts';
import { offerOf } from '../../../../support/builders/scheduling.ts';

test("a version's load is the sum of the latest reports, until they expire", () => {
  const loads = new Loads();
  const load = (concurrency: number, inputSize: number | null = null) => ({
    taskId: 'f',
    concurrency,
    inputSize,
  });
  loads.report('a', { loads: [load(9, 90)] }, 0);
  loads.report('b', { loads: [load(2, 20)] }, 5);
  loads.report('a', { loads: [load(1, 10)] }, 6);
  loads.expire(5 + 6 * TICK_MS);
  assert.deepEqual(
    [loads.of('f'), loads.isNews('a', load(1)), loads.isNews('b', load(1))],
    [load(3, 20), false, true],
  );
  loads.expire(6 + 6 * TICK_MS);
  assert.deepEqual(
    [loads.of('f'), loads.entersAt('f', 'a'), loads.entersAt('f', 'b')],
    [load(1, 10), true, false],
  );
  loads.report('a', { loads: [] }, 7);
  assert.deepEqual([loads.of('f'), loads.hasCalls('f')], [load(0), false]);
});

test('a node is silent from its first missing offer, and leaves only if it takes no calls', () => {
  const conditions = new NodeConditions();
  const offers = [
    offerOf('well'),
    offerOf('well', { domain: 1 }),
    offerOf('drained', { takesRuns: false }),
    offerOf('full', { takesRuns: false, lowDisk: { takesCalls: true } }),
  ];
  const isSettledWith = (nowMs: number, ...nodes: string[]) => {
    conditions.update(offers, nodes, nowMs);
    return conditions.isSettled;
  };
  assert.ok(isSettledWith(0, 'well', 'full'));
  for (const nowMs of [100, 350]) assert.ok(!isSettledWith(nowMs, 'well', 'drained', 'gone'));
  assert.deepEqual(
    ['well', 'drained', 'gone'].map((node) => conditions.of(node)),
    [
      { silentMs: 0, mustLeave: false },
      { silentMs: 0, mustLeave: true },
      { silentMs: 250, mustLeave: false },
    ],
  );
  assert.deepEqual(
    [Object.fromEntries(conditions.cpusByNode), conditions.mostIdle],
    [{ well: 4, full: 2 }, 64],
  );
});

test('a removed node must be left, until it has no blocks or is a member again', () => {
  for (const [domains, hosts] of [
    [[], []],
    [[offerOf('a', { takesRuns: true })], ['a']],
  ] as const) {
    const nodes = new NodeConditions();
    nodes.noteRemoved('a');
    nodes.update([], ['a'], 0);
    assert.equal(nodes.of('a').mustLeave, true);
    nodes.update(domains, hosts, 250);
    assert.equal(nodes.of('a').mustLeave, false);
  }
});
