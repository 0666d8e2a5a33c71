/**
 * Trains the bundled model in two stages: from scratch on synthetic functions, which is slow, and then on the measured
 * data set.
 */
import { type Family, toTrainingData } from '../../../predictor/model/examples.ts';
import { FEATURE_COUNT, FEATURE_VERSION, upgraded } from '../../../predictor/model/features.ts';
import { type FitOptions, fitNetwork, type TrainingData } from '../../../predictor/model/network.ts';
import { WEIGHTS_FILE } from '../../../predictor/model/shipped.ts';
import type { TensorBackend } from '../../../predictor/model/tensor-backend.ts';
import { THRESHOLDS } from '../../../predictor/model/thresholds.ts';
import {
  type FitDependencies,
  fitFurther,
  mixedExamples,
  scale,
  syntheticExamples,
  type TrainOptions,
} from '../../../predictor/model/trainer.ts';
import type { ModelWeights } from '../../../predictor/model/weights-file.ts';
import { hash, randomFrom } from '../../../predictor/random.ts';
import { randomNetwork } from './random-network.ts';

/** The weights after training on synthetic functions alone. Nodes do not need them, so builds omit this file. */
export const PRIOR_FILE = new URL('prior.weights', WEIGHTS_FILE);

export interface PriorOptions {
  /**
   * The number of times that a fresh set of synthetic functions is drawn, so that the network cannot memorize them.
   */
  readonly lessons: number;
  /** The number of training examples from each fresh set of synthetic functions. */
  readonly questions: number;
  readonly fit: FitOptions;
}

const HIDDEN = [80, 64, 64, 48];
const PRIOR: PriorOptions = {
  lessons: 30,
  questions: 25_000,
  fit: { steps: 105_000, batchSize: 512, learningRate: 3e-3, weightDecay: 6e-5 },
};
/** Options for continuing from earlier weights after the features or the synthetic functions have changed. */
export const ADAPTATION: PriorOptions = {
  lessons: 24,
  questions: 16_000,
  fit: { steps: 32_000, batchSize: 512, learningRate: 2e-3, weightDecay: 6e-5 },
};
const MEASURED: TrainOptions = {
  questions: 16_000,
  fit: { steps: 2000, batchSize: 512, learningRate: 7e-4, weightDecay: 1e-4 },
};

/**
 * Trains on synthetic functions only, from `initial` or random weights. Deterministic for a given seed and backend.
 */
export async function trainPrior(
  seed: number,
  dependencies: {
    readonly backend: TensorBackend;
    readonly initial?: ModelWeights;
    readonly onLesson?: (number: number, all: number) => void;
  },
  { lessons, questions, fit }: PriorOptions = PRIOR,
): Promise<ModelWeights> {
  const { backend, onLesson } = dependencies;
  const draw = (number: number): TrainingData => {
    onLesson?.(number, lessons);
    return toTrainingData(syntheticExamples(questions, hash(seed, `lesson ${number}`)));
  };
  const initial = dependencies.initial && upgraded(dependencies.initial);
  const first = draw(1);
  const { mean, deviation } = initial ?? momentsOf(first);
  let current = { number: 1, lesson: scale(first, mean, deviation) };
  const dataAt = (step: number): TrainingData => {
    const number = 1 + Math.floor((step * lessons) / fit.steps);
    if (number > current.number) current = { number, lesson: scale(draw(number), mean, deviation) };
    return current.lesson;
  };
  const random = randomFrom(hash(seed, 'prior'));
  const start = initial?.ensemble[0] ?? randomNetwork([FEATURE_COUNT, ...HIDDEN, THRESHOLDS.length], random);
  const ensemble = [await fitNetwork(start, dataAt, fit, { tf: backend.tf, random })];
  return { featureVersion: FEATURE_VERSION, thresholds: THRESHOLDS, mean, deviation, ensemble };
}

/** Fine-tunes the result of `trainPrior` on measured functions. Deterministic for given arguments and backend. */
export function trainModel(
  prior: ModelWeights,
  { families, seed }: { readonly families: readonly Family[]; readonly seed: number },
  dependencies: FitDependencies,
  { questions, fit }: TrainOptions = MEASURED,
): Promise<ModelWeights> {
  return fitFurther(prior, mixedExamples(families, questions, seed), { fit, seed }, dependencies);
}

function momentsOf({ inputs }: TrainingData): {
  readonly mean: Float32Array;
  readonly deviation: Float32Array;
} {
  const { rows, columns, values } = inputs;
  const mean = new Float32Array(columns);
  const deviation = new Float32Array(columns);
  for (let column = 0; column < columns; column++) {
    let sum = 0;
    for (let row = 0; row < rows; row++) sum += values[row * columns + column] ?? 0;
    const centre = sum / rows;
    let squares = 0;
    for (let row = 0; row < rows; row++) squares += ((values[row * columns + column] ?? 0) - centre) ** 2;
    mean[column] = centre;
    // A column may be constant in training and vary later. The offset keeps such a column's normalized values from
    // becoming huge.
    deviation[column] = Math.sqrt(squares / rows) + 1e-3;
  }
  return { mean, deviation };
}
