/** Sums, the mean, and robust statistics that a few outliers do not distort. */

export const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

export const sumOf = <T>(items: readonly T[], amount: (item: T) => number): number =>
  items.reduce((total, item) => total + amount(item), 0);

/** Returns the arithmetic mean, or NaN for an empty list. */
export const mean = (values: readonly number[]): number => sum(values) / values.length;

/** Returns the median, or NaN for an empty list. */
export function median(values: readonly number[]): number {
  const sorted = [...values].sort((left, right) => left - right);
  const middle = sorted.length >> 1;
  const upper = sorted[middle] ?? Number.NaN;
  if (sorted.length % 2 === 1) return upper;
  return ((sorted[middle - 1] ?? Number.NaN) + upper) / 2;
}

/** For a normal distribution, the standard deviation is this multiple of the median absolute deviation. */
const NORMAL = 1.4826;
/** The interquartile range of a normal distribution, in standard deviations. */
const NORMAL_QUARTILES = 1.349;

/** Estimates the standard deviation from the median absolute deviation. Returns 0 for a single value. */
export function spread(values: readonly number[]): number {
  const centre = median(values);
  return NORMAL * median(values.map((value) => Math.abs(value - centre)));
}

/**
 * Estimates the standard deviation from the interquartile range. Unlike `spread`, this is reliably large if the values
 * form two clusters.
 */
export function quartileSpread(values: readonly number[]): number {
  const sorted = [...values].sort((left, right) => left - right);
  const at = (share: number): number => sorted[Math.round(share * (sorted.length - 1))] ?? Number.NaN;
  return (at(0.75) - at(0.25)) / NORMAL_QUARTILES;
}
