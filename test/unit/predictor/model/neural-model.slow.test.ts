import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { chooseWays } from '../../../../predictor/choose-ways.ts';
import { DISTANCE_COLUMNS } from '../../../../predictor/model/by-distances.ts';
import { unprofiledRun } from '../../../../predictor/model/examples.ts';
import { FEATURE_COUNT_2, FEATURE_COUNT_3 } from '../../../../predictor/model/features.ts';
import { NeuralModel } from '../../../../predictor/model/neural-model.ts';
import { shippedWeights } from '../../../../predictor/model/shipped.ts';
import { decodeWeights, encodeWeights, type ModelWeights } from '../../../../predictor/model/weights-file.ts';
import { randomFrom } from '../../../../predictor/random.ts';
import type { MeasuredCurve } from '../../../../predictor/types.ts';
import { randomNetwork } from '../../../bench/research/random-network.ts';
import { curveOf, GEOMETRY } from './fixtures.ts';

const curve = curveOf(50_000, (size) => 16 * size, [1, 4, 16]);
const TASKS = [8, 16, 24].map((bytes) => ({
  taskId: `t${bytes}`,
  curves: [20_000, 50_000, 100_000].map((size) => curveOf(size, (each) => bytes * each)),
}));

async function weightsWith(change: (shipped: ModelWeights) => ModelWeights): Promise<Uint8Array> {
  const decoded = decodeWeights(await shippedWeights());
  assert.ok(decoded.ok);
  return encodeWeights(change(decoded.value));
}

/** The bundled weights with another output bias, so that they predict differently. */
const otherWeights = (): Promise<Uint8Array> =>
  weightsWith((shipped) => ({
    ...shipped,
    ensemble: shipped.ensemble.map((network) =>
      network.map((layer, i) =>
        i < network.length - 1 ? layer : { ...layer, bias: layer.bias.map((b) => b + 3) },
      ),
    ),
  }));

describe('the neural model', () => {
  test('NeuralModel starts with the bundled weights, and makes no prediction (INOP) without data', async () => {
    await using model = await NeuralModel.open();
    const { name, version, sha256 } = model.info();
    assert.deepEqual([name, version], ['neural', 0]);
    assert.match(sha256 ?? '', /^[0-9a-f]{64}$/);
    assert.equal(model.predict([], 80_000, GEOMETRY).mode, 'INOP');
    assert.equal(model.predict([curve], 80_000, GEOMETRY).mode, 'ASSISTED');
  });

  test('NeuralModel switches to other weights, and back to the bundled weights', async () => {
    await using model = await NeuralModel.open();
    const { sha256 } = model.info();
    const shipped = model.predict([curve], 80_000, GEOMETRY);
    const loaded = model.load(4, await otherWeights());
    assert.ok(loaded.ok, JSON.stringify(loaded));
    assert.equal(loaded.value.version, 4);
    assert.notEqual(loaded.value.sha256, sha256);
    assert.notDeepEqual(model.predict([curve], 80_000, GEOMETRY), shipped);
    assert.deepEqual([model.loadShipped().version, model.info().sha256], [0, sha256]);
    assert.deepEqual(model.predict([curve], 80_000, GEOMETRY), shipped);
  });

  test('NeuralModel refuses damaged or incompatible weights, and keeps its current weights', async () => {
    await using model = await NeuralModel.open();
    const before = model.predict([curve], 80_000, GEOMETRY);
    const damaged = await otherWeights();
    damaged[100] = (damaged[100] ?? 0) ^ 1;
    const foreign = await weightsWith((shipped) => ({ ...shipped, featureVersion: 99 }));
    for (const [weights, sentence] of [
      [damaged, /damaged/],
      [foreign, /version 99\b.*train/],
      [new Uint8Array(2 ** 21), /its size/],
    ] as const) {
      const refused = model.load(5, weights);
      assert.ok(!refused.ok && sentence.test(refused.error), JSON.stringify(refused));
    }
    assert.equal(model.info().version, 0);
    assert.deepEqual(model.predict([curve], 80_000, GEOMETRY), before);
  });

  test('NeuralModel refuses weights for version 1 of the input features, and keeps the bundled weights', async () => {
    await using model = await NeuralModel.open();
    const shipped = model.predict([curve], 80_000, GEOMETRY);
    const former = await weightsWith(({ thresholds }) => ({
      featureVersion: 1,
      thresholds,
      mean: new Float32Array(65),
      deviation: new Float32Array(65).fill(1),
      ensemble: [randomNetwork([65, 48, thresholds.length], randomFrom(1))],
    }));
    const refused = model.load(7, former);
    assert.ok(!refused.ok && /version 1\b.*version \d.*train/.test(refused.error));
    assert.equal(model.info().version, 0);
    assert.deepEqual(model.predict([curve], 80_000, GEOMETRY), shipped);
  });

  /**
   * The bundled weights, reduced to the input columns of an older feature version. With `isPadded`, the newer columns
   * are set to zero instead of removed.
   */
  const formerWeights = (version: 2 | 3, isPadded = false) => {
    const inputs = version === 2 ? FEATURE_COUNT_2 : FEATURE_COUNT_3;
    const cut = (array: Float32Array, width = 1): Float32Array =>
      array.slice(DISTANCE_COLUMNS.shared * width, (DISTANCE_COLUMNS.shared + inputs) * width);
    return weightsWith((shipped) => ({
      ...shipped,
      ...(!isPadded && {
        featureVersion: version,
        mean: cut(shipped.mean),
        deviation: cut(shipped.deviation),
      }),
      ensemble: shipped.ensemble.map(([first, ...others]) => {
        assert.ok(first);
        const weights = cut(first.weights, first.outputs);
        const all = first.weights.map(() => 0);
        all.set(weights, DISTANCE_COLUMNS.shared * first.outputs);
        return [isPadded ? { ...first, weights: all } : { ...first, inputs, weights }, ...others];
      }),
    }));
  };

  test('weights for version 3 of the input features predict as if newer features had zero weight', async () => {
    await using model = await NeuralModel.open();
    assert.ok(model.load(4, await formerWeights(3, true)).ok);
    const expected = model.predict([curve], 80_000, GEOMETRY);
    assert.ok(model.load(5, await formerWeights(3)).ok);
    assert.deepEqual(model.predict([curve], 80_000, GEOMETRY), expected);
  });

  test('NeuralModel loads weights for version 2 of the input features, which ignore memory footprints', async () => {
    await using model = await NeuralModel.open();
    const former = await formerWeights(2);
    const known = { ...curve, pages: 200 };
    const grown = unprofiledRun({ ...curve, inputSize: 80_000, pages: 3000 }, GEOMETRY);
    const slowdownOf = (...curves: MeasuredCurve[]) => model.predict(curves, 80_000, GEOMETRY).slowdown;
    assert.notDeepEqual(slowdownOf(known, grown), slowdownOf(known));
    const loaded = model.load(5, former);
    assert.ok(loaded.ok, JSON.stringify(loaded));
    const slowdown = slowdownOf(known);
    assert.ok(slowdown.every(Number.isFinite) && (slowdown[0] ?? 0) > 1);
    assert.deepEqual(slowdownOf(known, grown), slowdown);
  });

  test('NeuralModel chooses more cache if the memory footprint at the requested input size is larger', async () => {
    await using model = await NeuralModel.open();
    const known = { ...curve, pages: 200 };
    const waysWith = (pages: number): number => {
      const ran = unprofiledRun({ ...curve, inputSize: 100_000, pages }, GEOMETRY);
      return chooseWays(model.predict([known, ran], 100_000, GEOMETRY)).ways;
    };
    const [same, twice] = [200, 400].map(waysWith) as [number, number];
    assert.ok(twice > same, `${same} and ${twice} ways`);
  });

  test('NeuralModel keeps predicting while it trains, refuses a second training, and cancels on abort', async () => {
    await using model = await NeuralModel.open();
    const giveUp = new AbortController();
    const training = model.train({ tasks: TASKS, seed: 1 }, giveUp.signal);
    assert.deepEqual(await model.train({ tasks: TASKS, seed: 1 }, giveUp.signal), {
      ok: false,
      error: 'another training is in progress',
    });
    assert.equal(model.predict([curve], 80_000, GEOMETRY).mode, 'ASSISTED');
    giveUp.abort();
    assert.deepEqual(await training, { ok: false, error: 'the training was cancelled' });
    assert.deepEqual(await model.train({ tasks: TASKS, seed: 1 }, giveUp.signal), {
      ok: false,
      error: 'the training was cancelled',
    });
  });

  test('NeuralModel reports too little training data, and accepts another request afterwards', async () => {
    await using model = await NeuralModel.open();
    for (let i = 0; i < 2; i++) {
      const answer = await model.train({ tasks: [], seed: 1 }, new AbortController().signal);
      assert.ok(!answer.ok && /fewer than two tasks/.test(answer.error), JSON.stringify(answer));
    }
  });

  test('NeuralModel.stop() cancels the training in progress, and prevents further trainings', async () => {
    const model = await NeuralModel.open();
    const { signal } = new AbortController();
    const training = model.train({ tasks: TASKS, seed: 1 }, signal);
    await model.stop();
    await model.stop();
    assert.deepEqual(await training, { ok: false, error: 'the training was cancelled' });
    assert.equal((await model.train({ tasks: TASKS, seed: 1 }, signal)).ok, false);
    assert.equal(model.predict([curve], 50_000, GEOMETRY).mode, 'BENCHMARKED');
  });
});
