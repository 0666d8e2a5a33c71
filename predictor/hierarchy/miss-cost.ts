/** Converts event counts to cycles. `npm run research -- hardware` fits the constants to hardware curves. Pure. */

/** The cost of each kind of event, in cycles. `window` is a number of instructions. */
export interface CostModel {
  readonly instruction: number;
  /** The cost of a scattered (not prefetched) access that misses the L2. */
  readonly llcAccess: number;
  /** The cost of a scattered LLC miss that fully overlaps with other misses. */
  readonly overlapped: number;
  /** The additional cost of a scattered LLC miss that overlaps with no other miss. */
  readonly isolated: number;
  /** When misses are this many instructions apart, overlapping hides half of the `isolated` cost. */
  readonly window: number;
}

export const COSTS: CostModel = {
  instruction: 0.402,
  llcAccess: 8.04,
  overlapped: 12.8,
  isolated: 36.8,
  window: 1450,
};

/** These two costs are assumed and not fitted, because the hardware curves count neither L1 misses nor prefetches. */
const L1_MISS_CYCLES = 1;
export const STREAMED_MISS_CYCLES = 2;

export interface Events {
  readonly instructions: number;
  readonly l1Misses: number;
  /** Scattered accesses that miss the L2. */
  readonly llcAccesses: number;
  readonly streamedMisses: number;
  readonly scatteredMisses: number;
}

/** Returns the cycles lost to scattered LLC misses. Frequent misses overlap more, so each costs less. */
export const scatteredCycles = (misses: number, instructions: number, costs = COSTS): number =>
  misses * (costs.overlapped + costs.isolated / (1 + (costs.window * misses) / Math.max(1, instructions)));

export const cyclesOf = (events: Events, costs = COSTS): number =>
  costs.instruction * events.instructions +
  L1_MISS_CYCLES * events.l1Misses +
  costs.llcAccess * events.llcAccesses +
  STREAMED_MISS_CYCLES * events.streamedMisses +
  scatteredCycles(events.scatteredMisses, events.instructions, costs);
