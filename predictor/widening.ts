/**
 * Raises a predicted curve where the program's own times contradict it. This assumes no shape of the curve, so it also
 * works for a program that no model describes. It never lowers a curve. Pure.
 */
import { quantileCurve } from './choose-ways.ts';
import { marginOf, type Timings } from './timings.ts';
import type { Prediction } from './types.ts';

/** Returns `prediction` itself unless some times contradict it. */
export function widenedByTimes(prediction: Prediction, timed: readonly Timings[]): Prediction {
  const median = quantileCurve(prediction, 0.5);
  const floor = median.map(() => 1);
  for (const timings of timed) {
    const known = timings.filter(({ ways }) => ways <= median.length).toSorted((a, b) => a.ways - b.ways);
    for (const [at, { ways }] of known.entries()) {
      const excess = excessOf(known, at, median);
      if (excess === 0) continue;
      // The excess fades out towards the next timed width. It spares the last step of the curve, from which
      // `reserveSlowdown` would extrapolate a loss that nothing has measured.
      const end = Math.max(ways + 1, Math.min(known[at + 1]?.ways ?? 0, median.length - 1));
      for (const [row, predicted] of median.slice(0, end - 1).entries()) {
        const share = Math.min(1, (end - 1 - row) / (end - ways));
        floor[row] = Math.max(floor[row] ?? 1, predicted * Math.exp(share * excess));
      }
    }
  }
  if (floor.every((each) => each === 1)) return prediction;
  const raised = (curve: readonly number[]): number[] =>
    curve.map((each, row) => Math.max(each, floor[row] ?? 1));
  return {
    ...prediction,
    slowdown: raised(prediction.slowdown),
    quantiles: prediction.quantiles.map(({ level, slowdown }) => ({ level, slowdown: raised(slowdown) })),
    widening: { floor, original: prediction },
  };
}

/**
 * Returns the log of how much slower than predicted the width at index `at` was, compared with a wider one. It is 0 if
 * noise can explain the difference.
 */
function excessOf(timings: Timings, at: number, median: readonly number[]): number {
  const residualOf = ({ ways, meanLog }: Timings[number]): number =>
    meanLog - Math.log(median[ways - 1] ?? 1);
  const [own, ...wider] = timings.slice(at);
  if (own === undefined) return 0;
  const excesses = wider.map((other) => {
    const excess = residualOf(own) - residualOf(other);
    return excess > marginOf(timings, own, other) ? excess : 0;
  });
  return Math.max(0, ...excesses);
}
