/** Formats and draws slowdowns with their intervals. */
import type { Interval } from '../protocols/schema/interference.ts';

/** A prediction without an uncertainty estimate has a range of zero width, which is not shown. */
export function formatInterval(interval: Interval | null, unit = 'x'): string {
  if (interval === null) return 'not measured';
  const { median, low, high } = interval;
  return `${median.toFixed(2)}${unit}${low === high ? '' : ` (${low.toFixed(2)} to ${high.toFixed(2)})`}`;
}

/** Returns a logarithmic axis of `width` + 1 columns that covers the intervals. */
export function intervalAxis(all: readonly Interval[], width: number) {
  const from = Math.min(1, ...all.map(({ low }) => low));
  const to = Math.max(1.2, ...all.map(({ high }) => high));
  const column = (value: number): number =>
    Math.round((width * Math.log(value / from)) / Math.log(to / from));
  const draw = ({ low, median, high }: Interval, line: string, mark: string): string =>
    `${' '.repeat(column(low)).padEnd(column(median), line)}${mark}`.padEnd(column(high) + 1, line);
  return { from, to, column, draw };
}
