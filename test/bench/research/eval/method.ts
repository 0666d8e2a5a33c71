/**
 * The interface of the methods under evaluation.
 *
 *     method     a technique for answering questions; some are first trained on the curves of other functions
 *     question   a task's measured curves, and the input size and cache to predict for
 *     answer     a way count, and the predicted curve if the method has one
 *     sampling   the way counts that a method wants a benchmark to measure
 */
import type { CurveSet } from '../../../../predictor/curves/types.ts';
import type { CacheGeometry, MeasuredCurve, Quantile } from '../../../../predictor/types.ts';

export interface Question {
  /** The curves of one task, from a deterministic profiler. It is possible that no curve has any points. */
  readonly known: readonly MeasuredCurve[];
  readonly inputSize: number;
  readonly geometry: CacheGeometry;
}

export interface Answer {
  /** The predicted slowdown for 1..ways ways, or null if the method chooses ways without predicting a curve. */
  readonly slowdown: readonly number[] | null;
  /** The slowdown's quantiles. Empty if the method does not estimate uncertainty. */
  readonly quantiles: readonly Quantile[];
  /** The chosen way count, from 1 to all ways. */
  readonly ways: number;
}

export interface Sampling {
  /** Whether a benchmark without an execution limit measures every way count, without calling `next`. */
  readonly exhaustive: boolean;
  /** Whether the method uses simulated points beyond the cache's way count. @default false */
  readonly looksBeyond?: boolean;
  /**
   * Returns the way count to measure next, or null if no further execution is worthwhile.
   * @param curve the points measured so far
   * @param budget the execution limit of the whole benchmark
   */
  next(curve: MeasuredCurve, geometry: CacheGeometry, budget: number): number | null | Promise<number | null>;
}

export interface FitOptions {
  readonly seed: number;
  readonly signal: AbortSignal;
  /** Whether the training curves are the whole bundled data set, so that the bundled weights may be used instead. */
  readonly shipped: boolean;
  /** Whether the true miss costs will differ from the simulated ones. @default false */
  readonly onMachines?: boolean;
}

export interface Fitted {
  readonly sampling: Sampling;
  predict(question: Question): Promise<Answer>;
  stop(): void | Promise<void>;
}

export interface Method {
  readonly name: string;
  /**
   * How expensive training is. A `light` method is trained once per held-out function, and a `heavy` method once per
   * fold.
   */
  readonly training: 'none' | 'light' | 'heavy';
  fit(train: CurveSet, options: FitOptions): Promise<Fitted>;
}

/** Creates a method that needs no training. */
export function untrained(
  name: string,
  sampling: Sampling,
  answer: (question: Question) => Answer | Promise<Answer>,
): Method {
  return {
    name,
    training: 'none',
    fit: async () => ({ sampling, predict: async (question) => answer(question), stop: () => {} }),
  };
}
