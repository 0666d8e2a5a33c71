/** Outlier removal. */
import { median, spread } from '../protocols/schema/statistics.ts';

/** A value more than this many robust standard deviations from the median is an outlier. */
const OUTLIER_DEVIATIONS = 4;
/** A value within this fraction of the median is never an outlier, even if all other values are equal. */
const MIN_OUTLIER_SHARE = 0.05;

/** Removes the outliers, and preserves the order of the other items. */
export function withoutOutliers<T>(items: readonly T[], toNumber: (item: T) => number): readonly T[] {
  const values = items.map(toNumber);
  const centre = median(values);
  const most = Math.max(OUTLIER_DEVIATIONS * spread(values), MIN_OUTLIER_SHARE * Math.abs(centre));
  return items.filter((item) => Math.abs(toNumber(item) - centre) <= most);
}
