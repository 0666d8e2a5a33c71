import type { CacheGeometry } from '../types.ts';

export interface CurvePoint {
  readonly ways: number;
  readonly seconds: number;
}

/** A function's run time at one input size, by way count. */
export interface FunctionCurve {
  readonly name: string;
  readonly inputSize: number;
  /** Sorted by ways. Some way counts may be missing. */
  readonly points: readonly CurvePoint[];
  /** Points that were simulated for larger caches, with more ways than the real cache has. */
  readonly beyond?: readonly CurvePoint[];
  /** The memory pages that the program uses. Absent if unknown. */
  readonly pages?: number;
  /** The time lost to cache misses, by reuse distance. See `MeasuredCurve.stalls`. */
  readonly stalls?: Float64Array;
}

/** Curves that were measured on one cache. */
export interface CurveSet {
  readonly geometry: CacheGeometry;
  readonly curves: readonly FunctionCurve[];
}
