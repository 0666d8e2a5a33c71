import { allOf, measuredKnee, nearestFirst } from '../evidence.ts';
import { untrained } from '../method.ts';
import { BISECTION } from '../sampling.ts';

/** Finds only the knee, by bisection. An unmeasured input size gets the knee of the nearest measured one. */
export const bisection = untrained('bisection', BISECTION, ({ known, inputSize, geometry }) => {
  const [nearest] = nearestFirst(known, inputSize, geometry);
  if (nearest === undefined) return allOf(geometry);
  return { ...allOf(geometry), ways: measuredKnee(nearest, geometry) };
});
