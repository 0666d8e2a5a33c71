import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PLANNER_REASONS } from '../../../../../node/master/scheduler/explain.ts';
import { describeExplanation, nodeReason } from '../../../../../node/master/scheduler/explanation-text.ts';
import { PLUGINS } from '../../../../../node/master/scheduler/plugins.ts';
import { spec } from '../../cluster/state/fixtures.ts';
import { NODE_A, NODE_B, notice, setUp } from '../runs/scheduling-fixture.ts';

test('a placement reason is stored as codes, and the text that an earlier release stored is still read', async () => {
  const { scheduler, stateStore } = setUp({
    nodes: [notice(NODE_A), { ...notice(NODE_B), labels: ['gpu'] }],
  });
  await scheduler.admit(spec('r', { requires: ['gpu'] }));
  const run = stateStore.run('r') ?? assert.fail();
  const { explanation, ...assignment } = run.assignment ?? assert.fail();
  assert.deepEqual(explanation, {
    node: stateStore.member(NODE_B)?.name,
    code: 'fit',
    others: [{ code: 'required-label', nodes: [stateStore.member(NODE_A)?.name] }],
    omitted: 0,
  });
  assert.match(nodeReason(run) ?? '', /had capacity for it; .* lacked a label/);
  assert.equal(nodeReason({ ...run, assignment: { ...assignment, reason: 'stored' } }), 'stored');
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
