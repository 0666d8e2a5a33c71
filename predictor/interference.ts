/** Predicts how much a function suffers from its neighbours (sensitivity), and they from it (pressure). Pure. */
import type { Interference, Interval } from '../protocols/schema/interference.ts';
import { median } from '../protocols/schema/statistics.ts';
import type { Profile } from '../protocols/schema/task.ts';
import { progressTogether } from './sharing/sharing-cost.ts';

/** Smaller slowdowns count as none, because benchmarks of insensitive functions differ by this much. */
const MIN_SLOWDOWN = 1.03;
/** A smaller loss per call counts as none, because the node's own handling of the call can cause it. */
const MIN_LOSS_SECONDS = 0.0005;
/** An interval that includes both no slowdown and this slowdown says nothing. */
const VAGUE_SLOWDOWN = 1.25;
/** An interval of pressure that is this wide says nothing. */
const VAGUE_PRESSURE = 0.75;
/** A measurement takes precedence over the curve for input sizes within this factor. */
const NEAR_FACTOR = 4;
/** The memory traffic of one core that streams. */
export const STREAMING_BYTES_PER_SECOND = 4e9;
/** Work without a prediction may be heavy, so the choice of a domain assumes this pressure. */
export const UNKNOWN_PRESSURE = 0.25;

export const BASES = ['measurement', 'curve', 'observation'] as const;

interface Estimate {
  readonly value: number;
  readonly basis: (typeof BASES)[number];
}

/** `Dispatch` defines both values. Null means unknown. */
export interface PredictedInterference {
  readonly sensitivity: Estimate | null;
  readonly pressure: Estimate | null;
}

type Benchmarked = Pick<Profile, 'inputSize' | 'measuredAtMs' | 'interference'>;

export interface InterferenceEvidence {
  readonly profiles: readonly Benchmarked[];
  readonly inputSize: number;
  /** The predicted slowdown with 1, 2, … ways; null without a cache curve. */
  readonly slowdown: readonly number[] | null;
  /** The memory traffic with one way; null if unknown. */
  readonly bytesPerSecond: number | null;
}

export function predictInterference(evidence: InterferenceEvidence): PredictedInterference {
  const { profiles, inputSize, slowdown, bytesPerSecond } = evidence;
  const nearest = nearestTrials(profiles, inputSize);
  const applies = nearest && (slowdown === null || sizeFactor(nearest, inputSize) <= NEAR_FACTOR);
  const trials = applies ? nearest.interference : undefined;
  return {
    sensitivity: sensitivityOf(trials, slowdown && slowdownBesideStreams(slowdown, 1)),
    pressure: pressureOf(trials, bytesPerSecond),
  };
}

function sensitivityOf(trials: Interference | undefined, byCurve: number | null): Estimate | null {
  const measured = trials && worstSlowdown(trials);
  if (!measured) return byCurve === null ? null : { value: withoutNoise(byCurve), basis: 'curve' };
  if (isSignificant(measured)) return { value: withoutNoise(measured.median), basis: 'measurement' };
  if (byCurve === null && measured.high > VAGUE_SLOWDOWN) return null;
  // A slowdown that may be noise counts only as far as the curve predicts it too.
  return { value: withoutNoise(Math.min(measured.median, byCurve ?? 1)), basis: 'measurement' };
}

/** The margin allows for testing two kinds of neighbour, and for noise that lasts several rounds. */
export const isSignificant = ({ low }: Interval): boolean => low >= 1.02;

export const withoutNoise = (slowdown: number): number => (slowdown >= MIN_SLOWDOWN ? slowdown : 1);

function pressureOf(trials: Interference | undefined, bytesPerSecond: number | null): Estimate | null {
  const measured = trials?.measured?.pressure;
  // The measurement covers whole calls, but the prediction is for a process while it computes.
  const busyShare = Math.min(1, trials?.cpuShare ?? 1);
  if (measured && measured.high - measured.low < VAGUE_PRESSURE * busyShare)
    return { value: Math.min(1, measured.median / busyShare), basis: 'measurement' };
  if (bytesPerSecond === null) return null;
  return { value: Math.min(1, bytesPerSecond / STREAMING_BYTES_PER_SECOND), basis: 'curve' };
}

/** Returns the slowdown beside the worse of the two heavy neighbours, or null if it was not measured. */
export function worstSlowdown({ measured, aloneSeconds }: Interference): Interval | null {
  if (measured === null) return null;
  const worst = (bound: keyof Interval): number => {
    const slowdown = Math.max(measured.fill[bound], measured.stream[bound]);
    return (slowdown - 1) * median(aloneSeconds) < MIN_LOSS_SECONDS ? Math.min(1, slowdown) : slowdown;
  };
  return { median: worst('median'), low: worst('low'), high: worst('high') };
}

/** Returns the profile with trials that is nearest in size, and then newest. Trials beside neighbours come first. */
export function nearestTrials<P extends Benchmarked>(
  profiles: readonly P[],
  inputSize: number,
): P | undefined {
  const rank = ({ interference }: P): number => (interference?.measured ? 0 : 1);
  return profiles
    .filter(({ interference }) => interference !== undefined)
    .sort(
      (a, b) =>
        rank(a) - rank(b) ||
        sizeFactor(a, inputSize) - sizeFactor(b, inputSize) ||
        b.measuredAtMs - a.measuredAtMs,
    )[0];
}

const sizeFactor = ({ inputSize }: Benchmarked, other: number): number =>
  Math.max(1, inputSize, other) / Math.max(1, Math.min(inputSize, other));

/** Predicts the slowdown in an unpartitioned cache that only the function and `count` streaming programs use. */
export function slowdownBesideStreams(slowdown: readonly number[], count: number): number {
  // A streaming neighbour always waits for memory and is never slowed, so each adds exactly 1 to the total progress.
  const stream = { predictedCurve: { slowdown: slowdown.map(() => 1), quantiles: [] }, waiting: 1 };
  const members = [
    { predictedCurve: { slowdown, quantiles: [] } },
    ...Array.from({ length: count }, () => stream),
  ];
  return 1 / (progressTogether(members, slowdown.length) - count);
}

/** The part of a target's margin that cache and memory may use up. The rest is for waits and prediction errors. */
const CACHE_OF_MARGIN = 0.5;

/** The summed pressure of neighbours beside which a call keeps its target. Infinite if even the heaviest do no harm. */
export function toleratedPressure({
  maxSlowdown,
  sensitivity = 1,
}: {
  readonly maxSlowdown?: number;
  readonly sensitivity?: number;
}): number {
  if (maxSlowdown === undefined) return Number.POSITIVE_INFINITY;
  const margin = CACHE_OF_MARGIN * (maxSlowdown - 1);
  return sensitivity - 1 <= margin ? Number.POSITIVE_INFINITY : margin / (sensitivity - 1);
}
