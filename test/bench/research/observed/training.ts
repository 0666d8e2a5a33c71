/** Trains the model of footprints. Deterministic for given executions, seed and backend. */

import { LINE_BYTES } from '../../../../predictor/cachegrind.ts';
import { DEFAULT_GEOMETRY } from '../../../../predictor/curves/sidecar.ts';
import { fitNetwork, type Matrix } from '../../../../predictor/model/network.ts';
import type { TensorBackend } from '../../../../predictor/model/tensor-backend.ts';
import { THRESHOLDS } from '../../../../predictor/model/thresholds.ts';
import type { ModelWeights } from '../../../../predictor/model/weights-file.ts';
import { footprintFeatures } from '../../../../predictor/observed/features.ts';
import { type FootprintWeights, TRAFFIC_UNIT } from '../../../../predictor/observed/footprint-model.ts';
import { MIN_SAMPLES, SETTLED_SAMPLES } from '../../../../predictor/observed/summary.ts';
import { BUCKETS_PER_DOUBLING } from '../../../../predictor/onepass/counts.ts';
import { normalFrom, pick, randomFrom } from '../../../../predictor/random.ts';
import type { FootprintSample } from '../../../../protocols/schema/observation.ts';
import { bytesOf, SERVERS } from '../dataset/servers.ts';
import { randomNetwork } from '../random-network.ts';
import { type Case, caseOf, type ObservedExecution } from './cases.ts';

const CASES = 20_000;
const HIDDEN = [64, 48];
const NETWORKS = 3;
const FIT = { steps: 4000, batchSize: 256, learningRate: 6e-3, weightDecay: 2e-4 };
const TRAFFIC_THRESHOLDS = [16, 32, 64, 125, 250, 500, 1000, 1500, 2000, 3000, 4000, 6000, 8000];
/** The standard deviation of the log of a machine's speed, which neighbours change too. */
const SPEED_SPREAD = 0.35;
const SHARES = { referenceCache: 0.2, unscaled: 0.3, lateReadings: 0.25, earlyEnd: 0.25 };

/** Varies what differs between nodes: the number of samples, the speed, and which readings were missed. */
function varied(samples: readonly FootprintSample[], random: () => number): FootprintSample[] {
  const slowness = Math.exp(SPEED_SPREAD * normalFrom(random)());
  const missed = random() < SHARES.lateReadings ? pick([1, 2], random) : 0;
  const taken = random() < SHARES.earlyEnd ? pick([2, 3], random) : undefined;
  return Array.from({ length: pick([MIN_SAMPLES, 5, SETTLED_SAMPLES, 12], random) }, () => {
    const { readings, ...rest } = pick(samples, random);
    const kept = readings.slice(Math.min(missed, readings.length - 1)).slice(0, taken);
    return { ...rest, readings: kept.map(({ cpuMs, bytes }) => ({ cpuMs: slowness * cpuMs, bytes })) };
  });
}

function drawCase(executions: readonly ObservedExecution[], random: () => number): Case {
  const drawn = pick(executions, random);
  const execution = { ...drawn, samples: varied(drawn.samples, random) };
  if (random() < SHARES.referenceCache) return caseOf(execution, DEFAULT_GEOMETRY);
  if (random() < SHARES.unscaled) return caseOf(execution, pick(SERVERS.slice(0, 3), random));
  const geometry = pick(SERVERS, random);
  // The program's memory is from a sixteenth of the cache to sixteen times the cache.
  const doublings = Math.log2(bytesOf(geometry) / (execution.lines * LINE_BYTES)) + 8 * (random() - 0.5);
  return caseOf(
    execution,
    geometry,
    Math.max(0, Math.round(doublings * BUCKETS_PER_DOUBLING)) / BUCKETS_PER_DOUBLING,
  );
}

function stacked(parts: readonly ArrayLike<number>[], columns: number): Matrix {
  const values = new Float32Array(parts.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const part of parts) {
    values.set(part, at);
    at += part.length;
  }
  return { rows: values.length / columns, columns, values };
}

export async function trainFootprints(
  executions: readonly ObservedExecution[],
  seed: number,
  { tf }: TensorBackend,
): Promise<FootprintWeights> {
  const random = randomFrom(seed);
  const cases = Array.from({ length: CASES }, () => drawCase(executions, random));
  const features = cases.map(({ footprint, geometry }) => footprintFeatures(footprint, geometry));
  const columns = features[0]?.columns ?? 0;
  const inputs = stacked(
    features.map(({ values }) => values),
    columns,
  );
  const train = async (truths: readonly number[], thresholds: readonly number[]): Promise<ModelWeights> => {
    const exceeds = truths.map((truth) => thresholds.map((each) => Number(truth > each)));
    const data = { inputs, targets: stacked(exceeds, thresholds.length) };
    const ensemble = [];
    while (ensemble.length < NETWORKS) {
      const start = randomNetwork([columns, ...HIDDEN, thresholds.length], random);
      ensemble.push(await fitNetwork(start, () => data, FIT, { tf, random }));
    }
    const deviation = new Float32Array(columns).fill(1);
    return { featureVersion: 1, thresholds, mean: new Float32Array(columns), deviation, ensemble };
  };
  return {
    slowdown: await train(
      cases.flatMap(({ slowdown }) => slowdown),
      THRESHOLDS,
    ),
    traffic: await train(
      cases.flatMap(({ traffic }) => traffic.map((each) => each / TRAFFIC_UNIT)),
      TRAFFIC_THRESHOLDS,
    ),
  };
}
