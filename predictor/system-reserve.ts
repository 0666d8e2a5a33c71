/** What a run loses because a node reserves some ways for the rest of the system. Pure. */

/** The slope is averaged over this many ways, because a single step of a timed curve is mostly noise. */
const SLOPE_WAYS = 3;

/**
 * Estimates the slowdown with all allocatable ways, relative to the physical cache. No partition can be measured
 * beyond the allocatable ways, so the curve is continued at its final slope. A cliff just before the end is not a
 * slope: the estimate never exceeds what twice the last step implies.
 * @param slowdown for 1, 2, … allocatable ways, relative to the last
 */
export function reserveSlowdown(slowdown: readonly number[], reservedWays = 0): number {
  const span = Math.min(SLOPE_WAYS, slowdown.length - 1);
  if (reservedWays === 0 || span < 1) return 1;
  const perWay = (ways: number): number => Math.max(1, slowdown.at(-1 - ways) ?? 1) ** (1 / ways);
  return Math.min(perWay(span), perWay(1) ** 2) ** reservedWays;
}

/** The target relative to the allocatable ways that keeps `maxSlowdown` relative to the physical cache. */
export const allocatableTarget = (maxSlowdown: number, reserve: number): number =>
  Math.max(1, maxSlowdown / reserve);
