/** The metrics by which a division of the cache is scored. Pure. */

/** The rounding tolerance for comparing a slowdown with its limit. */
const EPSILON = 1e-9;

export interface Metrics {
  /**
   * System throughput, or weighted speed-up (Eyerman and Eeckhout, IEEE Micro 2008): each function's speed relative to
   * running alone, averaged over the functions. 1 is best.
   */
  readonly stp: number;
  /** Average normalized turnaround time, from the same paper: the mean slowdown. 1 is best. */
  readonly antt: number;
  /** The largest slowdown divided by the smallest (Mutlu and Moscibroda, MICRO 2007). 1 is best. */
  readonly unfairness: number;
  /** The share of functions that exceed their slowdown target. */
  readonly broken: number;
}

/**
 * Computes the metrics of one mix of functions. `slowdowns` must not be empty, and each slowdown must be at least 1.
 */
export function metricsOf(slowdowns: readonly number[], maxSlowdowns: readonly number[]): Metrics {
  const mean = (measure: (slowdown: number, i: number) => number): number =>
    slowdowns.reduce((sum, slowdown, i) => sum + measure(slowdown, i), 0) / slowdowns.length;
  return {
    stp: mean((slowdown) => 1 / slowdown),
    antt: mean((slowdown) => slowdown),
    unfairness: Math.max(...slowdowns) / Math.min(...slowdowns),
    broken: mean((slowdown, i) => (slowdown > (maxSlowdowns[i] ?? 1) + EPSILON ? 1 : 0)),
  };
}
