import { chooseWays } from '../../../choose-ways.ts';
import { allOf, interpolated, nearestFirst } from '../evidence.ts';
import { untrained } from '../method.ts';
import { ADAPTIVE } from '../sampling.ts';

/**
 * Interpolates linearly between measured points. An unmeasured input size gets the curve of the nearest measured size.
 */
export const interpolation = untrained('interpolation', ADAPTIVE, ({ known, inputSize, geometry }) => {
  const [nearest] = nearestFirst(known, inputSize, geometry);
  if (nearest === undefined) return allOf(geometry);
  const slowdown = interpolated(nearest, geometry);
  return { slowdown, quantiles: [], ways: chooseWays({ slowdown, quantiles: [] }).ways };
});
