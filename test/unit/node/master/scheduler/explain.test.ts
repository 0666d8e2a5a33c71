import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PLANNER_REASONS } from '../../../../../node/master/scheduler/explain.ts';
import { describeExplanation, nodeReason } from '../../../../../node/master/scheduler/explanation-text.ts';
import { PLUGINS } from '../../../../../node/master/scheduler/plugins.ts';
import { spec } from '../../cluster/state/fixtures.ts';
import { NODE_A, NODE_B, notice, setUp } from '../runs/scheduling-fixture.ts';

test('a placement reason reads the same whether stored as text (below feature level 3) or as codes', async () => {
  const { scheduler, stateStore, apply } = setUp({
    nodes: [notice(NODE_A), { ...notice(NODE_B), labels: ['gpu'] }],
  });
  const runAt = async (level: number) => {
    assert.ok(apply({ type: 'feature-level', level, members: [NODE_A, NODE_B] }).ok);
    await scheduler.admit(spec(`r${level}`, { requires: ['gpu'] }));
    return stateStore.run(`r${level}`) ?? assert.fail();
  };
  const before = await runAt(2);
  const after = await runAt(3);
  assert.deepEqual([before.assignment?.explanation, after.assignment?.reason], [undefined, undefined]);
  assert.deepEqual(after.assignment?.explanation, {
    node: stateStore.member(NODE_B)?.name,
    code: 'fit',
    others: [{ code: 'required-label', nodes: [stateStore.member(NODE_A)?.name] }],
    omitted: 0,
  });
  for (const run of [before, after]) assert.equal(nodeReason(run), before.assignment?.reason);
});

test('an unknown reason code from a newer master is shown verbatim', () => {
  const explanation = { node: 'a', code: 'fit', others: [{ code: 'future', nodes: ['b'] }], omitted: 0 };
  assert.match(describeExplanation(explanation, spec('r1')), /b \(future\)$/);
});

test('scheduler plugins have unique reason codes, and exact scores are listed before sampled scores', () => {
  const codes = [...Object.keys(PLANNER_REASONS), ...PLUGINS.map(({ code }) => code)];
  assert.equal(new Set(codes).size, codes.length);
  const kinds = PLUGINS.map(({ kind }) => kind);
  assert.ok(kinds.lastIndexOf('exact') < kinds.indexOf('sampled'));
});
