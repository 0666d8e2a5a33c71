/** Simulates the measurements from unprofiled runs, which some scenarios add to the benchmarks. Pure. */
import type { FunctionCurve } from '../../../../predictor/curves/types.ts';
import { unprofiledRun } from '../../../../predictor/model/examples.ts';
import { hash, normalFrom, randomFrom } from '../../../../predictor/random.ts';
import type { CacheGeometry, MeasuredCurve } from '../../../../predictor/types.ts';
import type { Case, Scenario } from './scenarios.ts';
import type { Truth } from './truth.ts';

/** The relative standard deviation of a run's time. */
const NOISE = 0.01;

export function plainRuns(
  { mode }: Pick<Scenario, 'mode'>,
  { asked, known }: Case,
  geometry: CacheGeometry,
  truths: ReadonlyMap<FunctionCurve, Truth>,
): MeasuredCurve[] {
  if (mode.endsWith('-ran')) return [unprofiledRun({ ...asked, wayBytes: geometry.wayBytes }, geometry)];
  if (!mode.endsWith('-held')) return [];
  return known.flatMap((curve) => {
    const slowdown = truths.get(curve)?.slowdown;
    return slowdown === undefined ? [] : [enforcedRuns(curve, slowdown, geometry)];
  });
}

/** Simulates two runs with enforced cache ways: the first run has a single way, and the second has all ways. */
function enforcedRuns(
  { name, inputSize }: FunctionCurve,
  slowdown: readonly number[],
  { ways: all, wayBytes }: CacheGeometry,
): MeasuredCurve {
  const normal = normalFrom(randomFrom(hash(inputSize, name)));
  const points = [1, all].map((ways) => ({
    ways,
    seconds: [(slowdown[ways - 1] ?? 1) * Math.exp(NOISE * normal())],
  }));
  return { inputSize, wayBytes, profiler: 'run', origin: 'run', points };
}
