/**
 * The predictor's inputs and outputs.
 *
 *     curve      seconds, or slowdown, by number of cache ways
 *     slowdown   the time relative to that with all ways of the target cache; 1 is best
 *     evidence   the measured curves of one task, from benchmarks and run times
 *     band       the range between the 5 % and 95 % quantiles of the slowdown
 */

import type { ModelScore, TrainingExtent } from '../protocols/schema/model.ts';
import type { Footprint } from '../protocols/schema/observation.ts';
import type { Hierarchy, Reuse } from '../protocols/schema/simulation.ts';
import type { SlowdownTail } from './slowdown-tail.ts';

/** A task's measured seconds by way count, at one input size. */
export interface MeasuredCurve {
  readonly inputSize: number;
  readonly points: readonly { readonly ways: number; readonly seconds: readonly number[] }[];
  /**
   * The profiler that measured the curve, or `run` for ordinary runs that were restricted to their cache ways.
   * `wallclock` times do not depend on ways. @default wallclock
   */
  readonly profiler?: string;
  /** The size of one cache way on the machine that measured the curve. */
  readonly wayBytes: number;
  /**
   * Whether the curve comes from a benchmark or from runs. Only a benchmark makes a size `BENCHMARKED`. @default
   * benchmark
   */
  readonly origin?: 'benchmark' | 'run';
  /**
   * Set for the times of direct calls and warm starts. Their process gets faster as it warms up, which can hide the
   * loss of a narrower partition.
   */
  readonly isWarm?: true;
  /**
   * The curve's weight as evidence, in (0, 1]. The weight decays after the task's behaviour has changed. @default 1
   */
  readonly weight?: number;
  /** The program's memory pages at this input size. Absent if they were not measured. */
  readonly pages?: number;
  /**
   * The simulated cache hierarchy. Absent if the curve was timed, or was simulated without an L2 at a fixed cost per
   * miss.
   */
  readonly hierarchy?: Hierarchy;
  readonly reuse?: Reuse;
  /**
   * For each reuse distance in `BIN_BYTES`, the seconds lost if all its accesses miss. `projected` derives this from
   * `reuse`.
   */
  readonly stalls?: Float64Array | undefined;
}

/** Whether a curve's times depend on the way count. */
export const seesCache = ({ profiler = 'wallclock' }: { readonly profiler?: string }): boolean =>
  profiler !== 'wallclock';

export const isSimulated = ({ profiler }: MeasuredCurve): boolean => profiler === 'cachegrind';

export interface CacheGeometry {
  readonly ways: number;
  readonly wayBytes: number;
  /** The private L2 cache of one core. Absent if unknown. */
  readonly l2Bytes?: number;
  /** Whether the last-level cache keeps a copy of every line in L2. Absent if unknown. */
  readonly inclusive?: boolean;
  /**
   * Further cache ways, not included in `ways`, that the node reserves for the rest of the system. Absent if there are
   * none.
   */
  readonly reservedWays?: number;
}

/** A quantile of the slowdown for 1..ways ways. It is non-increasing, and ends at 1. */
export interface Quantile {
  /** The probability, in (0, 1), that the slowdown is at most this curve. */
  readonly level: number;
  readonly slowdown: readonly number[];
}

/** An estimate of what a cache miss really costs, which corrects a simulated curve. */
export interface Calibration {
  /** The ratio of the real cost of a miss to the simulated cost. */
  readonly price: number;
  /**
   * The fraction of the allowed slowdown to aim for, in (0, 1]. It leaves a margin in case `price` is underestimated.
   */
  readonly aim: number;
  /** The number of runs with enforced cache ways that the estimate is based on. */
  readonly runs: number;
}

/** The slowdown for 1..ways ways (`slowdown[0]` is one way). It is non-increasing, and ends at 1. */
export interface Prediction {
  readonly mode: 'INOP' | 'BENCHMARKED' | 'ASSISTED';
  /** The expected slowdown. Empty for `INOP`. */
  readonly slowdown: readonly number[];
  /** Sorted by level. Empty if the method does not estimate uncertainty. */
  readonly quantiles: readonly Quantile[];
  /**
   * The distribution behind the quantiles, at the most likely cost of a miss. Null or absent if the prediction has no
   * estimate of uncertainty.
   */
  readonly tail?: SlowdownTail | null;
  /** Expected seconds with the full cache; null when unknown. */
  readonly fullCacheSeconds: number | null;
  /** Whether `fullCacheSeconds` comes from a simulated curve. */
  readonly isSimulated?: boolean;
  /** The estimated real cost of a miss. Null or absent if no curve was simulated or ways are not enforced. */
  readonly calibration?: Calibration | null;
  /** Set for the observed curve of work with a target, which is sized by a fixed risk. */
  readonly isCautious?: true;
  /** Present if the program's own times have raised the curve. */
  readonly widening?: {
    /** The least slowdown for 1..ways ways. `slowdown` and `quantiles` include it, but `tail` does not. */
    readonly floor: readonly number[];
    readonly original: Prediction;
  };
}

/** The prediction for a task without benchmarks or run times. */
export const NOTHING_KNOWN: Prediction = {
  mode: 'INOP',
  slowdown: [],
  quantiles: [],
  tail: null,
  fullCacheSeconds: null,
};

/** A prediction from the footprint of live work. */
export interface ObservedPrediction {
  readonly curve: Prediction;
  /** Whether the program uses too little memory to evict much, however often it misses. @default false */
  readonly isSmall?: boolean;
  /** The 5, 50 and 75 % quantiles of the memory traffic for 1..ways ways, in bytes per second of CPU time. */
  readonly traffic: Readonly<Record<'low' | 'median' | 'high', readonly number[]>>;
}

export interface FootprintPredictor {
  predictObserved(footprint: Footprint, geometry: CacheGeometry): ObservedPrediction;
}

/** Identifies the model that makes the predictions. */
export interface PredictorInfo {
  readonly name: string;
  /** The version of the weights, where 0 is the bundled one. Null for a method without weights. */
  readonly version: number | null;
  /** The hash of the weights file. */
  readonly sha256: string | null;
  readonly description: string;
}

export interface Predictor {
  info(): PredictorInfo;
  predict(known: readonly MeasuredCurve[], inputSize: number, geometry: CacheGeometry): Prediction;
}

/** The measured curves of one of the cluster's tasks, as training data. */
export interface TrainingTask {
  readonly taskId: string;
  readonly curves: readonly MeasuredCurve[];
}

export interface TrainingRequest {
  readonly tasks: readonly TrainingTask[];
  /** The same seed, tasks and initial weights give identical weights on the same backend. */
  readonly seed: number;
}

export interface TrainingResult {
  /** The content of a weights file. */
  readonly weights: Uint8Array;
  /** The scores before and after the training, on the same held-out tasks. */
  readonly before: ModelScore;
  readonly after: ModelScore;
  readonly extent: TrainingExtent;
  readonly backend: string;
}
