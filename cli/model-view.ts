/** Formats the model, its versions and explanations for the terminal. */

import type { Explanation, Model } from '../client/index.ts';
import { needFacts, workerFacts } from '../node/api/health/need-text.ts';
import { describeMode } from '../node/api/ui/shared/mode-text.ts';
import { formatAge, formatBytes, formatSeconds, plural } from './format.ts';
import { drawExplanation } from './plot.ts';
import { type Column, formatPairs, formatTable, type Pair } from './table.ts';

type Version = Model['versions'][number];
/** The fields that a dropped model has in common with a model version. */
type Row = Model['dropped'][number];

const percent = (share: number): string => `${(share * 100).toFixed(1)} %`;
const figure = (value: number): string => String(Number(value.toPrecision(4)));

const SCORES: readonly Column<Row>[] = [
  { title: 'FROM', value: ({ base }) => String(base), align: 'right' },
  { title: 'LOSS', value: ({ after }) => figure(after.loss), align: 'right' },
  { title: 'BEFORE', value: ({ before }) => figure(before.loss), align: 'right' },
  { title: 'WITHIN 5 %', value: ({ after }) => percent(after.within), align: 'right' },
  { title: 'WAYS', value: ({ after }) => `${after.ways_ratio.toFixed(2)}x`, align: 'right' },
  { title: 'TASKS', value: ({ learned }) => String(learned.tasks), align: 'right' },
  { title: 'TRAINED', value: ({ trained_at }) => formatAge(Date.now() - Date.parse(trained_at)) },
];

export function describeModel(model: Model): readonly string[] {
  const versions: readonly Column<Version>[] = [
    { title: '', value: ({ version }) => (version === model.current ? '→' : '') },
    { title: 'VERSION', value: ({ version }) => String(version), align: 'right' },
    ...SCORES,
  ];
  return [
    ...formatPairs([
      ['model', `${model.model}, version ${model.version}`],
      ['description', model.description],
      ['generosity', figure(model.generosity)],
      ['current', describeCurrent(model)],
      ['training', describeTraining(model.training)],
    ]),
    ...(model.versions.length === 0 ? [] : ['', ...formatTable(model.versions, versions)]),
    ...(model.dropped.length === 0
      ? []
      : ['', 'Rejected candidates (no improvement):', ...formatTable(model.dropped, SCORES)]),
    '',
    ...formatTable(model.nodes, [
      { title: 'NODE', value: (node) => node.name, cut: 'end' },
      { title: 'STATE', value: (node) => (node.alive ? 'up' : 'down') },
      { title: 'MODEL', value: (node) => (node.version === null ? 'no weights' : `version ${node.version}`) },
      { title: 'PEER ID', value: (node) => node.id, cut: 'middle' },
    ]),
  ];
}

function describeCurrent({ current, nodes }: Model): string {
  const holding = nodes.filter(({ version }) => (version ?? 0) === current).length;
  const what = current === 0 ? 'bundled with fsched' : `version ${current}`;
  const held =
    holding === nodes.length ? 'loaded on every node' : `loaded on ${holding} of ${nodes.length} nodes`;
  return `${what}, ${held}`;
}

function describeTraining({ running, last }: Model['training']): string {
  const began =
    running && `running since ${formatAge(Date.now() - Date.parse(running.since)).replace(' ago', '')}`;
  const now =
    running && `${began}, on ${plural(running.points, 'point')} of ${plural(running.tasks, 'task')}`;
  return [now, last].filter((part) => part !== null).join('; last: ') || 'none yet';
}

export function describeExplanation(explained: Explanation): readonly string[] {
  const { cache, ways, needed, model, full_cache_seconds: seconds, drift } = explained;
  const granted = needed === null || needed >= ways ? '' : ` for a run, ${ways - needed} of them spare`;
  const version = model.version === null ? '' : `, version ${model.version}`;
  const pairs: Pair[] = [
    ...needFacts(explained),
    ['ways', `${ways} of ${cache.ways} × ${formatBytes(cache.way_bytes)}${granted}`],
    ['why', explained.why],
    ['allowed', `${explained.max_slowdown.toFixed(2)}x`],
  ];
  if (explained.expected_slowdown !== null) {
    const atMost =
      explained.at_most === null
        ? 'but partitions are not enforced'
        : `${explained.at_most.toFixed(2)}x at p90`;
    pairs.push(['slowdown', `${explained.expected_slowdown.toFixed(2)}x expected, ${atMost}`]);
  }
  if (seconds !== null)
    pairs.push([
      'whole cache',
      `${formatSeconds(seconds)} ${explained.simulated ? 'simulated' : 'expected'}`,
    ]);
  pairs.push(['generosity', figure(explained.generosity)]);
  // The mode describes only benchmarks and times, so it would deny an observed curve.
  if (!explained.cache_need.observed) pairs.push(['mode', describeMode(explained.mode)]);
  pairs.push(['model', `${model.name}${version}`], ['evidence', describeEvidence(explained)]);
  if (explained.calibration != null) pairs.push(['miss cost', describePrice(explained.calibration)]);
  if (drift !== null) pairs.push(['drift', `since ${drift.since} ${drift.message}`]);
  const head = `${explained.function} at input size ${explained.input_size}`;
  const drawn = drawExplanation(explained);
  return [
    head,
    ...(drawn.length === 0 ? [] : [...drawn, '']),
    ...formatPairs(pairs),
    ...describeWorkers(explained),
  ];
}

const describeWorkers = (explained: Explanation): readonly string[] =>
  workerFacts(explained).flatMap((facts) => ['', ...formatPairs(facts)]);

/** The short form of an explanation. Each paragraph starts with an empty line. */
export function describeNeeds(explained: Explanation, hasCalls: boolean): readonly string[] {
  const workers = describeWorkers(explained);
  const drawn = drawExplanation(explained);
  // A function with only workers would wait for samples of calls forever.
  if (workers.length > 0 && drawn.length === 0 && !hasCalls) return workers;
  const { input_size: size } = explained;
  const sized: Pair[] = size === 0 ? [] : [['input size', String(size)]];
  return ['', ...formatPairs([...needFacts(explained), ...sized]), ...drawn, ...workers];
}

/** One line for the calls, and one for each type of worker. */
export function summarizeNeeds(explained: Explanation, hasCalls: boolean): readonly string[] {
  const workers = workerFacts(explained).map(
    ([type, need]): Pair => [`cache need of ${type?.[1]}`, need?.[1] ?? ''],
  );
  return [
    '',
    ...formatPairs([...needFacts(explained).slice(0, workers.length > 0 && !hasCalls ? 0 : 1), ...workers]),
  ];
}

function describePrice({ price, aim, runs }: NonNullable<Explanation['calibration']>): string {
  const aimed = `targets ${Math.round(aim * 100)} % of the allowed slowdown`;
  if (runs === 0) return `not calibrated (no runs with enforced ways); ${aimed}`;
  return `${figure(price)} times the simulated cost, from ${plural(runs, 'run')}; ${aimed}`;
}

function describeEvidence({ measured, cache_need: need }: Explanation): string {
  const parts = measured.map(({ input_size, profiler, origin, points, weight }) => {
    const what = origin === 'benchmark' ? profiler : profiler === 'run' ? 'runs with enforced ways' : 'runs';
    const counts = weight < 1 ? `, weight ${percent(weight)}` : '';
    return `${plural(points.length, 'point')} at ${input_size} by ${what}${profiler === 'cachegrind' ? ' (simulated)' : ''}${counts}`;
  });
  if (need.observed) parts.unshift(`${plural(need.observed.samples, 'sample')} of live work`);
  return parts.join('; ') || 'nothing';
}
