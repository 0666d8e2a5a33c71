import type { CacheGeometry } from '../types.ts';

export interface CurvePoint {
  readonly ways: number;
  readonly seconds: number;
}

/** What a function takes at one input size, by the ways it has. */
export interface FunctionCurve {
  readonly name: string;
  readonly inputSize: number;
  /** By ways, ascending; some may be missing. */
  readonly points: readonly CurvePoint[];
  /** With more ways than the cache has: what one execution tells, too. */
  readonly beyond?: readonly CurvePoint[];
  /** That the program uses; absent: not known. */
  readonly pages?: number;
  /** See `MeasuredCurve.stalls`. */
  readonly stalls?: Float64Array;
}

/** Curves that were measured on one cache. */
export interface CurveSet {
  readonly geometry: CacheGeometry;
  readonly curves: readonly FunctionCurve[];
}
