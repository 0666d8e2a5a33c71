import { chooseWays } from '../../../choose-ways.ts';
import { allOf, clamped, interpolated, nearestFirst } from '../evidence.ts';
import { untrained } from '../method.ts';
import { ADAPTIVE } from '../sampling.ts';

/** Scales the knee of the nearest benchmarked size by the ratio of the sizes, as if working sets grew linearly. */
export const scaledKnee = untrained('scaled knee', ADAPTIVE, ({ known, inputSize, geometry }) => {
  const [nearest] = nearestFirst(known, inputSize, geometry);
  if (nearest === undefined) return allOf(geometry);
  const knee = chooseWays({ slowdown: interpolated(nearest, geometry), quantiles: [] }).ways;
  return { ...allOf(geometry), ways: clamped(Math.ceil((knee * inputSize) / nearest.inputSize), geometry) };
});
