/** Formats the policy comparison as a table of 80 columns. Pure. */
import type { Knowledge, Row } from './compare.ts';
import { titleOf } from './scenarios.ts';

const LEGEND = `STP      mean speed relative to running alone; 1 is best
ANTT     mean slowdown; 1 is best
unfair   largest slowdown / smallest, mean over mixes; 1 is best
broken   % of functions that are slower than allowed
of UCP   % of the throughput of UCP with the true curves
±        half of the 95 % confidence interval, over mixes`;

const KNOWS: Record<Knowledge, string> = {
  nothing: '',
  predicted: 'predicted',
  truth: 'true curves',
};

const COLUMNS = [
  { head: 'policy', width: -14, cell: ({ policy }) => policy },
  { head: 'by', width: -13, cell: ({ knows }) => KNOWS[knows] },
  { head: 'STP', width: 7, cell: ({ stp }) => stp.toFixed(3) },
  { head: 'ANTT', width: 8, cell: ({ antt }) => antt.toFixed(3) },
  { head: 'unfair', width: 8, cell: ({ unfairness }) => unfairness.toFixed(2) },
  { head: 'broken', width: 8, cell: ({ broken }) => percent(broken) },
  {
    head: 'of UCP',
    width: 15,
    cell: ({ ofUcp }) => `${percent(ofUcp.value)} ±${percent(ofUcp.spread)}`,
  },
] as const satisfies readonly {
  readonly head: string;
  /** A negative width aligns the column to the left. */
  readonly width: number;
  readonly cell: (row: Row) => string;
}[];

export function formatRows(rows: readonly Row[]): string {
  const blocks = [...Map.groupBy(rows, ({ scenario }) => scenario)].map(([scenario, own]) =>
    [
      titleOf(scenario),
      line(COLUMNS.map(({ head }) => head)),
      ...own.map((row) => line(COLUMNS.map(({ cell }) => cell(row)))),
    ].join('\n'),
  );
  return `${[LEGEND, ...blocks].join('\n\n')}\n`;
}

const line = (cells: readonly string[]): string =>
  cells
    .map((cell, i) => {
      const width = COLUMNS[i]?.width ?? 0;
      return width < 0 ? cell.padEnd(-width) : cell.padStart(width);
    })
    .join('')
    .trimEnd();

const percent = (share: number): string => (100 * share).toFixed(1);
