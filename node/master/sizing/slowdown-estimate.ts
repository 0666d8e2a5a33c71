/**
 * What a run would have taken alone with the whole cache: its own time, less what the curve of its function says that the
 * ways cost which it lacked. What others took of CPUs and of the memory's bandwidth no curve tells. Pure.
 */
import { quantileCurve } from '../../../predictor/choose-ways.ts';
import type { CacheGeometry, Prediction } from '../../../predictor/types.ts';
import type { Run, RunResult } from '../../../protocols/schema/run.ts';
import { plural } from '../../lib/format.ts';

export interface Receipt {
  readonly tookSeconds: number;
  /** The median, and the band from 5 to 95 %. */
  readonly aloneSeconds: number;
  readonly leastSeconds: number;
  readonly mostSeconds: number;
  /** What it follows from, as a clause. */
  readonly basis: string;
}

type Believed = Pick<Prediction, 'slowdown' | 'quantiles' | 'calibration'>;

/**
 * Null: it is no run that has succeeded, or nobody knows how much cache it had, or what that does to it.
 * @param believedOn the curve of the run; undefined: none is known
 */
export function receiptOf(
  { spec, state, assignment, result }: Run,
  believedOn: (cache: CacheGeometry) => Believed | undefined,
): Receipt | null {
  if (spec.purpose !== 'run' || state !== 'succeeded' || !assignment || !result?.llc) return null;
  if (spec.sizeGuess !== undefined) return null;
  const had = waysHad(result, assignment.ways, result.llc.ways);
  if (had === null) return null;
  const believed = had.fewest >= result.llc.ways ? FLAT : believedOn(result.llc);
  if (!believed?.slowdown.length) return null;
  const tookSeconds = result.executionTimeNs / 1e9;
  // A simulator counts instructions: of the time in which a program sleeps or waits its curve says nothing.
  const { usage } = result;
  const busy =
    believed.calibration && usage
      ? Math.min(tookSeconds, (usage.userNs + usage.systemNs) / 1e9)
      : tookSeconds;
  const alone = (ways: number, level: number): number =>
    tookSeconds - busy * (1 - 1 / (quantileCurve(believed, level)[ways - 1] ?? 1));
  return {
    tookSeconds,
    aloneSeconds: alone(had.likely, 0.5),
    leastSeconds: alone(had.fewest, 0.95),
    mostSeconds: alone(had.most, 0.05),
    basis: had.basis,
  };
}

const FLAT: Believed = { slowdown: [1], quantiles: [] };

/** Where others filled the same ways it may have kept hardly any of them, or all. */
function waysHad({ enforcement, usualWays, neighbours }: RunResult, lent: number, all: number) {
  const exactly = (ways: number, basis: string) => ({ fewest: ways, likely: ways, most: ways, basis });
  const about = (likely: number, basis: string) => ({ fewest: 1, likely, most: all, basis });
  if (enforcement === 'shared')
    return about(lent, `it shared ways with other runs, and was charged for ${lent} of ${all}`);
  if (enforcement === 'enforced') {
    const ways = usualWays || lent;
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
