/** A model host that uses the curve fit for measurements. There is nothing to load or train. */

import type { ModelHost } from '../../predictor/model-host.ts';
import { FootprintModel } from '../../predictor/observed/footprint-model.ts';
import type { PredictorInfo, TrainingResult } from '../../predictor/types.ts';
import type { Outcome } from '../../protocols/schema/outcome.ts';
import { CurveFitPredictor } from '../bench/research/eval/baselines/curve-fit.ts';

const footprints = await FootprintModel.open();
const NO_WEIGHTS = { ok: false, error: 'the curve fit has no weights' } as const;

export class CurveFitHost extends CurveFitPredictor implements ModelHost {
  readonly predictObserved: ModelHost['predictObserved'] = (...request) => footprints.predict(...request);

  load(): Outcome<PredictorInfo, string> {
    return NO_WEIGHTS;
  }

  async warmUp(): Promise<void> {}

  loadShipped(): PredictorInfo {
    return this.info();
  }

  async train(): Promise<Outcome<TrainingResult, string>> {
    return NO_WEIGHTS;
  }

  async stop(): Promise<void> {}
}
