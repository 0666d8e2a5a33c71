/** The baselines that need no training and no model of their own. */
import { chooseWays } from '../../../../../predictor/choose-ways.ts';
import type { Predictor } from '../../../../../predictor/types.ts';
import { allOf, clamped, interpolated, measuredKnee, nearestFirst } from '../evidence.ts';
import { type Method, untrained } from '../method.ts';
import { ADAPTIVE, BISECTION, NONE } from '../sampling.ts';

/** The assumed number of functions that share one cache: a node has about four ways per busy CPU. */
const TENANTS = 4;

/**
 * Wraps a predictor that needs no training as an evaluation method. It benchmarks and chooses ways as the daemon does.
 */
export function fromPredictor(predictor: Predictor): Method {
  return untrained(predictor.info().name, ADAPTIVE, ({ known, inputSize, geometry }) => {
    const prediction = predictor.predict(known, inputSize, geometry);
    if (prediction.mode === 'INOP') return allOf(geometry);
    const { slowdown, quantiles } = prediction;
    return { slowdown, quantiles, ways: chooseWays(prediction).ways };
  });
}

/**
 * Interpolates linearly between measured points. An unmeasured input size gets the curve of the nearest measured size.
 */
export const interpolation = untrained('interpolation', ADAPTIVE, ({ known, inputSize, geometry }) => {
  const [nearest] = nearestFirst(known, inputSize, geometry);
  if (nearest === undefined) return allOf(geometry);
  const slowdown = interpolated(nearest, geometry);
  return { slowdown, quantiles: [], ways: chooseWays({ slowdown, quantiles: [] }).ways };
});

/**
 * A baseline that uses bisection to find only the curve's knee: the fewest cache ways within 5 % of the time with the
 * full cache. An unmeasured input size gets the knee of the nearest measured size.
 */
export const bisection = untrained('bisection', BISECTION, ({ known, inputSize, geometry }) => {
  const [nearest] = nearestFirst(known, inputSize, geometry);
  if (nearest === undefined) return allOf(geometry);
  return { ...allOf(geometry), ways: measuredKnee(nearest, geometry) };
});

/**
 * A baseline that takes the cache ways needed at the nearest benchmarked input size (the curve's knee), and scales
 * them by the ratio of the input sizes, as if working sets grew linearly.
 */
export const scaledKnee = untrained('scaled knee', ADAPTIVE, ({ known, inputSize, geometry }) => {
  const [nearest] = nearestFirst(known, inputSize, geometry);
  if (nearest === undefined) return allOf(geometry);
  const knee = chooseWays({ slowdown: interpolated(nearest, geometry), quantiles: [] }).ways;
  return { ...allOf(geometry), ways: clamped(Math.ceil((knee * inputSize) / nearest.inputSize), geometry) };
});

/** The baseline without partitions, in which each function gets the whole cache. */
export const alwaysFull = untrained('always full', NONE, ({ geometry }) => allOf(geometry));

/** Gives every function the same fixed share of the cache. */
export const equalShare = untrained('equal share', NONE, ({ geometry }) => ({
  ...allOf(geometry),
  ways: Math.max(1, Math.floor(geometry.ways / TENANTS)),
}));
