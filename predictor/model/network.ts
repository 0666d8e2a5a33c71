/**
 * Trains the network with TensorFlow.js. The network has dense layers with ReLU between them. An input row is one way
 * count of one example, and each output is the log odds of exceeding one slowdown threshold.
 */
import { setImmediate } from 'node:timers/promises';
import type * as core from '@tensorflow/tfjs-core';
import type { DenseLayer, Network } from './weights-file.ts';

type Tf = typeof core;

/** A matrix in row-major order. */
export interface Matrix {
  readonly rows: number;
  readonly columns: number;
  readonly values: Float32Array;
  /** The number of leading columns that are the same in all rows. @default 0 */
  readonly shared?: number;
}

export interface FitOptions {
  readonly steps: number;
  readonly batchSize: number;
  /** The peak learning rate. The rate rises over the first tenth of the steps, and then falls to zero. */
  readonly learningRate: number;
  /** The fraction by which each weight shrinks in one step at the peak rate. */
  readonly weightDecay: number;
}

/** Training data: normalized inputs, and for each row whether its slowdown exceeds each threshold (0 or 1). */
export interface TrainingData {
  readonly inputs: Matrix;
  readonly targets: Matrix;
}

/**
 * Trains a network with Adam on the cross entropy of all thresholds. The gradients are written by hand: they are
 * simple for dense layers, TensorFlow's core has none built in, and the package that adds them is many times larger.
 * @param dataAt returns the data from which a step's batch is drawn
 * @throws the signal's reason after an abort
 */
export async function fitNetwork(
  start: Network,
  dataAt: (step: number) => TrainingData,
  options: FitOptions,
  dependencies: { readonly tf: Tf; readonly random: () => number; readonly signal?: AbortSignal | undefined },
): Promise<Network> {
  const { tf, random, signal } = dependencies;
  const variables = start.map(({ inputs, outputs, weights, bias }) => ({
    weights: tf.tidy(() => tf.variable(tf.tensor2d(weights, [inputs, outputs]))),
    bias: tf.tidy(() => tf.variable(tf.tensor1d(bias))),
  }));
  const optimizer = tf.train.adam(options.learningRate);
  for (let step = 0; step < options.steps && !signal?.aborted; step++) {
    // Yield to the event loop, so that an abort can be delivered during the training.
    if (signal) await setImmediate();
    const batch = drawBatch(dataAt(step), options.batchSize, random);
    const rate = options.learningRate * schedule(step / options.steps);
    (optimizer as unknown as { learningRate: number }).learningRate = rate;
    const decay = 1 - options.weightDecay * schedule(step / options.steps);
    tf.tidy(() => {
      const gradients = gradientsOf(variables, batch, tf);
      optimizer.applyGradients(gradients);
      for (const { weights } of variables) weights.assign(tf.mul(weights, decay));
    });
  }
  const trained = variables.map(({ weights, bias }, depth): DenseLayer => {
    const { inputs = 0, outputs = 0 } = start[depth] ?? {};
    return {
      inputs,
      outputs,
      weights: Float32Array.from(weights.dataSync()),
      bias: Float32Array.from(bias.dataSync()),
    };
  });
  for (const { weights, bias } of variables) tf.dispose([weights, bias]);
  optimizer.dispose();
  signal?.throwIfAborted();
  return trained;
}

interface NamedTensor {
  readonly name: string;
  readonly tensor: core.Tensor;
}

interface Variables {
  readonly weights: core.Variable<core.Rank.R2>;
  readonly bias: core.Variable<core.Rank.R1>;
}

function gradientsOf(layers: readonly Variables[], batch: TrainingData, tf: Tf): NamedTensor[] {
  const { rows } = batch.inputs;
  const signals: core.Tensor2D[] = [tf.tensor2d(batch.inputs.values, [rows, batch.inputs.columns])];
  for (const [depth, { weights, bias }] of layers.entries()) {
    const sum: core.Tensor2D = tf.add(tf.matMul(signals[depth] as core.Tensor2D, weights), bias);
    signals.push(depth < layers.length - 1 ? tf.relu(sum) : tf.sigmoid(sum));
  }
  const targets = tf.tensor2d(batch.targets.values, [rows, batch.targets.columns]);
  // The gradient of the cross entropy with respect to the log odds is the prediction minus the target.
  let slope: core.Tensor2D = tf.div(
    tf.sub(signals.at(-1) as core.Tensor2D, targets),
    rows * batch.targets.columns,
  );
  const gradients: NamedTensor[] = [];
  for (let depth = layers.length - 1; depth >= 0; depth--) {
    const { weights, bias } = layers[depth] as Variables;
    const signal = signals[depth] as core.Tensor2D;
    // Transpose explicitly, because the WebAssembly backend has a fast product only for untransposed operands.
    gradients.push({ name: weights.name, tensor: tf.matMul(tf.transpose(signal), slope) });
    gradients.push({ name: bias.name, tensor: tf.sum(slope, 0) });
    // The derivative of ReLU is 1 where its output was positive.
    if (depth > 0) slope = tf.mul(tf.matMul(slope, tf.transpose(weights)), tf.step(signal));
  }
  return gradients;
}

function drawBatch({ inputs, targets }: TrainingData, size: number, random: () => number): TrainingData {
  const x = new Float32Array(size * inputs.columns);
  const y = new Float32Array(size * targets.columns);
  for (let row = 0; row < size; row++) {
    const from = Math.floor(random() * inputs.rows);
    x.set(inputs.values.subarray(from * inputs.columns, (from + 1) * inputs.columns), row * inputs.columns);
    y.set(
      targets.values.subarray(from * targets.columns, (from + 1) * targets.columns),
      row * targets.columns,
    );
  }
  return {
    inputs: { rows: size, columns: inputs.columns, values: x },
    targets: { rows: size, columns: targets.columns, values: y },
  };
}

/** The one-cycle schedule (Smith, 2018): a linear rise for a tenth of the steps, then a cosine decay. */
function schedule(progress: number): number {
  const WARM_UP = 0.1;
  if (progress < WARM_UP) return 0.05 + (0.95 * progress) / WARM_UP;
  return (1 + Math.cos((Math.PI * (progress - WARM_UP)) / (1 - WARM_UP))) / 2;
}
