/** Summarizes the benchmark's measurements in tables. */
import {
  callsOf,
  estimate,
  formatEstimate,
  latencyMs,
  slowdown,
  throughput,
} from '../../../cli/demo/neighbours/estimates.ts';
import { baselineOf, type Case, IDLE, type Round, TARGET } from '../../../cli/demo/neighbours/experiment.ts';
import type { Share } from './shares.ts';

const P90_GOAL = 1.25;
const THROUGHPUT_GOAL = 0.85;

/** @param victims the rounds of each victim */
export function summarize(victims: readonly Round[][], beside: string, which: Case) {
  const rounds = victims.flat();
  const calls = callsOf(rounds, beside, which);
  return {
    beside,
    case: which,
    calls: calls.length,
    timeShared: calls.filter(({ isTimeShared }) => isTimeShared).length,
    idleMs: latencyMs(callsOf(rounds, IDLE, baselineOf(which)), 0.5),
    median: estimate(victims, slowdown(beside, which, 0.5)),
    p90: estimate(victims, slowdown(beside, which, 0.9)),
    handlerMedian: estimate(victims, slowdown(beside, which, 0.5, 'handlerMs')),
    handlerP90: estimate(victims, slowdown(beside, which, 0.9, 'handlerMs')),
    throughput: estimate(victims, throughput(beside, which)),
  };
}

export type Row = ReturnType<typeof summarize>;

/** Lists the goals that a row misses. A figure that could not be measured is a miss. */
export const missedGoals = (row: Row): string[] => [
  ...(row.median.value <= TARGET ? [] : ['median']),
  ...(row.p90.value <= P90_GOAL ? [] : ['p90']),
  ...(row.throughput.value >= THROUGHPUT_GOAL && Number.isFinite(row.throughput.value) ? [] : ['throughput']),
];

function verdictOf(row: Row): string {
  if (row.case !== 'full') return '';
  const missed = missedGoals(row);
  return missed.length === 0 ? 'met' : `MISSED ${missed.join(', ')}`;
}

function align(rows: readonly (readonly string[])[]): string {
  const widthOf = (column: number) => Math.max(...rows.map((row) => row[column]?.length ?? 0));
  const lines = rows.map((row) => row.map((cell, column) => cell.padEnd(widthOf(column))).join('  '));
  return lines.map((line) => `  ${line.trimEnd()}`).join('\n');
}

export const LEGEND = `Latency is over the same quantile of the same process on the idle node, and the neighbour's throughput is over
that without the victim, with 95 % intervals. Goals: median <= ${TARGET}, p90 <= ${P90_GOAL}, throughput >= ${THROUGHPUT_GOAL}.`;

export const formatRows = (rows: readonly Row[]): string =>
  align([
    ['beside', 'case', 'idle ms', 'median', 'p90', 'handler median', 'p90', 'throughput', 'time-shared'],
    ...rows.map((row) => [
      row.beside,
      row.case,
      row.idleMs.toFixed(1),
      ...[row.median, row.p90, row.handlerMedian].map(formatEstimate),
      row.handlerP90.value.toFixed(2),
      formatEstimate(row.throughput),
      `${row.timeShared} of ${row.calls}`,
      verdictOf(row),
    ]),
  ]);

const percent = (share: number): string => (100 * share).toFixed(0);
const split = (share: number): string => `${percent(share)}:${percent(1 - share)}`;

export const formatShares = (shares: readonly Share[]): string =>
  align([
    ['weights', 'targets', 'expected', 'CPU time', 'CPUs used'],
    ...shares.map(({ weight, marked, share, utilization }) => [
      `${weight}:1`,
      marked,
      split(weight / (weight + 1)),
      split(share),
      `${percent(utilization)} %`,
    ]),
  ]);
