/** The predictor as JSON: generosity, versions of the model, explanations. */

import Type, { type Static } from 'typebox';
import { DEFAULT_MAX_SLOWDOWN } from '../../../../predictor/choose-ways.ts';
import { type ExplainedPicture, explainSvg } from '../../../../predictor/explain-svg.ts';
import { BASES } from '../../../../predictor/interference.ts';
import type { PredictorInfo } from '../../../../predictor/types.ts';
import {
  FunctionName,
  InputSize,
  MaxSlowdown,
  nullable,
  TaskId,
} from '../../../../protocols/schema/fields.ts';
import {
  DroppedModel,
  LearnedFrom,
  ModelVersion,
  PREDICTION_BACKEND,
} from '../../../../protocols/schema/model.ts';
import { Mode } from '../../../../protocols/schema/run.ts';
import { PROFILERS } from '../../../../protocols/schema/task.ts';
import type { MemberView } from '../../../../protocols/schema/views.ts';
import { CacheNeed, WorkerCacheNeed } from '../../../../protocols/schema/views.ts';
import type { StateStore } from '../../../cluster/state/state-store.ts';
import { VERDICTS } from '../../../master/profiling/findings.ts';
import type { TrainingView } from '../../../master/sizing/trainer.ts';
import { needFacts } from '../../health/need-text.ts';
import type { Explanation } from '../../service/explain.ts';
import { jsonOf, jsonProperties, timestamp, toJson } from '../json.ts';
import { decimal, documented, flag, integer, named, Timestamp, text, textList } from './fields.ts';
import { Drift, meanOrNull } from './tasks.ts';

export const Generosity = documented('Generosity', {
  description: 'The current generosity.',
  properties: {
    generosity: decimal('How much cache a run is granted beyond what it needs.'),
  },
  examples: [{ generosity: -0.1 }],
});

const { tasks, points } = jsonProperties(LearnedFrom.properties);

const Backend = text('Backend that computes predictions.');

const ModelNode = Type.Object({
  id: Type.String(),
  name: Type.String(),
  alive: Type.Boolean(),
  backend: nullable(Backend),
  version: nullable(
    integer('Model version loaded on the node. Null if it has none or has not reported yet.'),
  ),
});

export const Model = documented('Model', {
  description: 'The predictor in use, its versions and the version on each node.',
  properties: {
    model: Type.String(),
    backend: Backend,
    version: integer('Model version that the master uses; 0 is the bundled model.'),
    description: Type.String(),
    generosity: Type.Number(),
    sha256: nullable(text('SHA-256 of the model weights in use.')),
    current: integer('The version that every node should use.'),
    versions: Type.Array(jsonOf(ModelVersion), {
      description: 'Selectable versions other than 0, oldest first.',
    }),
    dropped: Type.Array(jsonOf(DroppedModel), {
      description: 'Candidates rejected for not improving the score, oldest first.',
    }),
    nodes: Type.Array(ModelNode),
    training: Type.Object({
      running: nullable(Type.Object({ since: Timestamp, tasks, points })),
      last: nullable(text('Outcome of the last training under the current master.')),
    }),
  },
  examples: [
    {
      model: 'fsched',
      backend: PREDICTION_BACKEND,
      version: 1,
      description: 'A learned model of slowdown by bytes of cache.',
      generosity: -0.1,
      sha256: '9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08',
      current: 1,
      versions: [
        {
          version: 1,
          sha256: '9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08',
          size: 81_920,
          base: 0,
          before: { loss: 0.9, within: 0.94, ways_ratio: 1.2, questions: 400 },
          after: { loss: 0.7, within: 0.96, ways_ratio: 1.1, questions: 400 },
          extent: { functions: 34, curves: 210, points: 3400 },
          learned: { tasks: 4, points: 30 },
          seed: 42,
          backend: 'wasm',
          node: '12D3KooWExample',
          trained_at: '2025-01-31T12:00:00.000Z',
        },
      ],
      dropped: [],
      nodes: [{ id: '12D3KooWExample', name: 'alpha', alive: true, version: 1, backend: PREDICTION_BACKEND }],
      training: { running: null, last: 'version 1 was accepted' },
    },
  ],
});
export type ModelJson = Static<typeof Model>;

export const SelectBody = documented('ModelChoice', {
  properties: {
    version: Type.Integer({
      minimum: 0,
      maximum: Number.MAX_SAFE_INTEGER,
      description: 'A version that GET /predictor/model lists, or 0 for the bundled model.',
      'x-expected': 'a version that GET /predictor/model lists, or 0',
    }),
  },
  examples: [{ version: 1 }],
});

export const Selected = documented('ChosenModel', {
  description: 'The selection is committed. Nodes load the version in the background.',
  properties: { message: Type.String(), current: Type.Integer() },
  examples: [{ message: 'version 1 is now current', current: 1 }],
});

export const TrainingBegun = documented('Training', {
  description: 'Training continues in the background; see `training` in GET /predictor/model.',
  properties: { message: Type.String(), tasks, points },
  examples: [{ message: 'training started on 30 points of 4 tasks', tasks: 4, points: 30 }],
});

export const ExplainQuery = Type.Object({
  task_id: Type.Optional(TaskId),
  function: Type.Optional({
    ...FunctionName,
    description:
      'Alternative to task_id: NAME for the newest version of a function, NAME@VERSION or NAME@ALIAS.',
  }),
  input_size: Type.Optional({
    ...InputSize,
    description:
      "Default: the input size of recent work. The default of max_slowdown is then the function's own target.",
  }),
  max_slowdown: Type.Optional({
    ...MaxSlowdown,
    description: 'The maximum slowdown to choose ways for, relative to having the whole last-level cache.',
    default: DEFAULT_MAX_SLOWDOWN,
  }),
  format: Type.Optional(
    Type.Enum(['json', 'svg'], {
      description: 'Response format. Default: json.',
      'x-expected': 'json or svg',
    }),
  ),
});

const Measured = Type.Object({
  input_size: Type.Integer(),
  profiler: Type.Enum([...PROFILERS, 'run'], {
    description: 'Measurement method; `run` means timings of runs with enforced ways.',
  }),
  origin: Type.Enum(['benchmark', 'run']),
  way_bytes: Type.Integer(),
  weight: decimal('Current weight of this evidence, from 0 to 1.'),
  points: Type.Array(
    Type.Object({ ways: Type.Number(), mean_seconds: Type.Number(), samples: Type.Integer() }),
  ),
});

const estimate = (description: string) =>
  nullable(Type.Object({ value: Type.Number(), basis: Type.Enum(BASES) }, { description }));

const PredictedInterference = Type.Object(
  {
    sensitivity: estimate('Slowdown beside heavy neighbours, relative to neighbours that only compute.'),
    pressure: estimate('Effect on neighbours, from 0 (like computing) to 1 (like streaming).'),
  },
  { description: 'The predictions that cache time sharing uses. Null means unknown.' },
);

const Recommendation = Type.Object(
  {
    verdict: Type.Enum(VERDICTS),
    measured_verdict: Type.Optional(
      Type.Enum(VERDICTS, { description: 'The verdict of real calls beside neighbours, without the curve.' }),
    ),
    message: Type.String(),
    full_command: Type.Optional(text('The command that applies all of the advice, if it changes anything.')),
    command: nullable(
      text('The command that sets the limit. Null unless cache matters and the function lacks it.'),
    ),
    max_slowdown: nullable(decimal('The recommended limit. Null unless cache matters.')),
    memory_bytes: Type.Optional(integer('The recommended memory, if warm calls were timed.')),
    concurrency: Type.Optional(
      integer('The recommended concurrency, if warm calls were timed on an idle node.'),
    ),
    ways: nullable(integer('Ways that this limit takes for one call at a time.')),
    simulated: flag('Whether any of the evidence is simulated.'),
    enforced: flag('Whether any node enforces partitions.'),
    notes: textList('The limits of the evidence.'),
  },
  { description: 'Whether to set a slowdown target.' },
);

const ExplanationBody = named('Explanation', {
  task_id: Type.String(),
  function: Type.String(),
  input_size: Type.Integer(),
  mode: jsonOf(Mode),
  ways: integer('Ways that a run would request now.'),
  needed: nullable(
    integer('Minimum ways for the allowed slowdown; any others come from generosity. Null if unknown.'),
  ),
  why: Type.String(),
  expected_slowdown: nullable(Type.Number()),
  at_most: nullable(
    decimal(
      'The 90 % quantile of the predicted slowdown. Null without a cache curve, or if partitions are not enforced.',
    ),
  ),
  max_slowdown: Type.Number(),
  generosity: Type.Number(),
  cache: Type.Object(
    { ways: Type.Integer(), way_bytes: Type.Integer() },
    { description: 'The cache geometry that the prediction assumes.' },
  ),
  model: Type.Object({
    backend: Backend,
    name: Type.String(),
    version: nullable(Type.Integer()),
  }),
  full_cache_seconds: nullable(Type.Number()),
  simulated: Type.Optional(
    flag('True if full_cache_seconds is simulated cycles at 1 GHz, not elapsed time.'),
  ),
  slowdown: Type.Array(Type.Number(), {
    description:
      'Expected slowdown for 1, 2, … ways, relative to the whole cache. Empty without a cache curve.',
  }),
  quantiles: Type.Array(Type.Object({ level: Type.Number(), slowdown: Type.Array(Type.Number()) }), {
    description: 'Quantiles of the predicted slowdown. Empty if the method does not estimate uncertainty.',
  }),
  measured: Type.Array(Measured),
  calibration: nullable(
    Type.Object(
      {
        price: decimal('Measured cost of a cache miss, relative to the simulated cost.'),
        aim: decimal('Fraction of the allowed slowdown that the allocation targets.'),
        runs: integer('Number of runs with enforced ways behind this calibration.'),
      },
      {
        description:
          'Calibration of simulated profiles. Null if nothing was simulated or ways are not enforced.',
      },
    ),
  ),
  drift: Drift,
  interference: Type.Optional(PredictedInterference),
  cache_need: jsonOf(CacheNeed),
  workers: Type.Optional(
    Type.Array(jsonOf(WorkerCacheNeed), {
      description: 'The cache need of each type of worker.',
    }),
  ),
  recommendation: Type.Optional(Recommendation),
});
export type ExplanationJson = Static<typeof ExplanationBody>;

const explanationExample: ExplanationJson = {
  task_id: 'task123',
  function: 'quick_sort',
  input_size: 1024,
  mode: 'BENCHMARKED',
  ways: 2,
  needed: 2,
  why: '2 of 4 ways are the fewest that stay within 5 % slowdown',
  expected_slowdown: 1.01,
  at_most: 1.04,
  max_slowdown: 1.05,
  generosity: -0.1,
  cache_need: {
    ways: 2,
    max_slowdown: 1.05,
    target_unreachable: false,
    source: 'benchmark',
    observed: null,
    benchmark_outdated: false,
    obstacle: null,
    sensitivity: null,
    pressure: null,
  },
  cache: { ways: 4, way_bytes: 1048576 },
  model: { name: 'fsched', version: 1, backend: PREDICTION_BACKEND },
  full_cache_seconds: 0.015,
  slowdown: [1.4, 1.01, 1, 1],
  quantiles: [
    { level: 0.05, slowdown: [1.3, 1, 1, 1] },
    { level: 0.95, slowdown: [1.5, 1.04, 1.01, 1] },
  ],
  measured: [
    {
      input_size: 1024,
      profiler: 'cachegrind',
      origin: 'benchmark',
      way_bytes: 1048576,
      weight: 1,
      points: [
        { ways: 1, mean_seconds: 0.021, samples: 1 },
        { ways: 4, mean_seconds: 0.015, samples: 1 },
      ],
    },
  ],
  calibration: { price: 1.2, aim: 0.94, runs: 12 },
  drift: null,
};

/** The response is JSON, or an SVG chart on request. */
export const ExplanationAnswer = {
  description: 'The ways that a run would request now, and why. format=svg returns a chart.',
  content: {
    'application/json': { schema: ExplanationBody, example: explanationExample },
    'image/svg+xml': { schema: Type.String(), example: '<svg xmlns="http://www.w3.org/2000/svg"/>' },
  },
};

interface PredictorView {
  /** The model that this node uses. */
  readonly info: PredictorInfo;
  readonly generosity: number;
  readonly models: Pick<StateStore['models'], 'current' | 'versions' | 'dropped'>;
  readonly members: readonly MemberView[];
  readonly training: TrainingView;
}

export const presentModel = (view: PredictorView): ModelJson => ({
  model: view.info.name,
  backend: PREDICTION_BACKEND,
  version: view.info.version ?? 0,
  description: view.info.description,
  generosity: view.generosity,
  sha256: view.info.sha256,
  current: view.models.current,
  versions: toJson(view.models.versions),
  dropped: toJson(view.models.dropped),
  nodes: view.members.map(({ member, alive, capacity }) => {
    const version = capacity?.modelVersion ?? null;
    return {
      id: member.id,
      name: member.name,
      alive,
      version,
      backend: version === null ? null : PREDICTION_BACKEND,
    };
  }),
  training: {
    running: view.training.running && {
      since: timestamp(view.training.running.sinceMs),
      ...view.training.running.learned,
    },
    last: view.training.last,
  },
});

const qualifiedReason = ({ why, choice, isEnforced }: Explanation): string =>
  choice === null || isEnforced ? why : `partitions are not enforced; if they were: ${why}`;

export const presentExplanation = (explained: Explanation): ExplanationJson => ({
  task_id: explained.task.id,
  function: explained.task.name,
  input_size: explained.inputSize,
  mode: explained.mode,
  ways: explained.ways,
  needed: explained.choice?.needed ?? null,
  why: qualifiedReason(explained),
  expected_slowdown: explained.choice?.expected ?? null,
  at_most: explained.isEnforced ? (explained.choice?.atMost ?? null) : null,
  max_slowdown: explained.maxSlowdown,
  generosity: explained.generosity,
  cache: { ways: explained.geometry.ways, way_bytes: explained.geometry.wayBytes },
  model: {
    name: explained.model.name,
    version: explained.model.version,
    backend: PREDICTION_BACKEND,
  },
  full_cache_seconds: explained.prediction.fullCacheSeconds,
  ...(explained.prediction.isSimulated && { simulated: true }),
  slowdown: [...explained.prediction.slowdown],
  quantiles: explained.prediction.quantiles.map(({ level, slowdown }) => ({
    level,
    slowdown: [...slowdown],
  })),
  measured: explained.curves.map(({ inputSize, profiler = 'wallclock', ...curve }) => ({
    input_size: inputSize,
    profiler: profiler as ExplanationJson['measured'][number]['profiler'],
    origin: curve.origin ?? 'benchmark',
    way_bytes: curve.wayBytes,
    weight: curve.weight ?? 1,
    points: curve.points.map(({ ways, seconds }) => ({
      ways,
      mean_seconds: meanOrNull(seconds) ?? 0,
      samples: seconds.length,
    })),
  })),
  calibration: explained.prediction.calibration ?? null,
  drift: toJson(explained.drift),
  interference: explained.interference,
  cache_need: toJson(explained.cacheNeed),
  workers: toJson(explained.workers),
  recommendation: toJson(explained.recommendation),
});

export function drawExplanation(explained: Explanation): string {
  const { task, inputSize, geometry, prediction, cacheNeed, maxSlowdown, model, mode } = explained;
  const version = model.version === null ? '' : ` v${model.version}`;
  const picture: ExplainedPicture = {
    title: `${task.name} at input size ${inputSize}`,
    subtitle: `${explained.observation ? 'Predicted from live work' : mode} by ${model.name}${version}: ${qualifiedReason(explained)}`,
    notes: needFacts(presentExplanation(explained)).map((fact) => fact.join(': ')),
    geometry,
    inputSize,
    curves: explained.curves,
    slowdown: prediction.slowdown,
    quantiles: prediction.quantiles,
    chosenWays: cacheNeed.ways,
    maxSlowdown,
  };
  return explainSvg(picture);
}
