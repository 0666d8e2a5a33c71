/** Converts event counts to cycles. `npm run predictor:hardware` fits the constants to hardware curves. Pure. */

/** In cycles, except for `window`. */
export interface CostModel {
  readonly instruction: number;
  /** A scattered access that misses the L2. */
  readonly llcAccess: number;
  /** A scattered LLC miss that fully overlaps with others. */
  readonly overlapped: number;
  /** The additional cost of one that does not overlap. */
  readonly isolated: number;
  /** At one miss in this many instructions, half of `isolated` is hidden. */
  readonly window: number;
}

export const COSTS: CostModel = {
  instruction: 0.402,
  llcAccess: 8.04,
  overlapped: 12.8,
  isolated: 36.8,
  window: 1450,
};

/** Assumed, because the hardware curves count neither L1 misses nor prefetches. */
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

/** The denser the misses are, the more of them overlap. */
export const scatteredCycles = (misses: number, instructions: number, costs = COSTS): number =>
  misses * (costs.overlapped + costs.isolated / (1 + (costs.window * misses) / Math.max(1, instructions)));

export const cyclesOf = (events: Events, costs = COSTS): number =>
  costs.instruction * events.instructions +
  L1_MISS_CYCLES * events.l1Misses +
  costs.llcAccess * events.llcAccesses +
  STREAMED_MISS_CYCLES * events.streamedMisses +
  scatteredCycles(events.scatteredMisses, events.instructions, costs);
