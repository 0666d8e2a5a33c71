/** Converts measured points to the scale of a predicted curve, so that they can be drawn beside it. Pure. */
import { mean } from '../protocols/schema/statistics.ts';
import { type CacheGeometry, type MeasuredCurve, seesCache } from './types.ts';

export interface MeasuredDot {
  /** The point's cache size in ways of the predicted cache, so it may be fractional. */
  readonly ways: number;
  readonly slowdown: number;
  readonly profiler: string;
}

export interface DotsQuestion {
  readonly curves: readonly MeasuredCurve[];
  readonly geometry: CacheGeometry;
  readonly inputSize: number;
  /** The predicted slowdown for 1..ways ways. */
  readonly slowdown: readonly number[];
}

/**
 * Returns the points at this input size whose times depend on the cache, converted to slowdowns. The time with the
 * full cache is derived from the point with the most ways and the predicted slowdown at that point.
 */
export function measuredDots({ curves, geometry, inputSize, slowdown }: DotsQuestion): MeasuredDot[] {
  return curves
    .filter((curve) => curve.inputSize === inputSize && seesCache(curve))
    .flatMap(({ points, wayBytes, profiler = 'wallclock' }) => {
      const scaled = points
        .map(({ ways, seconds }) => ({ ways: (ways * wayBytes) / geometry.wayBytes, seconds: mean(seconds) }))
        .filter(({ ways, seconds }) => ways > 0 && seconds > 0 && Number.isFinite(seconds))
        .toSorted((a, b) => a.ways - b.ways);
      const last = scaled.at(-1);
      if (last === undefined) return [];
      const full = last.seconds / slowdownAt(slowdown, last.ways);
      return scaled
        .map(({ ways, seconds }) => ({ ways, slowdown: seconds / full, profiler }))
        .filter((dot) => Number.isFinite(dot.slowdown));
    });
}

/** Returns the slowdown at a possibly fractional way count, by linear interpolation. Returns 1 for an empty curve. */
export function slowdownAt(slowdown: readonly number[], ways: number): number {
  const at = Math.min(Math.max(ways, 1), Math.max(1, slowdown.length)) - 1;
  const low = slowdown[Math.floor(at)] ?? 1;
  const high = slowdown[Math.ceil(at)] ?? low;
  return low + (at - Math.floor(at)) * (high - low);
}

/** Returns the legend label for the dots of these curves. Simulated points are never labelled "measured". */
export function dotLabel(curves: readonly { readonly profiler?: string }[]): string {
  if (!curves.some(({ profiler }) => profiler === 'cachegrind')) return 'measured';
  return curves.some(({ profiler }) => profiler === 'resctrl' || profiler === 'run')
    ? 'profiled'
    : 'simulated';
}
