/** Chooses the observation that describes a program at an input size. Pure. */
import { clamp } from '../../../predictor/model/scales.ts';
import type { Observation } from '../../../protocols/schema/observation.ts';

/** Nothing is predicted for a size that is more than this many times the largest observed one. */
const MAX_EXTRAPOLATION = 4;
/** Factors are rounded up to this many steps per doubling, so that similar sizes share a prediction. */
const STEPS = 4;

export interface ObservedSize {
  readonly observation: Observation;
  /** How many times larger the footprint is expected to be at the requested size. */
  readonly factor: number;
}

/**
 * A size between two observed ones counts as the larger, and an unknown size as the one with the largest footprint.
 * @param observations those of one program
 */
export function observedAt(
  observations: readonly Observation[],
  inputSize: number | null,
): ObservedSize | null {
  if (observations.length === 0) return null;
  if (!inputSize) {
    const unsized = inputSize === 0 ? observations.find((each) => each.inputSize === 0) : undefined;
    const heaviest = observations.reduce((a, b) => (b.footprint.peakBytes > a.footprint.peakBytes ? b : a));
    return { observation: unsized ?? heaviest, factor: 1 };
  }
  const bySize = observations.filter((each) => each.inputSize > 0).sort((a, b) => b.inputSize - a.inputSize);
  const above = bySize.findLast((each) => each.inputSize >= inputSize);
  if (above !== undefined) return { observation: above, factor: 1 };
  const [largest, second] = bySize;
  if (largest === undefined || inputSize > MAX_EXTRAPOLATION * largest.inputSize) return null;
  const doublings = (second ? growthBetween(second, largest) : 1) * Math.log2(inputSize / largest.inputSize);
  return { observation: largest, factor: 2 ** (Math.ceil(STEPS * doublings) / STEPS) };
}

/** The power of the input size by which the footprint grows. A runtime's fixed part hides growth, so it is at least 1. */
function growthBetween(smaller: Observation, larger: Observation): number {
  const bytes = (1 + larger.footprint.peakBytes) / (1 + smaller.footprint.peakBytes);
  return clamp(Math.log(bytes) / Math.log(larger.inputSize / smaller.inputSize), 1, 2);
}
