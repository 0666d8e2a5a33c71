/** The core of `npm run bench -- policy`: draws mixes of functions, predicts their curves and compares the policies. */
import { DEFAULT_MAX_SLOWDOWN } from '../../../../predictor/choose-ways.ts';
import type { CurveSet, FunctionCurve } from '../../../../predictor/curves/types.ts';
import type { CountedExecution } from '../dataset/counts-file.ts';
import type { learnedPredictor } from '../eval/learned.ts';
import { functionsOf, type Split, splitsOf } from '../eval/splits.ts';
import { type CurveKnowledge, compare, type Row } from './compare.ts';
import { mixesOf, SCENARIOS, type Scenario, titleOf } from './scenarios.ts';
import { predicted, truthfully } from './tenants.ts';
import { fromCounts, fromTimes, type Workload } from './workload.ts';

export interface BenchmarkOptions {
  readonly curves: CurveSet;
  /**
   * The raw access counts behind the curves. Without counts, functions that stream through memory are identified by
   * their times.
   */
  readonly counts: readonly CountedExecution[];
  /**
   * The model's training set, from which the functions of `curves` are removed. If the set is null or no function
   * remains in it, the model is cross-validated on `curves`.
   */
  readonly train: CurveSet | null;
  readonly folds: number;
  readonly seed: number;
  /** The number of random sets of functions (mixes) to draw per scenario. */
  readonly mixes: number;
  /** @default SCENARIOS */
  readonly scenarios?: readonly Scenario[];
}

export interface BenchmarkPorts {
  /** Receives short progress messages. */
  readonly progress: (what: string) => void;
  /** @default the model of the evaluation */
  readonly learn?: typeof learnedPredictor;
}

export async function benchmarkPolicies(options: BenchmarkOptions, ports: BenchmarkPorts): Promise<Row[]> {
  const { curves, seed, scenarios = SCENARIOS } = options;
  const { ways } = curves.geometry;
  const knowledge = await predictAll(options, ports);
  const knowledgeOf = (curve: FunctionCurve): CurveKnowledge => knowledge.get(curve) as CurveKnowledge;
  // Skip scenarios with more functions than ways, because UCP and other policies give each function at least one way.
  const possible = scenarios.filter(({ functions, caches }) => functions <= caches * ways);
  return possible.flatMap((scenario) => {
    const mixes = mixesOf([...knowledge.keys()], scenario, options.mixes, seed);
    const steps = compare(scenario, mixes, knowledgeOf, ways);
    for (;;) {
      const step = steps.next();
      if (step.done) return step.value;
      ports.progress(`${titleOf(scenario)}: ${step.value} of ${mixes.length}`);
    }
  });
}

async function predictAll(
  options: BenchmarkOptions,
  { progress, learn }: BenchmarkPorts,
): Promise<Map<FunctionCurve, CurveKnowledge>> {
  const { curves, counts, seed } = options;
  const truths = truthsOf(curves, counts);
  const splits = splitsFor(options);
  const knowledge = new Map<FunctionCurve, CurveKnowledge>();
  for (const [i, split] of splits.entries()) {
    const shipped = options.train !== null && split.train.curves.length === options.train.curves.length;
    const learns = `the model learns from ${functionsOf(split.train).size} functions`;
    progress(`${shipped ? 'predicting with the shipped model' : learns}: ${i + 1} of ${splits.length}`);
    const fit = { seed, signal: new AbortController().signal, shipped };
    for (const [curve, predictedCurve] of await predicted(split, curves, fit, learn)) {
      const truth = truthfully(truths.get(curve) as Workload);
      const allowed = { maxSlowdown: DEFAULT_MAX_SLOWDOWN };
      knowledge.set(curve, { truth: { ...truth, ...allowed }, predicted: { ...predictedCurve, ...allowed } });
    }
  }
  return knowledge;
}

function truthsOf(
  { curves, geometry }: CurveSet,
  counts: readonly CountedExecution[],
): Map<FunctionCurve, Workload> {
  const keyOf = ({ name, inputSize }: Pick<FunctionCurve, 'name' | 'inputSize'>): string =>
    `${name},${inputSize}`;
  const counted = new Map(counts.map((execution) => [keyOf(execution), execution]));
  return new Map(
    curves.map((curve) => {
      const execution = counted.get(keyOf(curve));
      return [curve, execution ? fromCounts(execution, geometry) : fromTimes(curve, geometry)];
    }),
  );
}

/**
 * Returns the training splits. Functions from a user's file are predicted by a model trained on the other functions in
 * `train`. If there are no such functions, `curves` is cross-validated.
 */
function splitsFor({ curves, train, folds, seed }: BenchmarkOptions): readonly Split[] {
  const known = functionsOf(curves);
  const unseen = train?.curves.filter(({ name }) => !known.has(name)) ?? [];
  if (train === null || unseen.length === 0) return splitsOf(curves, 'functions', folds, seed);
  return [{ asked: new Set(curves.curves), train: { ...train, curves: unseen } }];
}
