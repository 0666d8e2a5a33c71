/**
 * Estimates how long a run would have taken alone with the whole cache: its actual time, minus the predicted cost of
 * the cache ways that the run lacked. The curve does not cover contention for CPUs or memory bandwidth. Pure.
 */
import { quantileCurve } from '../../../predictor/choose-ways.ts';
import type { CacheGeometry, Prediction } from '../../../predictor/types.ts';
import type { Run, RunResult } from '../../../protocols/schema/run.ts';
import { plural } from '../../base/lib/format.ts';

export interface SlowdownEstimate {
  readonly tookSeconds: number;
  /** The median estimate. The next two fields bound the band from 5 to 95 %. */
  readonly aloneSeconds: number;
  readonly leastSeconds: number;
  readonly mostSeconds: number;
  /** The basis of the estimate, as a clause. */
  readonly basis: string;
}

type Curve = Pick<Prediction, 'slowdown' | 'quantiles' | 'calibration'> &
  Partial<Pick<Prediction, 'fullCacheSeconds'>>;

/**
 * Estimates a run's duration alone. Returns null unless the run is a successful ordinary run whose share of the cache
 * and whose curve are known.
 * @param predictionOn the run's curve on a cache; undefined if there is none
 */
export function estimateSlowdown(
  { spec, state, assignment, result }: Run,
  predictionOn: (cache: CacheGeometry) => Curve | undefined,
): SlowdownEstimate | null {
  if (spec.purpose !== 'run' || state !== 'succeeded' || !assignment || !result?.llc) return null;
  // Only observed work gives a curve for a guessed size.
  if (spec.sizeGuess !== undefined && spec.choice === null) return null;
  const effective = effectiveWays(result, assignment.ways, result.llc.ways);
  if (effective === null) return null;
  const curve = effective.fewest >= result.llc.ways ? FLAT : predictionOn(result.llc);
  if (!curve?.slowdown.length) return null;
  const tookSeconds = result.executionTimeNs / 1e9;
  // A simulated curve covers only CPU time, and not the time in which the program sleeps or waits. So does an observed
  // curve, which predicts no duration.
  const isCpuOnly = curve.calibration != null || curve.fullCacheSeconds === null;
  const { usage } = result;
  const busy =
    isCpuOnly && usage ? Math.min(tookSeconds, (usage.userNs + usage.systemNs) / 1e9) : tookSeconds;
  const alone = (ways: number, level: number): number =>
    tookSeconds - busy * (1 - 1 / (quantileCurve(curve, level)[ways - 1] ?? 1));
  return {
    tookSeconds,
    aloneSeconds: alone(effective.likely, 0.5),
    leastSeconds: alone(effective.fewest, 0.95),
    mostSeconds: alone(effective.most, 0.05),
    basis: effective.basis,
  };
}

const FLAT: Curve = { slowdown: [1], quantiles: [] };

/**
 * Returns the range of cache ways that the run effectively had. If the ways were shared, the range is from one way to
 * all ways.
 */
function effectiveWays({ enforcement, usualWays, neighbours }: RunResult, allocated: number, all: number) {
  const exactly = (ways: number, basis: string) => ({ fewest: ways, likely: ways, most: ways, basis });
  const about = (likely: number, basis: string) => ({ fewest: 1, likely, most: all, basis });
  if (enforcement === 'shared')
    return about(allocated, `it shared ways with other runs, and was charged for ${allocated} of ${all}`);
  if (enforcement === 'enforced') {
    const ways = usualWays || allocated;
    const own = exactly(ways, `it had ${ways} of ${all} ways to itself`);
    return usualWays === 0 ? { ...own, most: all, basis: `${own.basis}, and sometimes more` } : own;
  }
  if (neighbours === undefined) return null;
  if (neighbours === 0) return exactly(all, 'its ways were not enforced, and no other run was in its cache');
  return about(
    Math.max(1, Math.round(all / (1 + neighbours))),
    `its ways were not enforced, and it shared the cache with ${plural(neighbours, 'other run')} on average`,
  );
}
