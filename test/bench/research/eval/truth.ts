/** The true curves and optimal choices against which methods are scored. Pure. */
import { DEFAULT_MAX_SLOWDOWN } from '../../../../predictor/choose-ways.ts';
import type { FunctionCurve } from '../../../../predictor/curves/types.ts';
import type { CacheGeometry } from '../../../../predictor/types.ts';

/** The rounding tolerance for comparing a slowdown with its limit. */
const EPSILON = 1e-9;

export interface Truth {
  /** The slowdown for 1..ways ways, relative to the most ways measured. Missing points are interpolated linearly. */
  readonly slowdown: readonly number[];
  /** The measured way counts. Predicted slowdowns are scored only at these way counts. */
  readonly measured: readonly number[];
  /** The smallest way count such that it and all larger counts stay within 5 % of the time with the full cache. */
  readonly oracle: number;
}

/** Returns a curve's true slowdowns and optimal way count, or null if the curve has fewer than two usable points. */
export function truthOf(curve: FunctionCurve, geometry: CacheGeometry): Truth | null {
  const points = curve.points.filter(
    ({ ways, seconds }) => ways >= 1 && ways <= geometry.ways && Number.isFinite(seconds) && seconds > 0,
  );
  const full = points.at(-1);
  if (points.length < 2 || full === undefined) return null;
  const relative = points.map(({ ways, seconds }) => ({ ways, level: seconds / full.seconds }));
  const slowdown = Array.from({ length: geometry.ways }, (_, index) => levelAt(relative, index + 1));
  const lastTooSlow = slowdown.findLastIndex((value) => !isWithin(value));
  return {
    slowdown,
    measured: points.map(({ ways }) => ways),
    oracle: Math.min(geometry.ways, lastTooSlow + 2),
  };
}

export const isWithin = (slowdown: number): boolean => slowdown <= DEFAULT_MAX_SLOWDOWN + EPSILON;

/**
 * Returns the level at `ways` by linear interpolation. Beyond the outermost points, returns the nearest point's level.
 */
export function levelAt(
  points: readonly { readonly ways: number; readonly level: number }[],
  ways: number,
): number {
  const above = points.findIndex((point) => point.ways >= ways);
  const upper = points[above];
  const lower = points[above - 1];
  if (upper === undefined) return points.at(-1)?.level ?? 1;
  if (lower === undefined) return upper.level;
  return lower.level + ((upper.level - lower.level) * (ways - lower.ways)) / (upper.ways - lower.ways);
}
