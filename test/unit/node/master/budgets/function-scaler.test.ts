/** When the master may forget a function, and how often it predicts for one. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FunctionScaler } from '../../../../../node/master/budgets/function-scaler.ts';
import { specOf } from '../../../../support/builders/entities.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { masterRig } from './master-rig.ts';

/** A scaler of its own for a function that has a block if it was called. */
async function setUp(wasCalled: boolean, changes = {}) {
  const task = handlerTask('f');
  const { clock, report, scalerDependencies } = masterRig([task]);
  await report({ f: Number(wasCalled) });
  const dependencies = scalerDependencies();
  const seen = { predictions: 0 };
  const scaler = new FunctionScaler(
    { ...task, ...changes },
    { ...dependencies, specOf: () => specOf({ mode: 'INOP', ways: ++seen.predictions }) },
  );
  const { loads } = dependencies;
  return { scaler, loads, seen, clock, review: () => scaler.review({ forCpu: false, forLimit: false }) };
}

test('a function is reviewed only while it has calls, blocks, a hold or an unfit node, or is staged', async () => {
  const { scaler, loads, clock, review } = await setUp(false);
  assert.equal(review(), false);
  {
    using _ = scaler.hold();
    assert.equal(review(), true);
  }
  assert.equal(review(), false);
  scaler.leave('a', 'broken');
  assert.equal(review(), true);
  clock.advance(5000);
  assert.equal(review(), false);
  loads.report('a', { loads: [{ taskId: 'f', concurrency: 1, inputSize: null }] }, 0);
  assert.equal(review(), true);
  for (const other of [await setUp(true), await setUp(false, { staged: true })])
    assert.equal(other.review(), true);
});

test("a review predicts nothing for an unmeasured function, and an idle one's prediction lasts 2 s", async () => {
  const { scaler, seen, clock, review } = await setUp(true);
  review();
  assert.equal(seen.predictions, 0);
  const predictionAfter = (ms: number) => {
    clock.advance(ms);
    review();
    return scaler.budget.typicalCall().ways;
  };
  assert.deepEqual([0, 1999, 1].map(predictionAfter), [1, 1, 2]);
});

test('a stopping instance is the cause of a shortage only if it is the last, and leaves no room for another', async () => {
  for (const [name, maxInstances, isLimitReached, remaining, expected] of [
    ['at the maximum', 1, false, 0, true],
    ['at a limit', 9, true, 0, true],
    ['with room', 9, false, 0, false],
    ['beside a busy instance', 2, false, 1, false],
  ] as const) {
    const task = handlerTask('f', { maxInstances });
    const { report, tell, world, blocks, stateStore, scalerDependencies } = masterRig([task]);
    await report({ f: 1 });
    await report({});
    await tell('instance-unfit', stateStore.blocks.all()[0]?.spec.id ?? assert.fail());
    assert.equal(blocks().filter((block) => block.includes('active')).length, remaining, name);
    world.limit = isLimitReached ? 'at its limit' : null;
    const { reason } = new FunctionScaler(task, scalerDependencies()).explain();
    assert.equal(reason.endsWith('until the previous one has stopped'), expected, name);
  }
});
