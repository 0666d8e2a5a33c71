/** Builds the policies' information about functions: the true curves, or predictions from other input sizes. */
import type { CurveSet, FunctionCurve } from '../../../../predictor/curves/types.ts';
import { hash } from '../../../../predictor/random.ts';
import { waitingShare } from '../../../../predictor/sharing/waiting-share.ts';
import type { MeasuredCurve } from '../../../../predictor/types.ts';
import { nearestNeighbour } from '../eval/baselines/nearest-neighbour.ts';
import { learnedPredictor } from '../eval/learned.ts';
import type { FitOptions } from '../eval/method.ts';
import { benchmark } from '../eval/sampling.ts';
import { casesOf } from '../eval/scenarios.ts';
import type { Split } from '../eval/splits.ts';
import type { Tenant } from './policy.ts';
import { fromSlowdown, type Workload, waitingAlone } from './workload.ts';

type FunctionKnowledge = Omit<Tenant, 'maxSlowdown'>;

/** Other systems' predictors, whose requests are granted unchanged. */
export const ASKING = [nearestNeighbour];

export function truthfully(workload: Workload): FunctionKnowledge {
  const waiting = waitingAlone(workload).at(-1) ?? 0;
  const predictedCurve = { slowdown: workload.alone, quantiles: [] };
  return { workload, predictedCurve, waiting, asked: new Map() };
}

/**
 * Predicts all test curves of a split. Each prediction uses a benchmark at a random other input size. As on real
 * nodes, it also uses a benchmark at about half of that size, if the data set has such a size. A function with a
 * single size is benchmarked at that size.
 */
export async function predicted(
  { train, asked }: Split,
  test: CurveSet,
  options: FitOptions,
  learn: typeof learnedPredictor = learnedPredictor,
): Promise<Map<FunctionCurve, FunctionKnowledge>> {
  const { geometry } = test;
  const model = await learn(train, options);
  const asking = await Promise.all(
    ASKING.map(async (method) => ({ name: method.name, fitted: await method.fit(train, options) })),
  );
  const known = evidenceFor(test, options.seed);
  const knowledge = new Map<FunctionCurve, FunctionKnowledge>();
  for (const curve of asked) {
    const { inputSize } = curve;
    const measured: MeasuredCurve[] = [];
    for (const each of known(curve)) {
      const sampling = { exhaustive: true, looksBeyond: true, next: () => null };
      measured.push(await benchmark(each, geometry, sampling, 'one pass'));
    }
    const predictedCurve = model.predict(measured, inputSize, geometry);
    const waiting = waitingShare(measured, inputSize, geometry);
    const ways = new Map<string, number>();
    for (const { name, fitted } of asking)
      ways.set(name, (await fitted.predict({ known: measured, inputSize, geometry })).ways);
    knowledge.set(curve, {
      predictedCurve,
      waiting,
      workload: fromSlowdown(predictedCurve.slowdown, waiting),
      asked: ways,
    });
  }
  return knowledge;
}

function evidenceFor(test: CurveSet, seed: number): (curve: FunctionCurve) => readonly FunctionCurve[] {
  const [halves, others] = (['assisted-1-half', 'assisted-1'] as const).map((mode) =>
    Map.groupBy(casesOf(mode, test, seed), ({ asked }) => asked),
  );
  return (curve) => {
    const cases = halves?.get(curve) ?? others?.get(curve) ?? [];
    return cases[hash(seed, `${curve.name},${curve.inputSize}`) % cases.length]?.known ?? [curve];
  };
}
