/** Formats an evaluation report as a table of 80 columns. Pure. */
import { ORACLE, type Protocol, type Report, type ReportRow } from './evaluate.ts';
import type { Scenario } from './scenarios.ts';
import type { Estimate } from './summary.ts';

const COLUMNS = [
  { head: 'method', width: 14, cell: ({ method }) => method },
  { head: 'error', width: 5, cell: ({ error }) => percent(error?.value) },
  { head: 'p95', width: 6, cell: ({ errorP95 }) => percent(errorP95) },
  { head: 'ways', width: 5, cell: ({ errorWays }) => fixed(errorWays.value, 1) },
  { head: 'regret', width: 7, cell: ({ regret }) => percent(regret.value) },
  {
    head: 'within 5 %',
    width: 12,
    cell: ({ within }) => `${percent(within.value)} ±${spread(within, 100, 1)}`,
  },
  {
    head: 'ways ratio',
    width: 11,
    cell: ({ waysRatio }) => `${fixed(waysRatio.value, 2)} ±${spread(waysRatio, 1, 2)}`,
  },
  { head: 'each', width: 5, cell: ({ meanWaysRatio }) => fixed(meanWaysRatio.value, 2) },
  { head: 'runs', width: 5, cell: ({ executions }) => fixed(executions, 1) },
  { head: 'µs', width: 5, cell: ({ microseconds }) => fixed(microseconds, 0) },
  { head: 'band', width: 5, cell: ({ coverage }) => percent(coverage?.wide ?? coverage?.all, 0) },
] as const satisfies readonly {
  readonly head: string;
  readonly width: number;
  readonly cell: (row: ReportRow) => string;
}[];

const LEGEND = `error, p95   relative error of the slowdown in %, mean and 95th percentile
ways         |chosen - oracle's|, mean
regret       lost against the oracle's choice, % of the full cache's time, mean
within 5 %   % of choices whose true slowdown is within 5 % of the full cache
ways ratio   ways chosen / the oracle's ways (the fewest within 5 %)
each         mean of the ratios of single choices
runs         benchmark executions per question
µs           median time per prediction, after warm-up
band         % of true slowdowns in the 5-95 % band, where it has a width
±            half of the 95 % confidence interval, by bootstrap over functions`;

const PROTOCOLS: Record<Protocol, string> = {
  'train-test': 'learned from --train, judged on --test',
  'leave-functions-out': 'functions left out: no test function was used for training',
  'leave-sizes-out':
    'sizes left out: other sizes of the function were learned from\n(methods that learn nothing beforehand: as above)',
};

const MODES: Record<Scenario['mode'], string> = {
  benchmarked: 'the requested size was benchmarked',
  'assisted-1': 'one other size was benchmarked',
  'assisted-middle': 'the middle one of its sizes was benchmarked',
  'assisted-2': 'two other sizes were benchmarked',
  'assisted-1-half': 'one other size and half of it were benchmarked',
  'assisted-x4-half': 'a size within x4 and its half were benchmarked',
  'assisted-middle-half': 'the middle size and half of it were benchmarked',
  'assisted-1-ran': 'one other size was benchmarked; the target ran',
  'assisted-middle-ran': 'the middle size was benchmarked; the target ran',
  'benchmarked-held': 'the requested size, with two calibration runs',
  'assisted-1-held': 'one other size, with two calibration runs',
  'assisted-x2': 'a size within a factor of 2 was benchmarked',
  'assisted-x4': 'a size within a factor of 4 was benchmarked',
  'assisted-x8': 'a size within a factor of 8 was benchmarked',
  'assisted-far': 'a size beyond a factor of 8 was benchmarked',
};

export function formatReport({ rows, extent, seed }: Report): string {
  const parts = [`${extent.functions} functions, ${extent.curves} curves, seed ${seed}`, LEGEND];
  for (const [protocol, ofProtocol] of Map.groupBy(rows, (row) => row.protocol)) {
    parts.push(`== ${PROTOCOLS[protocol]}`);
    for (const ofScenario of Map.groupBy(
      ofProtocol,
      ({ scenario }) => `${scenario.mode},${scenario.points}`,
    ).values()) {
      parts.push(block(ofScenario));
    }
  }
  return `${parts.join('\n\n')}\n`;
}

function block(rows: readonly ReportRow[]): string {
  const { scenario, questions } = rows[0] as ReportRow;
  const title = `${MODES[scenario.mode]} ${budgetOf(scenario)}: ${questions} questions`;
  const head = line(COLUMNS.map(({ head }) => head));
  const body = [...rows]
    .sort((left, right) => Number(left.method === ORACLE) - Number(right.method === ORACLE))
    .map((row) => line(COLUMNS.map(({ cell }) => cell(row))));
  return [title, head, ...body].join('\n');
}

function budgetOf({ points }: Scenario): string {
  if (points === 'one pass') return 'by one execution';
  return points === 'all' ? 'at every way count' : `at ${points} way counts`;
}

function line(cells: readonly string[]): string {
  return cells
    .map((cell, index) => {
      const width = COLUMNS[index]?.width ?? 0;
      return index === 0 ? cell.padEnd(width) : cell.padStart(width);
    })
    .join('')
    .trimEnd();
}

const fixed = (value: number | null | undefined, digits: number): string =>
  value === null || value === undefined ? '-' : value.toFixed(digits);

const percent = (share: number | null | undefined, digits = 1): string =>
  fixed(share === null || share === undefined ? share : share * 100, digits);

const spread = ({ low, high }: Estimate, unit: number, digits: number): string =>
  fixed(((high - low) / 2) * unit, digits);
