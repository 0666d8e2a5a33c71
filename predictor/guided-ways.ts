/**
 * For a benchmark with few executions, picks the next way count to measure so that the final choice of ways improves
 * most. Pure.
 */
import { DEFAULT_MAX_SLOWDOWN, DEFAULT_RISK, exceedProbabilities } from './choose-ways.ts';
import type { Prediction } from './types.ts';

/** A way count is not worth measuring if its probability of exceeding the slowdown target is this close to 0 or 1. */
const CERTAIN = 1e-4;

export interface GuideOptions {
  /** The executions that the benchmark has left, including the execution that is being planned. */
  readonly executionsLeft: number;
  /** @default DEFAULT_MAX_SLOWDOWN */
  readonly maxSlowdown?: number;
}

/**
 * Returns the way count to measure next. More cache never slows a program down, so measuring one count also decides
 * whether all larger, or all smaller, counts meet the slowdown target. If enough executions remain for a bisection,
 * only candidates that still allow the bisection to finish are considered. The candidate that minimizes the expected
 * cost of the final choice wins.
 * @param measured the way counts that are already known
 * @returns null if no execution would change the choice
 */
export function guidedWays(
  prediction: Pick<Prediction, 'slowdown' | 'quantiles' | 'tail'>,
  measured: ReadonlySet<number>,
  { executionsLeft, maxSlowdown = DEFAULT_MAX_SLOWDOWN }: GuideOptions,
): number | null {
  const risks = exceedProbabilities(prediction, maxSlowdown);
  const open = risks.flatMap((risk, i) => {
    const uncertain = risk > CERTAIN && risk < 1 - CERTAIN;
    return uncertain && i + 1 < risks.length && !measured.has(i + 1) ? [i + 1] : [];
  });
  // The undecided way counts lie between these bounds: `below` is certainly too few ways, and `above` is certainly
  // enough.
  const below = risks.findLastIndex((risk) => risk >= 1) + 1;
  const above = risks.findIndex((risk) => risk <= 0) + 1;
  const settles = (ways: number): boolean =>
    Math.max(ways - below, above - ways) <= 2 ** (executionsLeft - 1);
  const settling = open.filter(settles);
  return cheapest(settling.length > 0 ? settling : open, risks);
}

function cheapest(candidates: readonly number[], risks: readonly number[]): number | null {
  const all = risks.length;
  const riskAt = (ways: number): number => risks[ways - 1] ?? 0;
  const cost = (riskOf: (ways: number) => number): number =>
    Math.min(...risks.map((_, i) => (i + 1) / all + DEFAULT_RISK * riskOf(i + 1)));
  let best: { readonly ways: number; readonly cost: number } | null = null;
  for (const ways of candidates) {
    const fails = riskAt(ways);
    const ifKept = cost((each) => (each < ways ? Math.max(0, riskAt(each) - fails) / (1 - fails) : 0));
    const ifBroken = cost((each) => (each <= ways ? 1 : Math.min(1, riskAt(each) / fails)));
    const expected = (1 - fails) * ifKept + fails * ifBroken;
    if (best === null || expected < best.cost - 1e-9) best = { ways, cost: expected };
  }
  return best?.ways ?? null;
}
