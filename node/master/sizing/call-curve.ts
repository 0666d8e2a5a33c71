/** The prediction for the direct calls of a handler. Pure. */

import { chooseWays } from '../../../predictor/choose-ways.ts';
import { COSTS } from '../../../predictor/hierarchy/miss-cost.ts';
import { gainsFromCache } from '../../../predictor/sensitivity.ts';
import type { CacheGeometry, Prediction } from '../../../predictor/types.ts';
import type { Dispatch } from '../../../protocols/schema/attempt.ts';
import type { Observation } from '../../../protocols/schema/observation.ts';
import type { RunSpec } from '../../../protocols/schema/run.ts';
import type { Profile } from '../../../protocols/schema/task.ts';
import { neededBandwidth } from '../scheduler/scores/bandwidth.ts';

/** A run, a typical call, or a background worker. */
export interface PredictedWork extends Pick<RunSpec, 'taskId' | 'inputSize' | 'sizeGuess'> {
  /** Null means the task's usual command. */
  readonly command: string | null;
  readonly processType?: string | undefined;
}

/** A prediction, and the share of its time that the function waits for memory with the whole cache. */
export interface Expected {
  readonly predictedCurve: Prediction;
  readonly waiting: number;
  /** Returns the more cautious curve that sizes work with a target, if there is one. */
  readonly forTarget?: () => Prediction;
  /** The number of measured times that an observed curve was checked against. */
  readonly times?: number;
  /** Present if the prediction comes from live work, with its memory traffic per second for 1..ways ways. */
  readonly observation?: Observation;
  readonly traffic?: readonly number[];
  /** A high estimate with one way. Calls cannot be paused, so an overload that goes unnoticed builds a backlog. */
  readonly callTraffic?: number;
}

/** The traffic of a CPU that does nothing but wait for misses: 64-byte lines at 2 GHz. */
const STALLED_BYTES_PER_SECOND = (64 * 2e9) / COSTS.overlapped;

export const waitingAt = (bytesPerSecond: number): number =>
  Math.min(1, bytesPerSecond / STALLED_BYTES_PER_SECOND);

/**
 * Estimates `waiting` from the memory traffic that resctrl counted. A timed curve ends at the physical cache, so it is
 * as flat for a function that streams as for one that only computes.
 */
export function countedWaiting(
  profiles: readonly Profile[],
  call: Parameters<typeof neededBandwidth>[1],
  { ways, wayBytes }: CacheGeometry,
): number {
  const counted = profiles.filter(({ profiler }) => profiler === 'resctrl');
  return waitingAt(neededBandwidth(counted, call, ways * wayBytes) ?? 0);
}

export type CallCurve = Required<Pick<Dispatch, 'slowdowns' | 'yields'>> &
  Pick<Dispatch, 'isCurveObserved' | 'bandwidthBytesPerSecond'>;

/**
 * Returns the slowdown curve by which a node chooses the function's cache class. A cache-insensitive function needs
 * only one cache way.
 */
export function callCurveOf({ predictedCurve, waiting, observation, callTraffic }: Expected): CallCurve {
  const wanted = gainsFromCache(predictedCurve) ? chooseWays(predictedCurve).needed : 1;
  return {
    slowdowns: predictedCurve.slowdown,
    yields: { wanted, waiting },
    ...(observation && { isCurveObserved: true }),
    ...(callTraffic && { bandwidthBytesPerSecond: callTraffic }),
  };
}

/**
 * Returns the cache ways that one process needs to stay within `maxSlowdown`. A function without a curve needs all
 * ways. Returns null if no partition is predicted to meet the limit.
 */
export function neededWays(
  curve: Prediction | null,
  cache: CacheGeometry,
  maxSlowdown: number,
): number | null {
  if (curve === null) return cache.ways;
  const { needed, expected } = chooseWays(curve, { maxSlowdown, reservedWays: cache.reservedWays });
  return expected > maxSlowdown ? null : Math.min(needed, cache.ways);
}
