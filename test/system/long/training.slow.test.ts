import assert from 'node:assert/strict';
import { before, describe, test } from 'node:test';
import { makeExamples, toTrainingData } from '../../../predictor/model/examples.ts';
import { scoreOf } from '../../../predictor/model/score.ts';
import { openBackend, type TensorBackend } from '../../../predictor/model/tensor-backend.ts';
import { retrain } from '../../../predictor/model/trainer.ts';
import { decodeWeights, encodeWeights, type ModelWeights } from '../../../predictor/model/weights-file.ts';
import type { TrainingTask } from '../../../predictor/types.ts';
import { trainModel, trainPrior } from '../../bench/research/pretraining.ts';
import { families, GEOMETRY } from '../../unit/predictor/model/fixtures.ts';

const RATES = { batchSize: 128, learningRate: 2e-3, weightDecay: 2e-4 };
const BRIEF = { questions: 200, lessons: 2, fit: { ...RATES, steps: 60 } };
const FURTHER = {
  questions: 150,
  taskQuestions: 300,
  fit: { steps: 100, batchSize: 128, learningRate: 1e-3, weightDecay: 1e-5 },
};
const SHIPPED = families([4, 8, 24]);

const tasks = (elementBytes: readonly number[]): TrainingTask[] =>
  families(elementBytes).map(({ name, curves }) => ({ taskId: name, curves }));

describe('training', () => {
  let backend: TensorBackend;
  let base: ModelWeights;
  const trained = async (seed: number, steps = BRIEF.fit.steps): Promise<ModelWeights> => {
    const prior = await trainPrior(seed, { backend }, BRIEF);
    return trainModel(
      prior,
      { families: SHIPPED, seed },
      { backend },
      { ...BRIEF, fit: { ...RATES, steps } },
    );
  };
  before(async () => {
    backend = await openBackend();
    base = await trained(1);
  });

  test('training gives the same weights for the same seed, and different weights for another seed', async () => {
    assert.deepEqual(encodeWeights(await trained(1)), encodeWeights(base));
    assert.notDeepEqual(encodeWeights(await trained(2)), encodeWeights(base));
  });

  test('more training steps give a lower loss on unseen functions', async () => {
    const questions = makeExamples(families([6, 16]), 100, 3);
    const shorter = await trained(1, 10);
    const loss = (weights: ModelWeights): number => scoreOf(weights, questions).loss;
    assert.ok(loss(base) < loss(shorter), `${loss(base)} against ${loss(shorter)}`);
  });

  test('training draws new synthetic functions for each round', async () => {
    const drawn: number[] = [];
    const options = { lessons: 3, questions: 10, fit: { ...RATES, steps: 7 } };
    await trainPrior(1, { backend, onLesson: (number) => drawn.push(number) }, options);
    assert.deepEqual(drawn, [1, 2, 3]);
  });

  test('training can be aborted midway without leaking tensors', async () => {
    const giveUp = new AbortController();
    const { numTensors } = backend.tf.memory();
    setImmediate(() => giveUp.abort());
    const training = trainModel(
      base,
      { families: SHIPPED, seed: 1 },
      { backend, signal: giveUp.signal },
      BRIEF,
    );
    await assert.rejects(training, { name: 'AbortError' });
    assert.equal(backend.tf.memory().numTensors, numTensors);
  });

  test("training fine-tunes the model on a cluster's tasks, and scores it on held-out tasks", async () => {
    const request = { tasks: tasks([40, 44, 48, 52, 56]), seed: 7 };
    const result = await retrain(base, request, { backend, shipped: SHIPPED }, FURTHER);
    const decoded = decodeWeights(result.weights);
    assert.ok(decoded.ok);
    assert.notDeepEqual(result.weights, encodeWeights(base));
    assert.equal(result.before.questions, result.after.questions);
    for (const score of [result.before, result.after]) {
      assert.ok(Object.values(score).every(Number.isFinite), JSON.stringify(score));
      assert.ok(score.within >= 0 && score.within <= 1 && score.questions > 0);
    }
    assert.ok(
      result.after.loss < result.before.loss,
      'fine-tuning helps, because these tasks resemble each other and none of the earlier ones',
    );
    assert.deepEqual(result.extent, { functions: 3 + 4, curves: 15 + 20, points: 16 * 35 });
    assert.equal(result.backend, backend.name);
    const again = await retrain(base, request, { backend, shipped: SHIPPED }, FURTHER);
    assert.deepEqual(again.weights, result.weights);
  });

  test('training needs two tasks whose curves are known', async () => {
    const [one] = tasks([8]);
    assert.ok(one);
    const blind = {
      taskId: 'blind',
      curves: one.curves.map((curve) => ({ ...curve, profiler: 'wallclock' })),
    };
    const short = {
      taskId: 'short',
      curves: one.curves.map((curve) => ({ ...curve, points: curve.points.slice(0, 1) })),
    };
    for (const few of [[], [one], [one, blind], [one, short]]) {
      await assert.rejects(
        retrain(base, { tasks: few, seed: 1 }, { backend, shipped: SHIPPED }),
        /fewer than two tasks/,
      );
    }
  });
});

test('training examples are the same for the same seed, and contain only finite numbers', () => {
  const made = makeExamples(SHIPPED, 200, 5);
  assert.deepEqual(made, makeExamples(SHIPPED, 200, 5));
  const { inputs, targets } = toTrainingData(made);
  assert.ok(inputs.rows > 200 * (GEOMETRY.ways / 4));
  assert.equal(inputs.rows, targets.rows);
  assert.ok(inputs.values.every(Number.isFinite));
  assert.ok(targets.values.every((value) => value === 0 || value === 1));
});
