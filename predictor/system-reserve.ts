/** Estimates how much a run slows down because its node reserves some cache ways for the rest of the system. Pure. */

/**
 * The curve's final slope is averaged over this many cache ways, because a single step of a timed curve is mostly
 * noise.
 */
const SLOPE_WAYS = 3;

/**
 * Estimates the slowdown with all allocatable ways, relative to the physical cache. No partition can be measured
 * beyond the allocatable ways, so the curve is extrapolated with its final slope. That slope is capped at twice the
 * slope of the last step, so that a cliff just before the end is not extrapolated.
 * @param slowdown the slowdown with 1, 2, … allocatable ways, relative to all allocatable ways
 */
export function reserveSlowdown(slowdown: readonly number[], reservedWays = 0): number {
  const span = Math.min(SLOPE_WAYS, slowdown.length - 1);
  if (reservedWays === 0 || span < 1) return 1;
  const perWay = (ways: number): number => Math.max(1, slowdown.at(-1 - ways) ?? 1) ** (1 / ways);
  return Math.min(perWay(span), perWay(1) ** 2) ** reservedWays;
}

/** Converts `maxSlowdown`, which is relative to the physical cache, to a limit relative to all allocatable ways. */
export const allocatableTarget = (maxSlowdown: number, reserve: number): number =>
  Math.max(1, maxSlowdown / reserve);
