/** Analytic functions whose working set grows with the input size, as fixtures for the model's tests. */
import type { Family } from '../../../../predictor/model/examples.ts';
import type { CacheGeometry, MeasuredCurve } from '../../../../predictor/types.ts';

export const GEOMETRY: CacheGeometry = { ways: 16, wayBytes: 131_072 };

/** The time with `ways` ways of a function that repeatedly reads `bytes` bytes at random. */
export function timeOf(bytes: number, ways: number, { wayBytes }: CacheGeometry, missCost = 2): number {
  const cached = Math.min(1, (ways * wayBytes) / bytes);
  return 0.02 * (1 + missCost * (1 - cached));
}

export function curveOf(
  inputSize: number,
  bytesAt: (size: number) => number,
  ways: readonly number[] = Array.from({ length: GEOMETRY.ways }, (_, i) => i + 1),
  missCost = 2,
): MeasuredCurve {
  return {
    inputSize,
    wayBytes: GEOMETRY.wayBytes,
    profiler: 'cachegrind',
    points: ways.map((way) => ({
      ways: way,
      seconds: [timeOf(bytesAt(inputSize), way, GEOMETRY, missCost)],
    })),
  };
}

const SIZES = [20_000, 50_000, 100_000, 200_000, 400_000];

/** One family for each element size in bytes. */
export function families(elementBytes: readonly number[]): Family[] {
  return elementBytes.map((bytes, i) => ({
    name: `function ${bytes}`,
    geometry: GEOMETRY,
    curves: SIZES.map((size) => curveOf(size, (each) => bytes * each, undefined, 0.5 + i)),
  }));
}
