/** Sizes one function's guarantee on one LLC domain, from its prediction and its measured calls. Pure. */
import type { Prediction } from '../../../predictor/types.ts';
import type { CallSample } from '../../../protocols/schema/instance.ts';
import type { DomainOffer } from '../../scheduler/capacity/offers.ts';
import { type Conditions, WayCorrection } from './guarantee-correction.ts';
import { ComputeLoad } from './guarantee-load.ts';
import { RecentPeak, slowdownWith } from './guarantee-sizing.ts';

/** A guarantee stays sized for a peak of load or input size for one to two times this. */
export const PEAK_MS = 60_000;

export interface Forecast {
  readonly curve: Prediction;
  readonly inputSize: number;
  readonly maxSlowdown: number;
  /** The ways that one process needs. */
  readonly needed: number;
}

export class GuaranteePlan {
  /** The times of the last review, the last change of ways and the last call, by the monotonic clock. */
  reviewedAtMs: number;
  changedAtMs: number;
  calledAtMs: number;
  /** No record is created before this. */
  notBeforeMs = 0;
  /** The ways that it waits for while it has no record. */
  unmetWays = 0;
  /** Why it has no record, as last logged. */
  obstacle: string | null = null;
  /** Whether it has fewer ways than its concurrent calls need. */
  isShort = false;
  readonly #load = new ComputeLoad();
  readonly #peakComputing = new RecentPeak(PEAK_MS);
  readonly #correction = new WayCorrection();
  #predictedWays = 0;
  #wantedWays = 0;
  /** As `#wantedWays`, but not limited by the size of the cache. */
  #neededWays = 0;
  #computing = 1;
  /** Null while no call could be judged. */
  #conditions: Conditions | null = null;

  constructor(nowMs: number) {
    this.reviewedAtMs = nowMs;
    this.changedAtMs = nowMs;
    this.calledAtMs = nowMs;
  }

  /** Whether a call usually has the function's ways to itself. */
  get isSerial(): boolean {
    return this.#load.computing === 1;
  }

  /** @param processes the most that its blocks allow on the domain */
  wantedWays({ needed }: Forecast, domain: DomainOffer, processes: number, nowMs: number): number {
    this.#computing = Math.min(this.#peakComputing.at(nowMs) ?? 1, processes, domain.cpus);
    const predicted = Math.min(domain.ways, needed * this.#computing);
    if (predicted !== this.#predictedWays) this.#correction.distrust();
    this.#predictedWays = predicted;
    this.#wantedWays = Math.max(domain.minWays ?? 1, predicted + this.#correction.offset);
    this.#neededWays = needed * this.#computing + this.#correction.offset;
    return this.#wantedWays;
  }

  /** Records the ways that were granted after `wantedWays`, as the basis for judging the next calls. */
  granted(ways: number, { curve, inputSize, maxSlowdown }: Forecast, domain: DomainOffer): void {
    this.isShort = ways < this.#neededWays;
    // Calls that still have the ways being given back say nothing about that step.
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

  /** @param samples with the input sizes that predictions use */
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
