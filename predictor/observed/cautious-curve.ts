/**
 * Makes a prediction from a footprint cautious enough for a target. The network has learned from simulated misses, and
 * page tables do not show reuse, so it may be wrong about any cache that the footprint exceeds. Half of the candidate
 * curves are therefore the network's, and the others only respect the footprint. Pure.
 */
import { postprocess } from '../model/postprocess.ts';
import { normalFrom, randomFrom } from '../random.ts';
import { quantileOf, type SlowdownTail } from '../slowdown-tail.ts';
import type { Prediction } from '../types.ts';

const CANDIDATES_OF_A_KIND = 192;
/** The standard deviation of the log of a miss's real cost over its simulated cost. */
const PRICE_SPREAD = 0.7;
/** The extra time without any cache is log-uniform in this range, and its curve has a power in the other. */
const LOSS = { least: 0.05, most: 3 };
const POWER = { least: 0.25, most: 4 };
/** Conflict misses continue until the cache is this many times the footprint. */
const HEADROOM = 1.25;

const random = randomFrom(1);
const normal = normalFrom(random);
const logUniform = ({ least, most }: typeof LOSS): number => least * (most / least) ** random();
/** The draws are fixed, so that every master makes the same prediction. */
const DRAWS = Array.from({ length: CANDIDATES_OF_A_KIND }, (_, at) => ({
  level: (at + 0.5) / CANDIDATES_OF_A_KIND,
  price: Math.exp(PRICE_SPREAD * normal()),
  loss: logUniform(LOSS),
  power: logUniform(POWER),
}));

export interface Sizes {
  readonly footprintBytes: number;
  readonly wayBytes: number;
}

/** Each has its slowdown for 1..n ways. */
function candidatesOf(
  { thresholds, exceeds }: SlowdownTail,
  { footprintBytes, wayBytes }: Sizes,
): number[][] {
  const reach = HEADROOM * Math.min(footprintBytes / wayBytes, exceeds.length);
  return DRAWS.flatMap(({ level, price, loss, power }) => {
    const timeAt = (ways: number): number => 1 + loss * Math.max(0, 1 - ways / (level * reach)) ** power;
    return [
      exceeds.map((row) => 1 + price * (quantileOf(thresholds, row, level) - 1)),
      exceeds.map((_, at) => timeAt(at + 1) / timeAt(exceeds.length)),
    ];
  });
}

export function cautiousCurve(prediction: Prediction, sizes: Sizes): Prediction {
  const { tail } = prediction;
  if (tail == null) return prediction;
  const { thresholds } = tail;
  const candidates = candidatesOf(tail, sizes);
  const shareAbove = (row: number, threshold: number): number =>
    candidates.filter((curve) => (curve[row] ?? 1) > threshold).length / candidates.length;
  const exceeds = tail.exceeds.slice(1).flatMap((_, row) => thresholds.map((each) => shareAbove(row, each)));
  return { ...prediction, ...postprocess(Float32Array.from(exceeds), thresholds, null), isCautious: true };
}
