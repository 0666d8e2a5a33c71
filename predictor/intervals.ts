/** The 95 % confidence intervals of benchmarks and of the cache self-test. Pure. */
import { type Interval, MIN_TRIAL_ROUNDS } from '../protocols/schema/interference.ts';
import { mean, median } from '../protocols/schema/statistics.ts';

/** The critical values of the Mann-Whitney U test for two samples of 4, 5, … 8 values each. */
const CRITICAL_U = [0, 2, 5, 8, 13];

function trimmedRange(values: readonly number[], dropped: number): Interval {
  const sorted = values.toSorted((a, b) => a - b);
  return {
    median: median(sorted),
    low: sorted[dropped] ?? 0,
    high: sorted[sorted.length - 1 - dropped] ?? Infinity,
  };
}

/** Returns the median of at least six values with its distribution-free interval (sign test). */
export function medianInterval(values: readonly number[]): Interval {
  const count = values.length;
  let dropped = -1;
  for (let term = 0.5 ** count, tail = term; tail <= 0.025; tail += term) {
    dropped += 1;
    term *= (count - dropped) / (dropped + 1);
  }
  return trimmedRange(values, dropped);
}

/**
 * Returns the ratio of two series with one time per round. Comparing within rounds cancels drift, but the sign test
 * tolerates no outlier in eight rounds. Shorter series are therefore compared in all pairs (Hodges-Lehmann).
 */
export function slowdownInterval(times: readonly number[], baseline: readonly number[]): Interval {
  const dropped = CRITICAL_U[times.length - MIN_TRIAL_ROUNDS];
  if (dropped === undefined)
    return medianInterval(times.map((time, round) => time / (baseline[round] ?? time)));
  return trimmedRange(
    times.flatMap((time) => baseline.map((other) => time / other)),
    dropped,
  );
}

/** A neighbour's time per step beside the function, and then beside two programs in the function's place. */
export interface Probe {
  readonly call: number;
  readonly compute: number;
  readonly stream: number;
}

/**
 * Returns the function's effect on its neighbours as a fraction of a streaming program's effect (a ratio of means,
 * with the delta method's interval). Null if not even the streaming program has a significant effect.
 */
export function pressureInterval(all: readonly Probe[]): Interval | null {
  // A coarse CPU clock can report no time at all.
  const probes = all.filter(({ call, compute, stream }) => Math.min(call, compute, stream) > 0);
  if (probes.length < 2 * MIN_TRIAL_ROUNDS) return null;
  const own = ({ call, compute }: Probe): number => Math.log(call / compute);
  const full = ({ stream, compute }: Probe): number => Math.log(stream / compute);
  const scale = mean(probes.map(full));
  if (!(scale > marginOf(probes.map(full)))) return null;
  const share = mean(probes.map(own)) / scale;
  const margin = marginOf(probes.map((probe) => own(probe) - share * full(probe))) / scale;
  const clamp = (value: number): number => Math.min(1, Math.max(0, value));
  return { median: clamp(share), low: clamp(share - margin), high: clamp(share + margin) };
}

/** Returns half the width of the mean's interval. The quantile of Student's t is approximated, within 1 %. */
function marginOf(values: readonly number[]): number {
  const centre = mean(values);
  const freedom = values.length - 1;
  return (1.96 + 2.8 / freedom) * Math.sqrt(mean(values.map((value) => (value - centre) ** 2)) / freedom);
}
