/** Predicts a task's cache behaviour from its measurements and its observations, and decides which of them applies. */

import { describeDrift, type Evidence, evidenceOf } from '../../../predictor/evidence.ts';
import { type PredictedInterference, predictInterference } from '../../../predictor/interference.ts';
import { takesLonger, touchesMore } from '../../../predictor/observed/light-event.ts';
import { refutesCurve, refutesPressure } from '../../../predictor/observed/traits.ts';
import { waitingShare } from '../../../predictor/sharing/waiting-share.ts';
import {
  type CacheGeometry,
  type FootprintPredictor,
  type MeasuredCurve,
  type Prediction,
  type Predictor,
  seesCache,
} from '../../../predictor/types.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import type { Clock, Logger } from '../../base/lib/ports.ts';
import { type TtlCache, ttlCache } from '../../base/lib/ttl-cache.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { predictedSize, profilesFor } from '../inputs/input-size.ts';
import { geometryKey, geometryOf } from '../scheduler/capacity/offers.ts';
import { neededBandwidth } from '../scheduler/scores/bandwidth.ts';
import { countedWaiting, type Expected, type PredictedWork } from './call-curve.ts';
import { type Observed, ObservedForecasts } from './observed-forecasts.ts';
import { widenedAt, withTimes } from './timed-forecasts.ts';

export interface ForecastDependencies {
  readonly stateStore: StateStore;
  readonly predictor: Predictor & FootprintPredictor;
  readonly clock: Clock;
  readonly logger: Logger;
}

const UNKNOWN: PredictedInterference = { sensitivity: null, pressure: null };

/**
 * How long a forecast is cached. A busy function needs hundreds of forecasts a second, and each run adds a new timing.
 */
const FORECAST_TTL_MS = 500;
/** Below this number of timings, each new timing can change the forecast, and so invalidates the cached forecast. */
const FEW_TIMES = 16;

/** A benchmark of one among several widths gives only a duration. The predictor decides what the times of runs show. */
const informsOfCache = (curve: MeasuredCurve, cache: CacheGeometry): boolean =>
  seesCache(curve) && (curve.origin === 'run' || curve.points.length > 1 || cache.ways === 1);

/** A task's measurements, and the model's prediction for one input size. */
interface Forecast {
  readonly evidence: Evidence;
  readonly prediction: Prediction;
  /**
   * The prediction from cache-aware profilers alone, since only those profilers can show that a task is insensitive to
   * cache. Null if there is no such measurement.
   */
  readonly cacheAware: Prediction | null;
  /** Derived from `cacheAware`. All callers get the same object, so that they can cache results by its identity. */
  readonly expected: Expected | null;
}

export class Forecasts {
  readonly #deps: ForecastDependencies;
  /**
   * The start time of each task's latest drift (a change in its run times), so that each drift is logged only once.
   */
  readonly #loggedDrifts = new Map<string, number>();
  readonly #forecasts: TtlCache<Forecast>;
  readonly #observed: ObservedForecasts;

  constructor(dependencies: ForecastDependencies) {
    this.#deps = dependencies;
    this.#forecasts = ttlCache(FORECAST_TTL_MS, dependencies.clock);
    this.#observed = new ObservedForecasts(dependencies);
  }

  /** Returns null if nothing is known. A measured curve applies only to a known input size. */
  expected(work: PredictedWork, cache: CacheGeometry): Expected | null {
    const task = this.#deps.stateStore.task(work.taskId);
    if (task === undefined) return null;
    const mayBeMeasured = work.sizeGuess === undefined && work.processType === undefined;
    return this.#choose(mayBeMeasured ? this.measured(task, work, cache) : null, task, work, cache);
  }

  /** Like `expected`, but an unknown size counts as the largest benchmarked size. */
  largest(task: Task, work: PredictedWork, cache: CacheGeometry): Expected | null {
    return this.#choose(this.measured(task, this.#sized(work), cache), task, work, cache);
  }

  /** Only a benchmark outranks an observation. Run times can raise it. */
  #choose(measured: Forecast | null, task: Task, work: PredictedWork, cache: CacheGeometry): Expected | null {
    const observed = this.#observed.of(task, work, cache);
    if (observed === null) return measured?.expected ?? null;
    const hasBenchmark = measured?.evidence.curves.some((each) => seesCache(each) && each.origin !== 'run');
    if (hasBenchmark && measured?.expected && !this.#outdates(observed, task, work, cache))
      return measured.expected;
    if (work.processType !== undefined) return observed;
    return withTimes(observed, (measured ?? this.measured(task, work, cache)).evidence.curves, cache);
  }

  /** An unknown size counts as the largest benchmarked size. */
  interference(work: PredictedWork, cache: CacheGeometry): PredictedInterference {
    const task = this.#deps.stateStore.task(work.taskId);
    if (task === undefined) return UNKNOWN;
    const measured = work.processType === undefined ? this.#measuredInterference(task, work, cache) : UNKNOWN;
    const observed = this.#observed.of(task, work, cache);
    if (observed === null) return measured;
    if (this.#outdates(observed, task, work, cache)) return observed.interference;
    return {
      sensitivity: measured.sensitivity ?? observed.interference.sensitivity,
      pressure: measured.pressure ?? observed.interference.pressure,
    };
  }

  /**
   * Whether live work is heavier than the measurements say. Lighter work outdates nothing, because a benchmark may
   * stand for a peak that is rarely sampled.
   */
  #outdates(observed: Observed, task: Task, work: PredictedWork, cache: CacheGeometry): boolean {
    const { inputSize, footprint, grewAtMs = 0 } = observed.observation;
    const profiles = this.#deps.stateStore.profiles(task.id);
    if (profiles.length > 0 && profiles.every(({ measuredAtMs }) => measuredAtMs < grewAtMs)) return true;
    // Nothing says that the event of a benchmark without a size is like the live ones.
    const event = profilesFor(profiles, inputSize).profiles.find(({ unsized }) => unsized);
    if (event && touchesMore(footprint, event)) return true;
    if (observed.factor > 1) return false;
    // The observation may be of a larger size than the work, so the two are compared at its size.
    const same = { taskId: task.id, command: work.command, inputSize };
    const { cacheAware, evidence } = this.measured(task, this.#sized(same), cache);
    if (event && takesLonger(evidence.curves, event)) return true;
    if (cacheAware !== null && refutesCurve(observed.prediction, cacheAware)) return true;
    const { pressure } = this.#measuredInterference(task, same, cache);
    return pressure !== null && refutesPressure(observed.prediction, pressure.value);
  }

  #sized({ taskId, command, inputSize, sizeGuess }: PredictedWork): PredictedWork {
    const profiles = this.#deps.stateStore.profiles(taskId);
    const known = predictedSize(profiles, sizeGuess === undefined ? inputSize : null);
    return { taskId, command, inputSize: known ?? Math.max(0, ...profiles.map((each) => each.inputSize)) };
  }

  #measuredInterference(task: Task, work: PredictedWork, cache: CacheGeometry): PredictedInterference {
    const all = this.#deps.stateStore.profiles(task.id);
    if (all.length === 0) return UNKNOWN;
    const { profiles, inputSize } = profilesFor(all, this.#sized(work).inputSize);
    const command = work.command ?? task.command ?? all.at(-1)?.command ?? '';
    return predictInterference({
      profiles,
      inputSize,
      slowdown: this.measured(task, { command, inputSize }, cache).cacheAware?.slowdown ?? null,
      bytesPerSecond: neededBandwidth(profiles, { command, inputSize }, cache.wayBytes),
    });
  }

  /** The cached forecast from benchmarks and times. A new benchmark, model or batch of calls counts at once. */
  measured(
    task: Task,
    { command, inputSize: requestedSize }: Pick<PredictedWork, 'command' | 'inputSize'>,
    cache: CacheGeometry,
  ): Forecast {
    const { profiles, inputSize } = profilesFor(this.#deps.stateStore.profiles(task.id), requestedSize);
    const { stateStore, predictor, clock } = this.#deps;
    const measured = profiles.map(({ measuredAtMs }) => measuredAtMs);
    const times = stateStore
      .runTimes(task.id, { withCalls: true })
      .reduce((sum, series) => sum + series.times.length, 0);
    const known = [
      measured,
      Math.min(times, FEW_TIMES),
      stateStore.callsTimedAtMs(task.id),
      predictor.info(),
    ];
    const request = [task.id, command, inputSize, geometryKey(cache), known];
    return this.#forecasts.memo(JSON.stringify(request), {
      context: () => {
        const evidence = evidenceOf(profiles, runTimesOf(stateStore, task, command), clock.nowMs());
        this.#logDrift(task, evidence);
        const predict = (curves: Evidence['curves']) =>
          predictor.predict(curves, inputSize, geometryOf(cache));
        const prediction = predict(evidence.curves);
        const cacheAwareCurves = evidence.curves.filter((curve) => informsOfCache(curve, cache));
        if (cacheAwareCurves.length === 0) return { evidence, prediction, cacheAware: null, expected: null };
        const cacheAware =
          cacheAwareCurves.length === evidence.curves.length ? prediction : predict(cacheAwareCurves);
        if (cacheAware.mode === 'INOP') return { evidence, prediction, cacheAware: null, expected: null };
        const waiting = Math.max(
          waitingShare(cacheAwareCurves, inputSize, cache),
          countedWaiting(profiles, { command: command ?? task.command ?? '', inputSize }, cache),
        );
        const predictedCurve = widenedAt(cacheAware, evidence.curves, inputSize, cache);
        return { evidence, prediction, cacheAware, expected: { predictedCurve, waiting } };
      },
    });
  }

  #logDrift(task: Task, { drift }: Evidence): void {
    if (drift === null || this.#loggedDrifts.get(task.id) === drift.sinceMs) return;
    this.#loggedDrifts.set(task.id, drift.sinceMs);
    this.#deps.logger.warn(
      { taskId: task.id, function: task.name, drift: describeDrift(drift) },
      'task drifted',
    );
  }
}

/** Returns the task's run times for this command only, because a different command is a different program. */
export function runTimesOf(
  stateStore: StateStore,
  task: Task,
  command: string | null,
): ReturnType<StateStore['runTimes']> {
  const all = stateStore.runTimes(task.id, { withCalls: true });
  const wanted = command ?? task.command ?? all.at(-1)?.command;
  return all.filter((each) => each.command === wanted);
}
