/**
 * The daemon's model. A prediction is computed synchronously in under a millisecond, which is less than a round trip
 * to another thread (docs/decisions/0007). Training runs in its own thread.
 */

import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { SHIPPED_VERSION } from '../../protocols/schema/model.ts';
import type { Footprint } from '../../protocols/schema/observation.ts';
import { fail, messageOf, type Outcome, succeed } from '../../protocols/schema/outcome.ts';
import type { ModelHost } from '../model-host.ts';
import { FootprintModel } from '../observed/footprint-model.ts';
import type {
  CacheGeometry,
  MeasuredCurve,
  ObservedPrediction,
  Prediction,
  PredictorInfo,
  TrainingRequest,
  TrainingResult,
} from '../types.ts';
import { predictOnMachine } from './calibration.ts';
import { ModelPredictor } from './model-predictor.ts';
import { syntheticFamilies } from './prior.ts';
import { shippedWeights } from './shipped.ts';
import { trainInThread } from './training-thread.ts';
import { decodeWeights } from './weights-file.ts';

const DESCRIPTION =
  'a neural network over measured points, in bytes of cache, with a 90 % prediction interval';

/**
 * Until V8 has compiled the code, a prediction takes up to 20 ms. Warm-up pauses between predictions to let V8
 * compile.
 */
const WARM_UP = { predictions: 16, pauseMs: 10 } as const;

/** A decoded model version. */
interface Loaded {
  readonly version: number;
  readonly weights: Uint8Array;
  readonly sha256: string;
  readonly predictor: ModelPredictor;
}

export class NeuralModel implements ModelHost {
  readonly #shipped: Loaded;
  readonly #footprints: FootprintModel;
  readonly #stopping = new AbortController();
  #loaded: Loaded;
  #isWarm = false;
  #training: Promise<unknown> | null = null;

  /** @throws if the bundled weights are missing or damaged */
  static async open(): Promise<NeuralModel> {
    const loaded = decode(SHIPPED_VERSION, await shippedWeights());
    if (!loaded.ok) throw new Error(`the shipped weights are damaged: ${loaded.error}`);
    return new NeuralModel(loaded.value, await FootprintModel.open());
  }

  private constructor(shipped: Loaded, footprints: FootprintModel) {
    this.#footprints = footprints;
    this.#shipped = shipped;
    this.#loaded = shipped;
  }

  info(): PredictorInfo {
    const { version, sha256 } = this.#loaded;
    return { name: 'neural', version, sha256, description: DESCRIPTION };
  }

  predict(known: readonly MeasuredCurve[], inputSize: number, geometry: CacheGeometry): Prediction {
    return predictOnMachine(this.#loaded.predictor, known, inputSize, geometry);
  }

  predictObserved(footprint: Footprint, geometry: CacheGeometry): ObservedPrediction {
    return this.#footprints.predict(footprint, geometry);
  }

  async warmUp(): Promise<void> {
    if (this.#isWarm) return;
    this.#isWarm = true;
    for (let seed = 0; seed < WARM_UP.predictions && !this.#stopping.signal.aborted; seed++) {
      await sleep(WARM_UP.pauseMs);
      for (const { curves, geometry } of syntheticFamilies(1, seed))
        this.predict(curves.slice(0, 1 + (seed % 2)), curves[seed % 3]?.inputSize ?? 1, geometry);
    }
  }

  load(version: number, weights: Uint8Array): Outcome<PredictorInfo, string> {
    const loaded = decode(version, weights);
    if (!loaded.ok) return loaded;
    this.#loaded = loaded.value;
    return succeed(this.info());
  }

  loadShipped(): PredictorInfo {
    this.#loaded = this.#shipped;
    return this.info();
  }

  async train(request: TrainingRequest, signal: AbortSignal): Promise<Outcome<TrainingResult, string>> {
    if (this.#training !== null) return fail('another training is in progress');
    const { weights } = this.#loaded;
    const training = trainInThread({ weights, request }, AbortSignal.any([signal, this.#stopping.signal]));
    this.#training = training;
    try {
      return await training;
    } finally {
      this.#training = null;
    }
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#training;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
}

function decode(version: number, weights: Uint8Array): Outcome<Loaded, string> {
  const decoded = decodeWeights(weights);
  if (!decoded.ok) return decoded;
  try {
    const predictor = new ModelPredictor(decoded.value);
    return succeed({
      version,
      weights,
      sha256: createHash('sha256').update(weights).digest('hex'),
      predictor,
    });
  } catch (error) {
    return fail(messageOf(error));
  }
}
