import { allOf, measuredKnee, nearestFirst } from '../evidence.ts';
import { untrained } from '../method.ts';
import { BISECTION } from '../sampling.ts';

/**
 * A baseline that uses bisection to find only the curve's knee: the fewest cache ways within 5 % of the time with the
 * full cache. An unmeasured input size gets the knee of the nearest measured size.
 */
export const bisection = untrained('bisection', BISECTION, ({ known, inputSize, geometry }) => {
  const [nearest] = nearestFirst(known, inputSize, geometry);
  if (nearest === undefined) return allOf(geometry);
  return { ...allOf(geometry), ways: measuredKnee(nearest, geometry) };
});
