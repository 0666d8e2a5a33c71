/**
 * Sizes one function's guarantee (its exclusive cache ways) on one LLC domain, from the function's prediction and
 * measured calls. Pure.
 */
import type { Prediction } from '../../../predictor/types.ts';
import type { CallSample } from '../../../protocols/schema/instance.ts';
import type { DomainOffer } from '../../scheduler/capacity/offers.ts';
import { type Conditions, WayCorrection } from './guarantee-correction.ts';
import { ComputeLoad } from './guarantee-load.ts';
import { RecentPeak, slowdownWith } from './guarantee-sizing.ts';

/**
 * After a peak of load or input size, a function's exclusive cache partition stays sized for the peak for between one
 * and two of these periods.
 */
export const PEAK_MS = 60_000;

export interface Forecast {
  readonly curve: Prediction;
  readonly inputSize: number;
  readonly maxSlowdown: number;
  /** The cache ways that one process needs. */
  readonly needed: number;
}

export class GuaranteePlan {
  /** The times of the last review, the last change of cache ways and the last call, by the monotonic clock. */
  reviewedAtMs: number;
  changedAtMs: number;
  calledAtMs: number;
  /** No guarantee record is created before this time. */
  notBeforeMs = 0;
  /** The number of cache ways that the function waits for while its guarantee has no record in the instance table. */
  unmetWays = 0;
  /** Why the cache guarantee has no record in the instance table, as last logged. */
  obstacle: string | null = null;
  /** Whether the function has fewer exclusive cache ways than its concurrent calls need. */
  isShort = false;
  readonly #load = new ComputeLoad();
  readonly #peakComputing = new RecentPeak(PEAK_MS);
  readonly #correction = new WayCorrection();
  #predictedWays = 0;
  #wantedWays = 0;
  /** Like `#wantedWays`, but not limited by the size of the cache. */
  #neededWays = 0;
  #computing = 1;
  /** The conditions under which calls are compared with the slowdown target; null while no comparison is possible. */
  #conditions: Conditions | null = null;

  constructor(nowMs: number) {
    this.reviewedAtMs = nowMs;
    this.changedAtMs = nowMs;
    this.calledAtMs = nowMs;
  }

  /** Whether a call usually has the function's cache ways to itself. */
  get isSerial(): boolean {
    return this.#load.computing === 1;
  }

  /**
   * Returns the number of exclusive cache ways that the function should have.
   * @param processes the number of processes that the function is allowed on the domain
   */
  wantedWays({ needed }: Forecast, domain: DomainOffer, processes: number, nowMs: number): number {
    this.#computing = Math.min(this.#peakComputing.at(nowMs) ?? 1, processes, domain.cpus);
    const predicted = Math.min(domain.ways, needed * this.#computing);
    if (predicted !== this.#predictedWays) this.#correction.distrust();
    this.#predictedWays = predicted;
    this.#wantedWays = Math.max(domain.minWays ?? 1, predicted + this.#correction.offset);
    this.#neededWays = needed * this.#computing + this.#correction.offset;
    return this.#wantedWays;
  }

  /** Records the cache ways that were granted after `wantedWays`, as the basis for judging the next calls. */
  granted(ways: number, { curve, inputSize, maxSlowdown }: Forecast, domain: DomainOffer): void {
    this.isShort = ways < this.#neededWays;
    // While a reduction of the cache ways is pending, calls still run with the old ways, so their times cannot be used
    // to judge the reduction.
    this.#conditions = null;
    if (ways > this.#wantedWays) return;
    const isTimed = curve.mode === 'BENCHMARKED' && curve.isSimulated !== true;
    this.#conditions = {
      ...{ inputSize, ways, maxSlowdown },
      predictedSlowdown: slowdownWith(curve, domain, ways / this.#computing),
      benchmarkMs: isTimed && curve.fullCacheSeconds ? curve.fullCacheSeconds * 1000 : null,
      canGain: ways === this.#wantedWays,
      canGiveBack: ways === this.#wantedWays && ways > (domain.minWays ?? 1),
    };
  }

  /**
   * Records a node's report.
   * @param samples the sampled calls, with the input sizes that predictions use
   */
  observe(cpus: number, samples: readonly CallSample[], nowMs: number): void {
    this.#load.add(
      cpus,
      samples.map(({ cpuMs }) => cpuMs),
      nowMs,
    );
    this.#peakComputing.add(this.#load.computing, nowMs);
    if (cpus > 0 || samples.length > 0) this.calledAtMs = nowMs;
    for (const { inputSize, cpuMs, cache } of samples) {
      const conditions = this.#conditions;
      if (cache.class !== 'guaranteed' || cache.enforcement !== 'enforced') continue;
      if (cache.ways !== conditions?.ways || inputSize !== conditions.inputSize) continue;
      const { offset } = this.#correction;
      this.#correction.add(cpuMs, conditions, nowMs);
      if (this.#correction.offset !== offset) this.#conditions = null;
    }
  }
}
