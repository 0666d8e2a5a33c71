import { chooseWays } from '../../../choose-ways.ts';
import { allOf, clamped, interpolated, nearestFirst } from '../evidence.ts';
import { untrained } from '../method.ts';
import { ADAPTIVE } from '../sampling.ts';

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
