/**
 * Formats a task's profile for one input size: a plot, a table with a bar for each number of cache ways, and advice.
 */
import type { Explanation, Profile } from '../client/index.ts';
import { median } from '../protocols/schema/statistics.ts';
import { inOwnWords } from './endpoint-hints.ts';
import { formatBytes, formatSeconds } from './format.ts';
import { formatInterval, intervalAxis } from './interval-plot.ts';
import { drawCurve } from './plot.ts';
import { formatTable, wrap } from './table.ts';

type Point = Profile['points'][number];
const BAR_WIDTH = 40;
const AXIS_WIDTH = 30;

export function plotProfile(profile: Profile): readonly string[] {
  if (profile.profiler === 'wallclock' && profile.interference) return [];
  const points = profile.points.map((point) => ({ ways: point.ways, seconds: point.mean_seconds ?? 0 }));
  return drawCurve(points, profile.ways);
}

export function describeProfile(profile: Profile): readonly string[] {
  const slowest = Math.max(...profile.points.map(timeOf), Number.MIN_VALUE);
  const head = `${profile.unsized ? 'no input size' : `input size ${profile.input_size}`}, profiler ${profile.profiler}, ${profile.ways} ways × ${formatBytes(profile.way_bytes)}:`;
  return [
    head,
    ...((profile.calls ?? 0) > 1 ? [`(one warm call of ${profile.calls}, without start-up)`] : []),
    ...(profile.note === null ? [] : wrap(`(${inOwnWords(profile.note)})`)),
    ...formatTable(rowsOf(profile.points), [
      { title: 'WAYS', value: ([point, last]) => rangeOf(point.ways, last.ways), align: 'right' },
      {
        title: profile.profiler === 'cachegrind' ? 'SIMULATED TIME' : 'TIME',
        value: ([point]) => formatSeconds(timeOf(point)),
        align: 'right',
      },
      { title: 'SPREAD', value: ([point]) => spreadOf(point), align: 'right' },
      { title: '', value: ([point]) => '█'.repeat(Math.round((timeOf(point) / slowest) * BAR_WIDTH)) },
    ]),
    ...(profile.interference ? plotInterference(profile.interference) : []),
  ];
}

function plotInterference({
  alone_seconds: alone,
  measured,
}: NonNullable<Profile['interference']>): string[] {
  if (measured === null) return [];
  const { compute, fill, stream, pressure, rounds } = measured;
  const { draw, column } = intervalAxis([compute, fill, stream], AXIS_WIDTH);
  const rows = Object.entries({
    'compute / alone': compute,
    'fill cache / compute': fill,
    'stream / compute': stream,
  });
  return [
    '',
    `A real warm call takes ${formatSeconds(median(alone))} alone. Beside neighbours, in ${rounds} rounds:`,
    ...formatTable(rows, [
      { title: 'NEIGHBOURS', value: ([name]) => name },
      { title: 'SLOWDOWN (95 % CI)', value: ([, slowdown]) => formatInterval(slowdown) },
      { title: `${' '.repeat(column(1) + 1)}1x`, value: ([, slowdown]) => `┤${draw(slowdown, '━', '●')}` },
    ]),
    `Pressure on others (0 computes, 1 streams): ${pressure ? formatInterval(pressure, '') : 'cannot tell'}`,
  ];
}

export function describeRecommendation({
  notes,
  message,
  ...commands
}: NonNullable<Explanation['recommendation']>): readonly string[] {
  const command = commands.full_command ?? commands.command;
  return [
    ...(notes.length === 0 ? [] : ['', ...wrap(notes.join(' '))]),
    '',
    ...wrap(message),
    ...(command === null ? [] : [`  ${command}`]),
  ];
}

/** Merges consecutive points that would print the same. Returns the first and last point of each group. */
function rowsOf(points: readonly Point[]): (readonly [Point, Point])[] {
  const rows: (readonly [Point, Point])[] = [];
  const textOf = (point: Point): string => formatSeconds(timeOf(point)) + spreadOf(point);
  for (const point of points.toSorted((a, b) => a.ways - b.ways)) {
    const [first, last] = rows.at(-1) ?? [];
    if (first !== undefined && last?.ways === point.ways - 1 && textOf(first) === textOf(point))
      rows[rows.length - 1] = [first, point];
    else rows.push([point, point]);
  }
  return rows;
}

const rangeOf = (first: number, last: number): string => (first === last ? `${first}` : `${first}-${last}`);

const timeOf = (point: Point): number => point.mean_seconds ?? 0;

/** Formats the standard deviation as a percentage of the mean. Returns an empty string for a single execution. */
function spreadOf({ mean_seconds: mean, spread_seconds: spread }: Point): string {
  return spread === null || !mean ? '' : `± ${((spread / mean) * 100).toFixed(1)} %`;
}
