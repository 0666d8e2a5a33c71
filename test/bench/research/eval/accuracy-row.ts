import type { Summary } from './summary.ts';

const percent = (share: number): string => (100 * share).toFixed(1);

export const ACCURACY_COLUMNS = 'Within 5 % (95 % CI) | Ways over oracle | Band coverage';

/** The cells of `ACCURACY_COLUMNS` in a Markdown table. */
export const accuracyCells = ({ within, waysRatio, coverage }: Summary): string =>
  [
    `${percent(within.value)} % (${percent(within.low)} to ${percent(within.high)})`,
    waysRatio.value.toFixed(2),
    coverage?.wide == null ? '' : `${percent(coverage.wide)} %`,
  ].join(' | ');
