/** Scores a method's prediction and its choice of cache ways against the true curve. Pure. */
import { quantileCurve } from '../../../../predictor/choose-ways.ts';
import type { Answer } from './method.ts';
import { isWithin, type Truth } from './truth.ts';

/** A prediction interval narrower than this counts as an exact value. */
const POINT = 1e-9;

export interface Verdict {
  /** The relative error of the predicted slowdown at each measured way count. Empty if the answer has no curve. */
  readonly errors: readonly number[];
  readonly ways: number;
  readonly oracle: number;
  /**
   * The slowdown with the chosen ways minus the slowdown with the optimal (oracle) ways, or 0 if the difference is
   * negative.
   */
  readonly regret: number;
  /** Whether the true slowdown at the chosen ways is at most 5 %. */
  readonly within: boolean;
  /**
   * How often the 5 to 95 % prediction interval contains the true slowdown. There are two tallies: one over all
   * measured way counts, and one over the way counts where the interval has a non-zero width. Null if the answer has
   * no interval.
   */
  readonly band: Band | null;
}

interface Band {
  readonly all: number;
  readonly allCovered: number;
  readonly wide: number;
  readonly wideCovered: number;
}

/** Scores an answer. Throws if the answer is invalid, because all results of a broken method would be meaningless. */
export function scoreAnswer(answer: Answer, truth: Truth): Verdict {
  assertSound(answer, truth.slowdown.length);
  const trueAt = (ways: number): number => truth.slowdown[ways - 1] ?? 1;
  const { slowdown, ways } = answer;
  return {
    errors:
      slowdown === null ? [] : truth.measured.map((way) => relativeError(slowdown[way - 1], trueAt(way))),
    ways,
    oracle: truth.oracle,
    regret: Math.max(0, trueAt(ways) - trueAt(truth.oracle)),
    within: isWithin(trueAt(ways)),
    band: bandOf(answer, truth),
  };
}

const relativeError = (predicted = 1, actual = 1): number => Math.abs(predicted - actual) / actual;

function bandOf({ slowdown, quantiles }: Answer, truth: Truth): Band | null {
  if (slowdown === null || quantiles.length === 0) return null;
  const low = quantileCurve({ slowdown, quantiles }, 0.05);
  const high = quantileCurve({ slowdown, quantiles }, 0.95);
  const band = { all: 0, allCovered: 0, wide: 0, wideCovered: 0 };
  for (const way of truth.measured) {
    const from = low[way - 1] ?? 1;
    const to = high[way - 1] ?? 1;
    const actual = truth.slowdown[way - 1] ?? 1;
    const covered = from <= actual + POINT && actual <= to + POINT ? 1 : 0;
    band.all += 1;
    band.allCovered += covered;
    if (to - from <= POINT) continue;
    band.wide += 1;
    band.wideCovered += covered;
  }
  return band;
}

function assertSound({ slowdown, quantiles, ways }: Answer, all: number): void {
  if (!Number.isInteger(ways) || ways < 1 || ways > all)
    throw new Error(`${ways} of ${all} ways were chosen`);
  for (const curve of [slowdown, ...quantiles.map((each) => each.slowdown)]) {
    if (curve === null) continue;
    if (curve.length !== all) throw new Error(`a curve has ${curve.length} values for ${all} ways`);
    const bad = curve.find((value) => !Number.isFinite(value) || value <= 0);
    if (bad !== undefined) throw new Error(`a curve has ${bad} in it`);
  }
}
