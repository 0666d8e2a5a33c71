/** The neural model as an evaluation method, trained only on the curves of its training split. */
import { chooseWays, DEFAULT_RISK } from '../../../../predictor/choose-ways.ts';
import type { CurveSet } from '../../../../predictor/curves/types.ts';
import { guidedWays } from '../../../../predictor/guided-ways.ts';
import { predictOnMachine } from '../../../../predictor/model/calibration.ts';
import { ModelPredictor } from '../../../../predictor/model/model-predictor.ts';
import { readWeights, toFamilies, WEIGHTS_FILE } from '../../../../predictor/model/shipped.ts';
import { openBackend } from '../../../../predictor/model/tensor-backend.ts';
import type { ModelWeights } from '../../../../predictor/model/weights-file.ts';
import { PRIOR_FILE, trainModel } from '../pretraining.ts';
import type { FitOptions, Fitted, Method } from './method.ts';
import { functionsOf } from './splits.ts';

export const LEARNED: Method = {
  name: 'fsched',
  training: 'heavy',
  fit: async (train, options) => fitted(await learnedPredictor(train, options), DEFAULT_RISK, options),
};

/** Returns the trained model itself, for callers that need more than a way count. */
export const learnedPredictor = async (train: CurveSet, options: FitOptions): Promise<ModelPredictor> =>
  new ModelPredictor(await weightsOf(train, options));

/** Returns one method for each value of `ChoiceOptions.risk` in `risks`, named after that value. */
export function learnedAt(risks: readonly number[], train = weightsOf): readonly Method[] {
  // All of these methods get the same training curves in the same order, so they share one training.
  const trained = new Map<string, Promise<ModelWeights>>();
  return risks.map((risk) => ({
    ...LEARNED,
    name: String(risk),
    fit: async (curves, options) => {
      const key = [...functionsOf(curves)].join();
      const weights = trained.get(key) ?? train(curves, options);
      trained.set(key, weights);
      return fitted(new ModelPredictor(await weights), risk, options);
    },
  }));
}

async function weightsOf(train: CurveSet, { shipped, seed, signal }: FitOptions): Promise<ModelWeights> {
  if (shipped) return readWeights(WEIGHTS_FILE);
  const [prior, backend] = await Promise.all([readWeights(PRIOR_FILE), openBackend()]);
  return trainModel(prior, { families: toFamilies(train), seed }, { backend, signal });
}

function fitted(predictor: ModelPredictor, risk: number, { onMachines }: FitOptions): Fitted {
  return {
    // If a benchmark has few executions, the model picks the way count whose measurement most improves the final
    // choice of ways.
    sampling: {
      exhaustive: true,
      looksBeyond: true,
      next: (curve, geometry, budget) => {
        const measured = new Set(curve.points.map(({ ways }) => ways));
        if (measured.size === 0) return geometry.ways;
        const prediction = predictor.predict([curve], curve.inputSize, geometry);
        return guidedWays(prediction, measured, { executionsLeft: budget - measured.size });
      },
    },
    predict: async ({ known, inputSize, geometry }) => {
      const prediction = onMachines
        ? predictOnMachine(predictor, known, inputSize, geometry)
        : predictor.predict(known, inputSize, geometry);
      const { slowdown, quantiles } = prediction;
      return { slowdown, quantiles, ways: chooseWays(prediction, { risk }).ways };
    },
    stop: () => {},
  };
}
