/** Renders the report of the cache self-test for a terminal. */
import type { CacheReport, Interval, Scenario } from '../node/selftest/types.ts';
import { formatBytes, plural } from './format.ts';
import { formatPairs, formatTable, wrap } from './table.ts';

const PLOT_WIDTH = 46;
const LABEL_WIDTH = 20;

export function describeCacheReport(report: CacheReport): readonly string[] {
  const { scenarios, withinTarget, maxSlowdown } = report;
  const missing = Map.groupBy(
    scenarios.filter(({ notMeasured }) => notMeasured !== null),
    ({ notMeasured }) => notMeasured,
  );
  return [
    ...summary(report),
    '',
    'Latency by working set',
    ...plotLatency(report),
    '',
    'Slowdown of the victim',
    ...formatTable(scenarios, [
      { title: 'SCENARIO', value: ({ name }) => name },
      { title: 'WAYS', value: ({ ways }) => String(ways ?? 'all'), align: 'right' },
      { title: 'MEASURED (95 % CI)', value: ({ measured }) => formatInterval(measured) },
      { title: 'PREDICTED (90 % BAND)', value: ({ predicted }) => formatInterval(predicted) },
    ]),
    '',
    ...plotSlowdowns(scenarios),
    '',
    `Within ${maxSlowdown}x beside streaming neighbours?`,
    ...formatPairs(Object.entries(withinTarget).map(([name, verdict]) => [name, verdict.replace('-', ' ')])),
    ...[...missing].flatMap(([reason, all]) => [
      '',
      ...wrap(`Not measured (${all.map(({ name }) => name).join(', ')}): ${reason}.`),
    ]),
  ];
}

function summary({
  machine,
  usableBytes,
  victimBytes,
  predictedFrom,
  scenarios,
}: CacheReport): readonly string[] {
  const { ways, wayBytes, id } = machine.domain;
  return formatPairs([
    ['CPU', machine.cpuModel],
    [
      'cache',
      `${formatBytes(ways * wayBytes)} in ${plural(ways, 'way')} (LLC domain ${id}, ${machine.geometrySource})`,
    ],
    ['usable', usableBytes === null ? 'unknown: latency shows no step' : `about ${formatBytes(usableBytes)}`],
    ['partitions', machine.enforcement],
    [
      'victim',
      `${formatBytes(victimBytes)} pointer chase, ${plural(scenarios[0]?.samples.length ?? 0, 'round')}`,
    ],
    ['neighbours', plural(machine.neighbourCpus.length, 'streaming program')],
    [
      'prediction',
      predictedFrom === 'latency' ? 'from the latency curve' : 'from a benchmark at half the size',
    ],
  ]);
}

/**
 * Formats an interval. A prediction from the latency curve has no uncertainty estimate, so its zero-width range is not
 * shown.
 */
function formatInterval(interval: Interval | null): string {
  if (interval === null) return 'not measured';
  const { median, low, high } = interval;
  return `${median.toFixed(2)}x${low === high ? '' : ` (${low.toFixed(2)} to ${high.toFixed(2)})`}`;
}

function plotLatency({ latency, usableBytes }: CacheReport): string[] {
  const top = Math.max(...latency.map(({ nanoseconds }) => nanoseconds));
  return latency.map(({ bytes, nanoseconds }) => {
    const bar = '█'.repeat(Math.ceil((PLOT_WIDTH * nanoseconds) / top));
    return `${formatBytes(bytes).padStart(10)} ┤${bar} ${nanoseconds.toFixed(1)} ns${bytes === usableBytes ? '  usable' : ''}`;
  });
}

/** Draws each interval on a logarithmic axis. */
function plotSlowdowns(scenarios: readonly Scenario[]): string[] {
  const all = scenarios.flatMap(({ measured, predicted }) => [measured ?? predicted, predicted]);
  const from = Math.min(1, ...all.map(({ low }) => low));
  const to = Math.max(1.2, ...all.map(({ high }) => high));
  const column = (value: number): number =>
    Math.round((PLOT_WIDTH * Math.log(value / from)) / Math.log(to / from));
  const draw = ({ low, median, high }: Interval, line: string, mark: string): string =>
    `${' '.repeat(column(low)).padEnd(column(median), line)}${mark}`.padEnd(column(high) + 1, line);
  const indent = ' '.repeat(LABEL_WIDTH);
  return [
    ...scenarios.flatMap(({ name, measured, predicted }) => [
      `${name.padEnd(LABEL_WIDTH)}┤${measured === null ? '' : draw(measured, '━', '●')}`,
      `${indent}│${draw(predicted, '╌', '○')}`,
    ]),
    `${indent}└${'─'.repeat(PLOT_WIDTH + 1)}`,
    `${indent} ${`${from.toFixed(2)}x       ● measured  ○ predicted`.padEnd(PLOT_WIDTH - 4)}${to.toFixed(2)}x`,
  ];
}
