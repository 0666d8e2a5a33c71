/**
 * Predicts a task's slowdown curve from its benchmarks and run times, with the neural network.
 *
 * 1. The evidence consists of profiles and the times of runs with enforced ways. After a function's behaviour changes,
 *    older evidence loses weight. `reference-curves.ts` takes the two curves with the nearest input sizes.
 * 2. `features.ts` converts them to bytes of cache and ratios of times, so that one machine's profile serves another.
 *    The page faults of ordinary runs show how the working set grows.
 * 3. The network estimates the probability of each slowdown.
 * 4. `postprocess.ts` adjusts the result to agree with the measurements. This gives an expected curve, and a band from
 *    the 5th to the 95th percentile.
 *
 * `../choose-ways.ts` then takes the number of ways with the lowest expected cost. Unlike a fixed quantile, that rule
 * adds a safety margin only where it is cheap. For a task without a profile, `../observed/footprint-model.ts` takes
 * the place of steps 1 to 3.
 */

import { probabilityAbove } from '../slowdown-tail.ts';
import { isFragment, withoutFragments } from '../timings.ts';
import {
  type CacheGeometry,
  type MeasuredCurve,
  NOTHING_KNOWN,
  type Prediction,
  seesCache,
} from '../types.ts';
import { FEATURE_COUNT, FEATURE_VERSION, featuresOf, upgraded } from './features.ts';
import type { KnownCurve } from './known-curve.ts';
import { PlainNetworks } from './plain-network.ts';
import { postprocess } from './postprocess.ts';
import { chooseReferenceCurves, type ReferenceCurves } from './reference-curves.ts';
import type { ModelWeights } from './weights-file.ts';

/**
 * A task without a benchmark still gets a prediction if this share of the cache is very likely to meet the default
 * slowdown target.
 */
const SURE_SHARE = 0.5;
const SURE = 0.95;
const ALLOWED = 1.05;

export class ModelPredictor {
  readonly #weights: ModelWeights;
  readonly #networks: PlainNetworks;

  /** @throws if the weights were trained for a feature version that this build cannot use */
  constructor(given: ModelWeights) {
    const weights = upgraded(given);
    if (weights.featureVersion !== FEATURE_VERSION || weights.mean.length !== FEATURE_COUNT) {
      throw new Error(
        `these weights are for features of version ${given.featureVersion}, and this program computes version ${FEATURE_VERSION}; train them again`,
      );
    }
    this.#weights = weights;
    this.#networks = new PlainNetworks(weights);
  }

  predict(evidence: readonly MeasuredCurve[], inputSize: number, geometry: CacheGeometry): Prediction {
    if (!Number.isInteger(geometry.ways) || geometry.ways < 1 || !(geometry.wayBytes > 0))
      return NOTHING_KNOWN;
    const known = withoutFragments(evidence, geometry);
    // A run's duration alone says almost nothing about the cache.
    if (!known.some((curve) => isBenchmark(curve) || seesCache(curve))) return NOTHING_KNOWN;
    const references = chooseReferenceCurves(known, inputSize, geometry);
    if (references === null) return NOTHING_KNOWN;
    const { thresholds } = this.#weights;
    const features = featuresOf(references, inputSize, geometry);
    const probabilities = features.rows === 0 ? new Float32Array() : this.#networks.probabilities(features);
    const { first } = references;
    const measured = first.inputSize === Math.max(1, inputSize) ? first : null;
    const predicted = postprocess(
      probabilities,
      thresholds,
      measured,
      floorOf(evidence, inputSize, geometry),
    );
    const mode = modeOf(known, inputSize, predicted);
    if (mode === 'INOP') return NOTHING_KNOWN;
    return {
      mode,
      ...predicted,
      fullCacheSeconds: fullSeconds(references, inputSize),
      isSimulated: first.isSimulated,
    };
  }
}

/** A fragment still gives a lower bound, because the whole cache is at least as fast as its widest point. */
function floorOf(
  evidence: readonly MeasuredCurve[],
  inputSize: number,
  geometry: CacheGeometry,
): KnownCurve | null {
  const own = evidence.filter((curve) => curve.inputSize === inputSize && isFragment(curve, geometry));
  return chooseReferenceCurves(own, inputSize, geometry)?.first ?? null;
}

const isBenchmark = ({ origin = 'benchmark' }: MeasuredCurve): boolean => origin === 'benchmark';

/**
 * Returns the prediction mode. Without a benchmark, it is `ASSISTED` if the task's runs make the model confident that
 * few ways suffice, and otherwise `INOP`.
 */
function modeOf(
  known: readonly MeasuredCurve[],
  inputSize: number,
  { tail }: Pick<Prediction, 'tail'>,
): Prediction['mode'] {
  const benchmarks = known.filter(isBenchmark);
  if (benchmarks.some((curve) => curve.inputSize === inputSize)) return 'BENCHMARKED';
  if (benchmarks.length > 0) return 'ASSISTED';
  if (tail == null) return 'INOP';
  const few = Math.max(1, Math.floor(tail.exceeds.length * SURE_SHARE));
  const risk = probabilityAbove(tail.thresholds, tail.exceeds[few - 1] ?? [], ALLOWED);
  return risk <= 1 - SURE ? 'ASSISTED' : 'INOP';
}

/**
 * Estimates the time with the full cache at `inputSize`, by a power law through two curves or linearly from one curve.
 * The result is only displayed, and affects no decision.
 */
function fullSeconds({ first, second }: ReferenceCurves, inputSize: number): number {
  const steps = Math.log(Math.max(1, inputSize) / first.inputSize);
  if (steps === 0) return first.fullSeconds;
  const growth =
    second === null
      ? 1
      : Math.log(second.fullSeconds / first.fullSeconds) / Math.log(second.inputSize / first.inputSize);
  return first.fullSeconds * Math.exp(Math.min(4, Math.max(0, growth)) * steps);
}
