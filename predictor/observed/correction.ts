/**
 * Corrects a prediction from a footprint by the program's own times (importance sampling). The network has learned
 * from simulated misses, and page tables do not show reuse, so it may be wrong about any cache that the footprint
 * exceeds. The candidates are therefore of two kinds: the network's, and curves that only respect the footprint. Pure.
 */
import { sumOf } from '../../protocols/schema/statistics.ts';
import { postprocess } from '../model/postprocess.ts';
import { normalFrom, randomFrom } from '../random.ts';
import { quantileOf, type SlowdownTail } from '../slowdown-tail.ts';
import { countOf, isConfounded, isSteady, likelihoodOf, normalized, type Timings } from '../timings.ts';
import type { Prediction } from '../types.ts';

/** The prior probability that the network is wrong. Without a target, it is believed until times refute it. */
const DOUBT = { target: 0.5, bestEffort: 0.01 };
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

export interface Correction {
  readonly footprintBytes: number;
  readonly wayBytes: number;
  readonly hasTarget: boolean;
  readonly timed: readonly Timings[];
}

/** Each has its slowdown for 1..n ways. */
function candidatesOf(
  { thresholds, exceeds }: SlowdownTail,
  { footprintBytes, wayBytes, hasTarget }: Correction,
) {
  const doubt = hasTarget ? DOUBT.target : DOUBT.bestEffort;
  const reach = HEADROOM * Math.min(footprintBytes / wayBytes, exceeds.length);
  return DRAWS.flatMap(({ level, price, loss, power }) => {
    const timeAt = (ways: number): number => 1 + loss * Math.max(0, 1 - ways / (level * reach)) ** power;
    return [
      { prior: 1 - doubt, curve: exceeds.map((row) => 1 + price * (quantileOf(thresholds, row, level) - 1)) },
      { prior: doubt, curve: exceeds.map((_, at) => timeAt(at + 1) / timeAt(exceeds.length)) },
    ];
  });
}

export function corrected(prediction: Prediction, correction: Correction): Prediction {
  const { tail } = prediction;
  if (tail == null) return prediction;
  const { thresholds } = tail;
  const { hasTarget } = correction;
  const timed = correction.timed.filter((each) => !isConfounded(each));
  const candidates = candidatesOf(tail, correction);
  const likelihoods = timed.filter(({ length }) => length > 1).map(likelihoodOf);
  const weights = normalized(
    candidates.map(
      ({ prior, curve }) => Math.log(prior) + sumOf(likelihoods, (of) => of((ways) => curve[ways - 1] ?? 1)),
    ),
  );
  const shareAbove = (row: number, threshold: number): number =>
    candidates.reduce(
      (all, { curve }, at) => all + ((curve[row] ?? 1) > threshold ? (weights[at] ?? 0) : 0),
      0,
    );
  const exceeds = tail.exceeds.slice(1).flatMap((_, row) => thresholds.map((each) => shareAbove(row, each)));
  const steady = timed.filter(isSteady).flat();
  const steadyTimes = tail.exceeds.map((_, at) => countOf(steady.filter(({ ways }) => ways === at + 1)));
  return {
    ...prediction,
    ...postprocess(Float32Array.from(exceeds), thresholds, null),
    ...(hasTarget && { steadyTimes }),
  };
}
