/** The schedule sets a protected field of TensorFlow's optimizer. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fitNetwork } from '../../../../predictor/model/network.ts';
import { openBackend } from '../../../../predictor/model/tensor-backend.ts';
import { randomNetwork } from '../../../bench/research/random-network.ts';

test('the first training step uses a twentieth of the peak learning rate', async () => {
  const { tf } = await openBackend('cpu');
  const random = (): number => 0.5;
  const one = { rows: 1, columns: 1, values: Float32Array.of(1) };
  const data = { inputs: one, targets: one };
  const options = { steps: 1, batchSize: 1, learningRate: 1, weightDecay: 0 };
  const [layer] = await fitNetwork(randomNetwork([1, 1], random), () => data, options, { tf, random });
  // Adam's first step moves each parameter by the learning rate.
  assert.equal(layer?.bias[0]?.toFixed(3), '0.050');
});
