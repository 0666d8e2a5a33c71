/** Turns a task's observations into predictions, which are cached for as long as the observation stays the same. */
import type { PredictedInterference } from '../../../predictor/interference.ts';
import { scaledFootprint } from '../../../predictor/observed/features.ts';
import { observedPressure, observedSensitivity } from '../../../predictor/observed/traits.ts';
import type { CacheGeometry, FootprintPredictor, ObservedPrediction } from '../../../predictor/types.ts';
import type { Observation } from '../../../protocols/schema/observation.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { programKey } from '../../worker/observation/subject.ts';
import { geometryKey, geometryOf } from '../scheduler/capacity/offers.ts';
import { type Expected, type PredictedWork, waitingAt } from './call-curve.ts';
import { type ObservedSize, observedAt } from './observed-size.ts';

export interface Observed extends Omit<Expected, 'observation'>, ObservedSize {
  readonly prediction: ObservedPrediction;
  readonly interference: PredictedInterference;
}

interface ObservedDependencies {
  readonly stateStore: Pick<StateStore, 'observations'>;
  readonly predictor: FootprintPredictor;
}

export class ObservedForecasts {
  readonly #deps: ObservedDependencies;
  readonly #cached = new WeakMap<Observation, Map<string, Observed>>();

  constructor(dependencies: ObservedDependencies) {
    this.#deps = dependencies;
  }

  /** Returns null unless the work's program was observed in full, at a size that is near enough. */
  of(task: Task, work: PredictedWork, cache: CacheGeometry): Observed | null {
    const all = this.#deps.stateStore.observations.of(task.id);
    // Right after an election, no cache may be known yet, and a placeholder of one byte stands for it.
    if (all.length === 0 || cache.ways * cache.wayBytes <= 1) return null;
    const command = work.command ?? task.command;
    const program = command == null ? all.at(-1)?.program : programKey(command, work.processType);
    const own = all.filter((each) => each.program === program);
    const found = observedAt(own, work.sizeGuess === undefined ? work.inputSize : null);
    if (found === null || found.observation.footprint.isPartial) return null;
    const cached = this.#cached.get(found.observation) ?? new Map<string, Observed>();
    const key = `${found.factor} ${geometryKey(cache)}`;
    const observed = cached.get(key) ?? this.#predict(found, geometryOf(cache));
    this.#cached.set(found.observation, cached.set(key, observed));
    return observed;
  }

  #predict({ observation, factor }: ObservedSize, cache: CacheGeometry): Observed {
    const { footprint } = observation;
    const prediction = this.#deps.predictor.predictObserved(
      factor === 1 ? footprint : scaledFootprint(footprint, factor),
      cache,
    );
    const basis = 'observation';
    return {
      observation,
      factor,
      prediction,
      predictedCurve: prediction.curve,
      traffic: prediction.traffic.median,
      callTraffic: prediction.traffic.high[0] ?? 0,
      // Confining a function with a flat curve costs it little, but one that streams unconfined evicts all others.
      waiting: waitingAt(prediction.traffic.high.at(-1) ?? 0),
      interference: {
        sensitivity: { value: observedSensitivity(prediction), basis },
        pressure: footprint.hasUnseen ? null : { value: observedPressure(prediction), basis },
      },
    };
  }
}
