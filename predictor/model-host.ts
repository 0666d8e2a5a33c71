/** The port through which the daemon loads, trains and queries model versions. */
import type { Outcome } from '../protocols/schema/outcome.ts';
import type {
  FootprintPredictor,
  Predictor,
  PredictorInfo,
  TrainingRequest,
  TrainingResult,
} from './types.ts';

export interface ModelHost extends Predictor, FootprintPredictor {
  /** Switches to these weights. If they are damaged or incompatible, returns an error and keeps the current ones. */
  load(version: number, weights: Uint8Array): Outcome<PredictorInfo, string>;
  /** Switches back to the bundled weights (version 0). */
  loadShipped(): PredictorInfo;
  /**
   * Trains new weights, starting from the current weights, and does not switch to them. The promise settles soon after
   * `signal` aborts.
   */
  train(request: TrainingRequest, signal: AbortSignal): Promise<Outcome<TrainingResult, string>>;
  /**
   * Warms up the prediction code in small steps, so that the first real prediction is not much slower than later ones.
   */
  warmUp(): Promise<void>;
  /** Aborts any training in progress. */
  stop(): Promise<void>;
}
