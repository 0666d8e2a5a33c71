/** Runs each method on curves that it was not trained on, and scores its predictions against the true curves. */
import type { CurveSet, FunctionCurve } from '../../../../predictor/curves/types.ts';
import type { MeasuredCurve } from '../../../../predictor/types.ts';
import type { Answer, Fitted, Method } from './method.ts';
import { plainRuns } from './plain-runs.ts';
import { benchmark } from './sampling.ts';
import { type Case, casesOf, SCENARIOS, type Scenario } from './scenarios.ts';
import { scoreAnswer, type Verdict } from './score.ts';
import { functionsOf, type LeftOut, type Split, splitsOf } from './splits.ts';
import { type ScoredAnswer, type Summary, summarise } from './summary.ts';
import { type Truth, truthOf } from './truth.ts';

export interface EvaluationOptions {
  /** The training set, or null to cross-validate on `test`. */
  readonly train: CurveSet | null;
  readonly test: CurveSet;
  /** The true curves, if they differ from the curves that benchmarks measure. @default test */
  readonly truth?: CurveSet;
  readonly methods: readonly Method[];
  /** @default 1 */
  readonly seed?: number;
  /** @default SCENARIOS */
  readonly scenarios?: readonly Scenario[];
  /** What cross-validation holds out of training if `train` is null. @default functions, then sizes */
  readonly leaveOut?: readonly LeftOut[];
  /** The number of folds for methods that are expensive to train. @default 10 */
  readonly folds?: number | 'all';
  /** The number of bootstrap resamples. @default 1000 */
  readonly resamples?: number;
  /**
   * Whether `train` is the bundled data set. Methods may then use the bundled weights, provided that no curve is held
   * out of training. @default false
   */
  readonly shipped?: boolean;
  /** Whether `truth` has per-machine miss costs, which simulated curves do not reveal. @default false */
  readonly onMachines?: boolean;
}

export interface EvaluationPorts {
  /** A monotonic clock, in microseconds. @default predictions are not timed */
  readonly now?: () => number;
  /** Yields to the event loop. The evaluation calls this every few hundred predictions. */
  readonly yieldToEventLoop?: () => Promise<void>;
  /** Receives short progress messages. */
  readonly progress?: (what: string) => void;
  readonly signal?: AbortSignal;
}

export type Protocol = 'train-test' | `leave-${LeftOut}-out`;

export interface ReportRow extends Summary {
  readonly protocol: Protocol;
  readonly scenario: Scenario;
  readonly method: string;
}

/** The report is plain data, so that it can be written as JSON. */
export interface Report {
  readonly seed: number;
  readonly extent: { readonly functions: number; readonly curves: number };
  /** Warnings about anything that was skipped, one sentence each. */
  readonly notes: readonly string[];
  readonly rows: readonly ReportRow[];
}

/** The name of the reference method, which knows the true curves. */
export const ORACLE = 'oracle';

/** The number of initial predictions per method that are not timed, because V8 has not compiled the code yet. */
const WARM_UP = 5;
const YIELD_INTERVAL = 200;
const NEVER = new AbortController().signal;

/**
 * Evaluates all methods in all scenarios, and returns the report.
 * @throws Error that names a method whose answer is invalid, or the signal's reason after an abort
 */
export async function evaluate(options: EvaluationOptions, ports: EvaluationPorts = {}): Promise<Report> {
  const { seed = 1, methods, scenarios = SCENARIOS, onMachines = false } = options;
  const { test, train, shipped, notes } = usable(options);
  const questionSet = prepare(test, options.truth ?? test, scenarios, seed);
  const protocols: readonly (LeftOut | null)[] =
    train === null ? (options.leaveOut ?? ['functions', 'sizes']) : [null];
  const rows: ReportRow[] = [];
  for (const leftOut of protocols) {
    const protocol: Protocol = leftOut === null ? 'train-test' : `leave-${leftOut}-out`;
    // A method without training gives the same answers whichever curves are held out, so it is evaluated only once.
    const asked = leftOut === 'sizes' ? methods.filter(({ training }) => training !== 'none') : methods;
    const answers = new Map<string, Map<Scenario, ScoredAnswer[]>>();
    for (const method of asked) {
      const splits = splitsFor(method, { ...options, train, test }, leftOut, seed);
      if (method.training !== 'none' && splits.some((split) => split.train.curves.length === 0)) {
        notes.push(`${method.name} is left out of ${protocol}: there is nothing to learn from`);
        continue;
      }
      answers.set(
        method.name,
        await evaluateMethod(method, splits, questionSet, { seed, protocol, shipped, onMachines, ports }),
      );
    }
    if (asked.length > 0) answers.set(ORACLE, consultOracle(questionSet));
    for (const scenario of scenarios) {
      for (const [method, byScenario] of answers) {
        const given = byScenario.get(scenario) ?? [];
        if (given.length === 0) continue;
        const summary = summarise(given, { seed, resamples: options.resamples ?? 1000 });
        rows.push({ protocol, scenario, method, ...summary });
      }
    }
  }
  const extent = { functions: functionsOf(test).size, curves: test.curves.length };
  return { seed, extent, notes, rows };
}

function usable({ train, test, shipped = false }: EvaluationOptions) {
  const notes: string[] = [];
  const curves = test.curves.filter((curve) => truthOf(curve, test.geometry) !== null);
  const dropped = test.curves.length - curves.length;
  if (dropped > 0) notes.push(`curves skipped for having fewer than two points: ${dropped}`);
  const known = functionsOf(test);
  const shared = train === null ? [] : [...functionsOf(train)].filter((name) => known.has(name));
  if (shared.length > 0)
    notes.push(`excluded from training because they are in the test set: ${few(shared)}`);
  const unseen = train && { ...train, curves: train.curves.filter(({ name }) => !known.has(name)) };
  const isWhole = shipped && train !== null && shared.length === 0;
  return { train: unseen, test: { ...test, curves }, shipped: isWhole, notes };
}

const NAMED = 8;
const few = (names: readonly string[]): string =>
  names.length <= NAMED
    ? names.join(', ')
    : `${names.slice(0, NAMED).join(', ')} and ${names.length - NAMED} others`;

function splitsFor(
  { training }: Method,
  { train, test, folds = 10 }: EvaluationOptions,
  leftOut: LeftOut | null,
  seed: number,
): readonly Split[] {
  const asked = new Set(test.curves);
  if (training === 'none') return [{ train: { ...test, curves: [] }, asked }];
  if (train !== null) return [{ train, asked }];
  return splitsOf(test, leftOut ?? 'functions', training === 'light' ? 'all' : folds, seed);
}

/** All questions (prediction requests) of an evaluation, in order, with the true curves. */
interface QuestionSet {
  readonly test: CurveSet;
  readonly truths: ReadonlyMap<FunctionCurve, Truth>;
  readonly groups: readonly { readonly scenario: Scenario; readonly cases: readonly Case[] }[];
}

function prepare(test: CurveSet, real: CurveSet, scenarios: readonly Scenario[], seed: number): QuestionSet {
  const keyOf = ({ name, inputSize }: FunctionCurve): string => `${name},${inputSize}`;
  const realCurves = new Map(real.curves.map((curve) => [keyOf(curve), curve]));
  const truths = new Map<FunctionCurve, Truth>();
  for (const curve of test.curves) {
    const truth = truthOf(realCurves.get(keyOf(curve)) ?? curve, test.geometry);
    if (truth !== null) truths.set(curve, truth);
  }
  const groups = scenarios.map((scenario) => ({ scenario, cases: casesOf(scenario.mode, test, seed) }));
  return { test, truths, groups };
}

interface EvaluationContext {
  readonly seed: number;
  readonly protocol: Protocol;
  readonly shipped: boolean;
  readonly onMachines: boolean;
  readonly ports: EvaluationPorts;
}

async function evaluateMethod(
  method: Method,
  splits: readonly Split[],
  questionSet: QuestionSet,
  { seed, protocol, shipped, onMachines, ports }: EvaluationContext,
): Promise<Map<Scenario, ScoredAnswer[]>> {
  const { signal = NEVER, progress } = ports;
  const answers = new Map<Scenario, ScoredAnswer[]>(questionSet.groups.map(({ scenario }) => [scenario, []]));
  for (const [index, split] of splits.entries()) {
    signal.throwIfAborted();
    progress?.(`${protocol}: ${method.name}, ${index + 1} of ${splits.length}`);
    const fitted = await method.fit(split.train, { seed, signal, shipped, onMachines });
    try {
      const candidate = scorerFor(fitted, questionSet, ports);
      for (const { scenario, cases } of questionSet.groups) {
        const ofSplit = cases.filter(({ asked }) => split.asked.has(asked));
        const given = answers.get(scenario);
        for (const each of ofSplit) given?.push(await candidate(each, scenario));
      }
    } catch (error) {
      signal.throwIfAborted();
      throw new Error(`${method.name}: ${error instanceof Error ? error.message : error}`, { cause: error });
    } finally {
      await fitted.stop();
    }
  }
  return answers;
}

/** Returns a function that scores one fitted method on a question. Each benchmark is replayed only once. */
function scorerFor(
  fitted: Fitted,
  { test, truths }: QuestionSet,
  { now, yieldToEventLoop, signal = NEVER }: EvaluationPorts,
) {
  const benchmarks = new Map<string, MeasuredCurve>();
  let questions = 0;
  const measure = async (curve: FunctionCurve, { points }: Scenario): Promise<MeasuredCurve> => {
    const key = `${points},${curve.inputSize},${curve.name}`;
    const done = benchmarks.get(key) ?? (await benchmark(curve, test.geometry, fitted.sampling, points));
    benchmarks.set(key, done);
    return done;
  };
  return async (each: Case, scenario: Scenario): Promise<ScoredAnswer> => {
    const { asked } = each;
    const evidence: MeasuredCurve[] = [];
    for (const curve of each.known) evidence.push(await measure(curve, scenario));
    const known = [...evidence, ...plainRuns(scenario, each, test.geometry, truths)];
    const question = { known, inputSize: asked.inputSize, geometry: test.geometry };
    const began = now?.() ?? 0;
    const answer = await fitted.predict(question);
    const took = (now?.() ?? 0) - began;
    questions += 1;
    if (questions % YIELD_INTERVAL === 0) await yieldToEventLoop?.();
    signal.throwIfAborted();
    return {
      ...verdictOn(answer, asked, truths),
      name: asked.name,
      executions: evidence.reduce((sum, { points }) => sum + executionsOf(points.length, scenario), 0),
      microseconds: now === undefined || questions <= WARM_UP ? null : took,
    };
  };
}

/** Returns the executions that a benchmark needed to measure `points` points. One pass measures all points at once. */
const executionsOf = (points: number, scenario: Scenario): number =>
  scenario.points === 'one pass' ? Math.min(1, points) : points;

function consultOracle({ groups, truths }: QuestionSet): Map<Scenario, ScoredAnswer[]> {
  const ask = ({ asked }: Case): ScoredAnswer => {
    const { slowdown, oracle } = truths.get(asked) as Truth;
    const verdict = verdictOn({ slowdown, quantiles: [], ways: oracle }, asked, truths);
    return { ...verdict, name: asked.name, executions: null, microseconds: null };
  };
  return new Map(groups.map(({ scenario, cases }) => [scenario, cases.map(ask)]));
}

function verdictOn(answer: Answer, asked: FunctionCurve, truths: ReadonlyMap<FunctionCurve, Truth>): Verdict {
  return scoreAnswer(answer, truths.get(asked) as Truth);
}
