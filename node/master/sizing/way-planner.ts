/** Decides how many cache ways a run needs: it feeds the task's measurements to the model, and explains the choice. */

import {
  chooseWays,
  DEFAULT_MAX_SLOWDOWN,
  generosity,
  type WayChoice,
} from '../../../predictor/choose-ways.ts';
import { type Drift, describeDrift, type Evidence, evidenceOf } from '../../../predictor/evidence.ts';
import { type PredictedInterference, predictInterference } from '../../../predictor/interference.ts';
import { gainsFromCache } from '../../../predictor/sensitivity.ts';
import { waitingShare } from '../../../predictor/sharing/waiting-share.ts';
import {
  type CacheGeometry,
  type Prediction,
  type Predictor,
  type PredictorInfo,
  seesCache,
} from '../../../predictor/types.ts';
import type { Mode, Run, RunChoice, RunSpec } from '../../../protocols/schema/run.ts';
import type { Profile, Task } from '../../../protocols/schema/task.ts';
import type { DriftView } from '../../../protocols/schema/views.ts';
import type { Clock, Logger } from '../../base/lib/ports.ts';
import { type TtlCache, ttlCache } from '../../base/lib/ttl-cache.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { MIN_GAIN } from '../../llc/allocation/spare.ts';
import { predictedSize, profilesFor } from '../inputs/input-size.ts';
import { ClusterCapacity } from '../scheduler/capacity/cluster-capacity.ts';
import { type DomainOffer, geometryKey, geometryOf } from '../scheduler/capacity/offers.ts';
import { neededBandwidth } from '../scheduler/scores/bandwidth.ts';
import { type CallCurve, callCurveOf, countedWaiting, type Expected, neededWays } from './call-curve.ts';

export interface WayRequest {
  /** Null means the task's usual command. */
  readonly command: string | null;
  readonly inputSize: number;
  /** Set if the input size was guessed. A guessed size selects no curve, so the run gets no prediction. */
  readonly isGuessed?: true;
  /** The allowed slowdown relative to the full cache; null means best effort with the default target. */
  readonly maxSlowdown: number | null;
}

export interface WayPlan {
  readonly mode: Mode;
  readonly ways: number;
  /** The choice of ways from the cache curve; null if there is no curve. */
  readonly choice: WayChoice | null;
  /** A one-sentence explanation for users. */
  readonly why: string;
  readonly maxSlowdown: number;
  readonly generosity: number;
  /** The cache that `ways` refers to. */
  readonly geometry: CacheGeometry;
  /** Whether hardware enforces partitions of that cache. */
  readonly isEnforced: boolean;
  readonly evidence: Evidence;
  readonly prediction: Prediction;
  readonly model: PredictorInfo;
  /** False if the run gains nothing from dedicated cache ways, and so can use the shared pool. */
  readonly sensitive: boolean;
  /** Whether the run is best effort, and so releases its cache ways when cache is scarce. */
  readonly yields: boolean;
}

export interface WayPlannerDependencies {
  /** This node, the master. */
  readonly self: NodeId;
  readonly stateStore: StateStore;
  readonly scheduler: { domains(): readonly DomainOffer[] };
  readonly predictor: Predictor;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * How long a forecast is cached. A busy function needs hundreds of forecasts a second, and each run adds a new timing.
 */
const FORECAST_TTL_MS = 500;
/** Below this number of timings, each new timing can change the forecast, and so invalidates the cached forecast. */
const FEW_TIMES = 16;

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

/**
 * Nodes hand out spare cache ways only once a second. A run shorter than this is therefore allocated extra ways when
 * it is placed.
 */
const LONG_SECONDS = 2;

const NEVER_BENCHMARKED =
  'the task was never benchmarked, and its runs do not show its cache need yet, so it gets an equal share of the ways';

const ONLY_TIMED =
  'the benchmark measured only run time, which shows nothing about cache, so runs are best effort; benchmark with cachegrind or resctrl for a cache curve';

export class WayPlanner {
  readonly #deps: WayPlannerDependencies;
  /**
   * The start time of each task's latest drift (a change in its run times), so that each drift is logged only once.
   */
  readonly #loggedDrifts = new Map<string, number>();
  readonly #forecasts: TtlCache<Forecast>;
  readonly #capacity: ClusterCapacity;

  constructor(dependencies: WayPlannerDependencies) {
    this.#deps = dependencies;
    this.#forecasts = ttlCache(FORECAST_TTL_MS, dependencies.clock);
    const { scheduler } = dependencies;
    this.#capacity = new ClusterCapacity({ ...dependencies, domains: () => scheduler.domains() });
  }

  plan(task: Task, request: WayRequest): WayPlan {
    if (request.isGuessed) return this.#planGuessed(task, request);
    const { stateStore, predictor } = this.#deps;
    const profiles = stateStore.profiles(task.id);
    const { typical: domain, freeWays } = this.#capacity.view();
    // Right after an election no node may have reported its cache yet. The cache of the machine that ran the benchmark
    // is then used instead.
    const geometry = domain ?? profiles[0] ?? { ways: 1, wayBytes: 1 };
    const { evidence, prediction, cacheAware } = this.#forecast(task, request, geometry, profiles);
    const maxSlowdown = request.maxSlowdown ?? DEFAULT_MAX_SLOWDOWN;
    const price = generosity(freeWays);
    const equalShare = this.#equalShare(geometry);
    const options = {
      maxSlowdown,
      ...(!this.#getsSpareWays(prediction, cacheAware) && { price }),
      ...(request.maxSlowdown !== null && { reservedWays: domain?.reservedWays }),
    };
    const choice = cacheAware === null ? null : chooseWays(cacheAware, options);
    const isGuaranteed = request.maxSlowdown !== null && choice !== null;
    // A run with a slowdown target always gets its own partition, because the shared pool cannot guarantee even one
    // cache way.
    const sensitive =
      isGuaranteed ||
      choice?.ways !== 1 ||
      cacheAware === null ||
      gainsFromCache(cacheAware, { maxSlowdown });
    return {
      mode: modeOf(prediction, profiles.length > 0),
      ways: choice?.ways ?? equalShare,
      choice,
      why: choice?.why ?? (prediction.mode === 'INOP' ? NEVER_BENCHMARKED : ONLY_TIMED),
      maxSlowdown,
      generosity: price,
      geometry: geometryOf(geometry),
      isEnforced: domain?.isEnforced === true,
      evidence,
      prediction: cacheAware ?? { ...prediction, slowdown: [], quantiles: [], tail: null },
      model: predictor.info(),
      sensitive,
      yields: sensitive && !isGuaranteed,
    };
  }

  /**
   * Plans a run whose input size was guessed. The run gets an equal share of the cache ways. With a slowdown target,
   * the run gets at least the ways that the largest benchmarked size needs.
   */
  #planGuessed(task: Task, { command, maxSlowdown }: WayRequest): WayPlan {
    const sizes = this.#deps.stateStore.profiles(task.id).map(({ inputSize }) => inputSize);
    const largest = this.plan(task, { command, maxSlowdown, inputSize: Math.max(0, ...sizes) });
    const needed = maxSlowdown === null ? 0 : (largest.choice?.needed ?? 0);
    return {
      ...largest,
      mode: largest.mode === 'INOP' ? 'INOP' : 'ASSISTED',
      ways: Math.max(this.#equalShare(largest.geometry), Math.min(needed, largest.ways)),
      choice: null,
      why: 'the input size was guessed, so its cache need is unknown',
      sensitive: true,
      yields: needed === 0,
    };
  }

  #equalShare({ ways }: CacheGeometry): number {
    return Math.max(1, Math.floor(ways / Math.max(1, this.#capacity.view().typical?.cpus ?? 1)));
  }

  /**
   * Whether the node will lend the run spare cache ways. Allocating those ways up front would keep them from other
   * runs.
   */
  #getsSpareWays({ fullCacheSeconds }: Prediction, seen: Prediction | null): boolean {
    const isLong = (fullCacheSeconds ?? 0) >= LONG_SECONDS;
    return isLong && seen !== null;
  }

  /**
   * Returns the predicted slowdown with 1, 2, … ways of `cache`; null unless the run is known to gain from having more
   * than `ways` ways.
   */
  slowdowns(spec: RunSpec, ways: number, cache: CacheGeometry): readonly number[] | null {
    if (spec.choice === null || !spec.sensitive) return null;
    const slowdown = this.expected(spec, cache)?.predictedCurve.slowdown;
    if (slowdown === undefined || spec.yields === true) return slowdown ?? null;
    const own = slowdown[ways - 1] ?? 1;
    return slowdown.slice(ways).some((more) => more < own - MIN_GAIN) ? slowdown : null;
  }

  /**
   * Predicts a run's behavior on a cache. Returns null if the task has no cache-aware measurement, or if the input
   * size was guessed.
   */
  expected(
    spec: Pick<RunSpec, 'taskId' | 'command' | 'inputSize' | 'sizeGuess'>,
    cache: CacheGeometry,
  ): Expected | null {
    const { stateStore } = this.#deps;
    const task = stateStore.task(spec.taskId);
    if (task === undefined || spec.sizeGuess !== undefined) return null;
    return this.#forecast(task, spec, cache, stateStore.profiles(task.id)).expected;
  }

  /**
   * The cache curve for the direct calls that a block of processes serves. The curve is predicted on every request, so
   * it follows later benchmarks.
   */
  callCurve(block: RunSpec, cache: CacheGeometry): CallCurve | null {
    const { taskId, command } = block;
    const sampled = block.sizeGuess === undefined ? block.inputSize : null;
    const inputSize = predictedSize(this.#deps.stateStore.profiles(taskId), sampled);
    const known = inputSize === null ? null : this.expected({ taskId, command, inputSize }, cache);
    return known && callCurveOf(known);
  }

  /**
   * The cache ways that one process needs for the function's slowdown target. A call of unknown size needs those of the
   * largest benchmarked size. Null if the function has no limit, or if no partition is predicted to meet it.
   */
  guaranteedWays(
    { id: taskId, settings }: Task,
    { command, ...call }: Pick<RunSpec, 'command' | 'inputSize' | 'sizeGuess'>,
    cache: CacheGeometry,
  ): number | null {
    if (settings?.maxSlowdown === undefined) return null;
    const inputSize = sizeOrLargest(this.#deps.stateStore.profiles(taskId), call);
    const curve = this.expected({ taskId, command, inputSize }, cache)?.predictedCurve ?? null;
    return neededWays(curve, cache, settings.maxSlowdown);
  }

  /** The sensitivity and pressure of a run or call. An unknown size counts as the largest benchmarked size. */
  interference(
    { taskId, command, ...call }: Pick<RunSpec, 'taskId' | 'command' | 'inputSize' | 'sizeGuess'>,
    cache: CacheGeometry,
  ): PredictedInterference {
    const all = this.#deps.stateStore.profiles(taskId);
    if (all.length === 0) return { sensitivity: null, pressure: null };
    const { profiles, inputSize } = profilesFor(all, sizeOrLargest(all, call));
    return predictInterference({
      profiles,
      inputSize,
      slowdown: this.expected({ taskId, command, inputSize }, cache)?.predictedCurve.slowdown ?? null,
      bytesPerSecond: neededBandwidth(profiles, { command, inputSize }, cache.wayBytes),
    });
  }

  /** Like `guaranteedWays`, for the cluster's usual cache and a call of unknown size. Undefined without a node. */
  typicalNeed(task: Task): number | null | undefined {
    const { typical } = this.#capacity.view();
    const call = { command: task.command ?? '', inputSize: 0, sizeGuess: { field: null } };
    return typical && this.guaranteedWays(task, call, typical);
  }

  /**
   * Like `expected`, for the cache on which a run executed. A result records only the last-level cache, so the L2
   * comes from the run's domain.
   */
  expectedWhereRun({ spec, assignment }: Run, llc: CacheGeometry): Expected | null {
    if (spec.choice === null && this.#deps.stateStore.profiles(spec.taskId).length === 0)
      return this.expected(spec, llc);
    const offer = this.#deps.scheduler
      .domains()
      .find(({ node, domain }) => node === assignment?.node && domain === assignment.domain);
    return this.expected(spec, { ...offer, ...llc });
  }

  /** Returns the cached forecast, or computes it. A new benchmark or a new model invalidates the cached forecast. */
  #forecast(
    task: Task,
    { command, inputSize: requestedSize }: Pick<WayRequest, 'command' | 'inputSize'>,
    cache: CacheGeometry,
    allProfiles: readonly Profile[],
  ): Forecast {
    const { profiles, inputSize } = profilesFor(allProfiles, requestedSize);
    const { stateStore, predictor, clock } = this.#deps;
    const measured = profiles.map(({ measuredAtMs }) => measuredAtMs);
    const times = stateStore
      .runTimes(task.id, { withCalls: true })
      .reduce((sum, series) => sum + series.times.length, 0);
    const known = [measured, Math.min(times, FEW_TIMES), predictor.info()];
    const request = [task.id, command, inputSize, geometryKey(cache), known];
    return this.#forecasts.memo(JSON.stringify(request), {
      context: () => {
        const evidence = evidenceOf(profiles, runTimesOf(stateStore, task, command), clock.nowMs());
        this.#logDrift(task, evidence);
        const predict = (curves: Evidence['curves']) =>
          predictor.predict(curves, inputSize, geometryOf(cache));
        const prediction = predict(evidence.curves);
        const cacheAwareCurves = evidence.curves.filter(seesCache);
        if (cacheAwareCurves.length === 0) return { evidence, prediction, cacheAware: null, expected: null };
        const cacheAware =
          cacheAwareCurves.length === evidence.curves.length ? prediction : predict(cacheAwareCurves);
        if (cacheAware.mode === 'INOP') return { evidence, prediction, cacheAware: null, expected: null };
        const waiting = Math.max(
          waitingShare(cacheAwareCurves, inputSize, cache),
          countedWaiting(profiles, { command: command ?? task.command ?? '', inputSize }, cache),
        );
        return { evidence, prediction, cacheAware, expected: { predictedCurve: cacheAware, waiting } };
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

const sizeOrLargest = (
  profiles: readonly Profile[],
  { inputSize, sizeGuess }: Pick<RunSpec, 'inputSize' | 'sizeGuess'>,
): number =>
  predictedSize(profiles, sizeGuess === undefined ? inputSize : null) ??
  Math.max(0, ...profiles.map((each) => each.inputSize));

/** Returns the choice of cache ways in the form that is stored with the run. */
export function recordedChoice({ choice, maxSlowdown, model }: WayPlan): RunChoice | null {
  if (choice === null) return null;
  const { needed, ways, expected, atMost } = choice;
  return {
    needed,
    ways,
    expectedSlowdown: expected,
    atMost,
    maxSlowdown,
    model: model.name,
    modelVersion: model.version,
  };
}

/** Only a benchmark makes a task `BENCHMARKED`. */
function modeOf(prediction: Prediction, wasBenchmarked: boolean): Mode {
  return prediction.mode === 'BENCHMARKED' && !wasBenchmarked ? 'ASSISTED' : prediction.mode;
}

/** Returns the task's run times for this command only, because a different command is a different program. */
function runTimesOf(
  stateStore: StateStore,
  task: Task,
  command: string | null,
): ReturnType<StateStore['runTimes']> {
  const all = stateStore.runTimes(task.id, { withCalls: true });
  const wanted = command ?? task.command ?? all.at(-1)?.command;
  return all.filter((each) => each.command === wanted);
}

export function viewDrift(drift: Drift | null): DriftView | null {
  if (drift === null) return null;
  const { sinceMs, inputSize, ways, beforeSeconds, afterSeconds } = drift;
  return { sinceMs, inputSize, ways, beforeSeconds, afterSeconds, message: describeDrift(drift) };
}

/** Returns the measurements of the task's usual command, as input for the predictor. */
export function taskEvidence(stateStore: StateStore, task: Task, nowMs: number): Evidence {
  return evidenceOf(stateStore.profiles(task.id), runTimesOf(stateStore, task, null), nowMs);
}
