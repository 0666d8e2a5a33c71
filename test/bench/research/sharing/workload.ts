/**
 * A function at one input size, as the last-level cache sees it. Times are relative to running alone with the whole
 * cache. Pure.
 */
import { estimate } from '../../../../predictor/cachegrind.ts';
import type { FunctionCurve } from '../../../../predictor/curves/types.ts';
import { expectedMisses, missesOfSize } from '../../../../predictor/onepass/counts.ts';
import { effectiveCapacity } from '../../../../predictor/sharing/utility-curve.ts';
import type { CacheGeometry } from '../../../../predictor/types.ts';
import type { CountedExecution } from '../dataset/counts-file.ts';
import { levelAt } from '../eval/truth.ts';

export interface Workload {
  /** The slowdown with 1..all dedicated ways. */
  readonly alone: readonly number[];
  /** The time without any memory stalls. */
  readonly busy: number;
  /**
   * The stall time when the cache holds 0, 1/8, 2/8 … ways of the function's most recently used lines, up to twice the
   * cache size. The stall time is proportional to the rate at which the function inserts lines.
   */
  readonly waiting: Float64Array;
}

/** The resolution of the model, in steps per way. */
export const PARTS = 8;

/** Returns the stall time with 0..all dedicated ways. Policies use it as a proxy for the number of misses. */
export const waitingAlone = ({ alone, busy, waiting }: Workload): number[] => [
  waiting[0] ?? 0,
  ...alone.map((slowdown) => slowdown - busy),
];

/** Builds a workload from the raw counts of an execution. */
export function fromCounts(execution: CountedExecution, { ways, wayBytes }: CacheGeometry): Workload {
  const { instructions, codeMisses, dataMisses } = execution;
  const busy = estimate([{ iRefs: instructions, l1Misses: codeMisses + dataMisses, llMisses: 0 }]).seconds;
  const waits = (llMisses: number): number => estimate([{ iRefs: 0, l1Misses: 0, llMisses }]).seconds;
  const times = Array.from(
    { length: ways },
    (_, i) => busy + waits(expectedMisses(execution, { ways: i + 1, wayBytes })),
  );
  const full = times.at(-1) ?? 1;
  return {
    alone: times.map((time) => time / full),
    busy: busy / full,
    waiting: byPart(ways, (held) => waits(missesOfSize(execution, held * wayBytes)) / full),
  };
}

/** The minimum stall time, because every function inserts at least some cache lines. */
const MIN_WAITING = 1e-3;

/**
 * Builds a workload from a slowdown curve, by mapping way counts to effective capacity. The value at zero ways is
 * extrapolated from the values at one and two ways.
 * @param alone the slowdown with 1, 2, … ways
 * @param streaming the fraction of the time that the function stalls even with the whole cache
 */
export function fromSlowdown(alone: readonly number[], streaming: number): Workload {
  const [one = 1, two = one] = alone;
  const points = [2 * one - two, ...alone].map((level, ways) => ({ ways: effectiveCapacity(ways), level }));
  const waiting = byPart(alone.length, (held) => levelAt(points, held) - 1 + streaming + MIN_WAITING);
  return { alone, busy: 1 - streaming - MIN_WAITING, waiting };
}

/**
 * Builds a workload from measured times. Stalls from streaming through memory can be distinguished from computation
 * only if the curve has points with more ways than the cache has.
 */
export function fromTimes({ points, beyond = [] }: FunctionCurve, { ways }: CacheGeometry): Workload {
  const times = points.map((point) => ({ ways: point.ways, level: point.seconds }));
  const full = levelAt(times, ways);
  const least = Math.min(full, ...beyond.map(({ seconds }) => seconds));
  const alone = Array.from({ length: ways }, (_, i) => levelAt(times, i + 1) / full);
  return fromSlowdown(alone, 1 - least / full);
}

const byPart = (ways: number, measure: (held: number) => number): Float64Array =>
  Float64Array.from({ length: 2 * ways * PARTS + 1 }, (_, part) => measure(part / PARTS));
