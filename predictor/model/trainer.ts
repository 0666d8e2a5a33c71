/**
 * Fine-tunes the network on a cluster's own measurements, mixed with the synthetic and measured functions on which the
 * bundled model was trained.
 */
import { projected } from '../hierarchy/simulation.ts';
import { hash, randomFrom } from '../random.ts';
import { seesCache, type TrainingRequest, type TrainingResult, type TrainingTask } from '../types.ts';
import { type Example, type Family, makeExamples, toTrainingData } from './examples.ts';
import { upgraded } from './features.ts';
import { type FitOptions, fitNetwork, type TrainingData } from './network.ts';
import { syntheticFamilies } from './prior.ts';
import { scoreOf } from './score.ts';
import type { TensorBackend } from './tensor-backend.ts';
import { encodeWeights, type ModelWeights } from './weights-file.ts';

export interface TrainOptions {
  /** The number of examples from measured functions. The same number of synthetic examples is added. */
  readonly questions: number;
  readonly fit: FitOptions;
}

export interface FurtherOptions extends TrainOptions {
  readonly taskQuestions: number;
}

export interface FitDependencies {
  readonly backend: TensorBackend;
  readonly signal?: AbortSignal;
}

/**
 * Fine-tuning on a cluster is shorter, has a lower learning rate and mostly repeats earlier training data, so that the
 * network does not forget its earlier training.
 */
const FURTHER: FurtherOptions = {
  questions: 2000,
  taskQuestions: 2000,
  fit: { steps: 600, batchSize: 256, learningRate: 3e-4, weightDecay: 3e-5 },
};
/** The mean number of examples per synthetic function. */
const QUESTIONS_PER_FUNCTION = 4;
const JUDGED_QUESTIONS = 400;
/** The share of tasks that are excluded from training and used to score the result. */
const HELD_OUT_SHARE = 1 / 4;

export async function fitFurther(
  before: ModelWeights,
  examples: readonly Example[],
  { fit, seed }: { readonly fit: FitOptions; readonly seed: number },
  { backend: { tf }, signal }: FitDependencies,
): Promise<ModelWeights> {
  const data = scale(toTrainingData(examples), before.mean, before.deviation);
  const ensemble = [];
  for (const [i, network] of before.ensemble.entries()) {
    const random = randomFrom(hash(seed, `network ${i}`));
    ensemble.push(await fitNetwork(network, () => data, fit, { tf, random, signal }));
  }
  return { ...before, ensemble };
}

export const syntheticExamples = (count: number, seed: number): Example[] =>
  makeExamples(
    syntheticFamilies(Math.ceil(count / QUESTIONS_PER_FUNCTION), seed),
    count,
    hash(seed, 'asked'),
  );

/** Returns `count` examples from `families`, and as many from synthetic functions. */
export const mixedExamples = (families: readonly Family[], count: number, seed: number): Example[] => [
  ...makeExamples(families, count, seed),
  ...syntheticExamples(count, hash(seed, 'synthetic')),
];

/**
 * Fine-tunes `given` on a cluster's tasks, and scores the result on held-out tasks.
 * @throws Error if there is too little data
 */
export async function retrain(
  given: ModelWeights,
  { tasks, seed }: TrainingRequest,
  dependencies: { readonly backend: TensorBackend; readonly shipped: readonly Family[] },
  options: FurtherOptions = FURTHER,
): Promise<TrainingResult> {
  const { backend, shipped } = dependencies;
  const before = upgraded(given);
  const usable = tasks
    .map((task) => ({ task, families: familiesOf(task) }))
    .filter(({ task, families }) => makeExamples(families, 8, hash(seed, task.taskId)).length > 0)
    .sort((left, right) => hash(seed, left.task.taskId) - hash(seed, right.task.taskId));
  if (usable.length < 2) {
    throw new Error('there are fewer than two tasks whose curves are known: benchmark more functions first');
  }
  const held = usable.slice(0, Math.max(1, Math.floor(usable.length * HELD_OUT_SHARE)));
  const learnt = usable.slice(held.length);
  const families = learnt.flatMap((each) => each.families);
  const examples = [
    ...mixedExamples(shipped, options.questions, hash(seed, 'shipped')),
    ...makeExamples(families, options.taskQuestions, hash(seed, 'tasks')),
  ];
  const after = await fitFurther(before, examples, { fit: options.fit, seed }, { backend });
  const questions: readonly Example[] = held.flatMap((each) =>
    makeExamples(each.families, Math.ceil(JUDGED_QUESTIONS / held.length), hash(seed, 'judged')),
  );
  const curves = families.flatMap((family) => family.curves);
  return {
    weights: encodeWeights(after),
    before: scoreOf(before, questions),
    after: scoreOf(after, questions),
    extent: {
      functions: learnt.length + new Set(shipped.map(({ name }) => name)).size,
      curves: curves.length + shipped.reduce((sum, family) => sum + family.curves.length, 0),
      points: [...shipped, ...families].reduce((sum, family) => sum + countPoints(family), 0),
    },
    backend: backend.name,
  };
}

const countPoints = ({ curves }: Family): number =>
  curves.reduce((sum, { points }) => sum + points.length, 0);

/** Groups a task's curves into comparable families, by profiler, way size and hierarchy. */
function familiesOf({ taskId, curves }: TrainingTask): Family[] {
  const groups = Map.groupBy(
    curves.filter(seesCache),
    ({ profiler, wayBytes, hierarchy }) =>
      `${profiler} ${wayBytes} ${hierarchy?.l2Bytes} ${hierarchy?.inclusive}`,
  );
  return [...groups.values()].flatMap((own) => {
    const wayBytes = own[0]?.wayBytes ?? 1;
    const ways = Math.max(...own.flatMap(({ points }) => points.map((point) => point.ways)));
    if (!Number.isInteger(ways) || ways < 2) return [];
    const geometry = { ways, wayBytes, ...own[0]?.hierarchy };
    return [{ name: taskId, geometry, curves: own.map((curve) => projected(curve, geometry)) }];
  });
}

export function scale(data: TrainingData, mean: Float32Array, deviation: Float32Array): TrainingData {
  const { columns, values } = data.inputs;
  const scaled = new Float32Array(values.length);
  for (let start = 0; start < values.length; start += columns) {
    for (let column = 0; column < columns; column++)
      scaled[start + column] =
        ((values[start + column] ?? 0) - (mean[column] ?? 0)) / (deviation[column] ?? 1);
  }
  return { ...data, inputs: { ...data.inputs, values: scaled } };
}
