/** Versions of the predictor's model. */
import Type from 'typebox';
import { moment, NodeId, name, Sha256, type Value, whole } from './fields.ts';

/** The version number of the bundled weights. */
export const SHIPPED_VERSION = 0;

/** Every node computes predictions in plain JavaScript. Only training uses other backends. */
export const PREDICTION_BACKEND = 'cpu';

const ModelScore = Type.Object(
  {
    loss: Type.Number({
      description:
        'Mean negative log likelihood; lower is better. This score decides whether a candidate is accepted.',
    }),
    within: Type.Number({ description: 'Fraction of allocations with at most 5 % slowdown.' }),
    waysRatio: Type.Number({ description: 'Ways chosen, relative to the minimum sufficient ways.' }),
    questions: whole({ description: 'Number of held-out predictions evaluated.' }),
  },
  { description: 'Model quality on held-out tasks.' },
);
export type ModelScore = Value<typeof ModelScore>;

const TrainingExtent = Type.Object(
  { functions: whole(), curves: whole(), points: whole() },
  { description: 'Size of the training set, including the bundled data.' },
);
export type TrainingExtent = Value<typeof TrainingExtent>;

export const LearnedFrom = Type.Object(
  {
    tasks: whole({ description: "Number of the cluster's tasks with cache profiles." }),
    points: whole({ description: 'Number of distinct points in the cache profiles.' }),
  },
  { description: "The cluster's measurements at training time." },
);
/**
 * How many cache measurements existed at the last training. The next training starts once that amount has grown
 * enough.
 */
export type LearnedFrom = Value<typeof LearnedFrom>;

export const DroppedModel = Type.Object({
  base: whole({ description: 'The model version that training started from.' }),
  /** The scores of `base` and of the new model, on the same held-out tasks. */
  before: ModelScore,
  after: ModelScore,
  extent: TrainingExtent,
  learned: LearnedFrom,
  seed: whole(),
  backend: name(64, { description: 'TensorFlow backend used for training.' }),
  node: NodeId,
  trainedAtMs: moment(),
});
/** A trained model that was discarded because it was no better than the model it was trained from. */
export type DroppedModel = Value<typeof DroppedModel>;

/** An accepted model that has no version number yet. */
export const NewModel = Type.Object({
  sha256: Sha256,
  size: whole({ description: 'Bytes.' }),
  ...DroppedModel.properties,
});

export const ModelVersion = Type.Object({
  version: whole({ minimum: 1 }),
  ...NewModel.properties,
});
/** A numbered model. Every node uses the current version. */
export type ModelVersion = Value<typeof ModelVersion>;
