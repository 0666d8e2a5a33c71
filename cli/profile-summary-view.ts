/** Formats the results of `fsched profile`. */

import { byInputSize, growthOf, type ProfileSummary } from '../predictor/onepass/profile-summary.ts';
import type { CacheGeometry } from '../predictor/types.ts';
import type { ProcessCensus } from '../protocols/schema/run.ts';
import { formatBytes, plural } from './format.ts';
import { drawSizes } from './plot.ts';
import { formatPairs, formatTable, type Pair } from './table.ts';

/** A curve with more steps than this is described as a gradual slope. */
const MAX_STEPS = 4;

/** Formats the profile summaries. The first summary is for the requested input size. */
export function describeProfileSummaries(
  summaries: readonly ProfileSummary[],
  cache: CacheGeometry,
): readonly string[] {
  const [first] = summaries;
  if (first === undefined) return [];
  return [
    ...drawSizes(first, cache),
    '',
    ...formatPairs([...pairsOf(first, cache), ...growthPairs(summaries)]),
    ...(summaries.length > 1 ? ['', ...tableOf(summaries)] : []),
  ];
}

function pairsOf(summary: ProfileSummary, { ways, wayBytes, l2Bytes }: CacheGeometry): Pair[] {
  const { workingSetBytes, touchedBytes, neededWays, steps, instructions, processes } = summary;
  const all = `${plural(ways, 'way')} of ${formatBytes(wayBytes)}`;
  const least = summary.ways[0] ?? 1;
  const own =
    neededWays === 1
      ? `one of its ${all} is enough`
      : `${neededWays} of its ${all} keep it within 5 %; with one it takes ${times(least)} as long`;
  return [
    ['working set', `${formatBytes(workingSetBytes)}: with less cache it is more than 5 % slower`],
    ['this machine', own],
    ...(steps.length > 0 && steps.length <= MAX_STEPS
      ? [['steps', steps.map(stepInWords).join('; ')] as const]
      : []),
    ['slowdowns', `simulated, ${l2Bytes ? `with a private L2 of ${formatBytes(l2Bytes)}` : 'without an L2'}`],
    ['memory used', formatBytes(touchedBytes)],
    ['instructions', `${(instructions / 1e6).toFixed(1)} million`],
    ...(processes === null ? [] : [['processes', inWords(processes)] as const]),
  ];
}

/**
 * Describes the processes that a profiled command started, with a hint about wrappers. A pyenv or asdf shim starts
 * about thirty programs before the intended program.
 */
const inWords = ({ count, mostly, share }: ProcessCensus): string =>
  `${count}, each simulated with its own cache; ${Math.round(share * 100)} % of the work is ${mostly}; to exclude a wrapper, run the interpreter directly`;

const stepInWords = ({ toBytes, before, after }: ProfileSummary['steps'][number]): string =>
  `${times(before)} to ${times(after)} by ${formatBytes(toBytes)}`;

function growthPairs(summaries: readonly ProfileSummary[]): Pair[] {
  const growth = (read: (summary: ProfileSummary) => number): number | null =>
    growthOf(summaries.map((summary) => ({ inputSize: summary.inputSize ?? 0, value: read(summary) })));
  const set = growth(({ workingSetBytes }) => workingSetBytes);
  const work = growth(({ instructions }) => instructions);
  if (set === null || work === null) return [];
  return [['twice the size', `${times(2 ** set)} the working set, ${times(2 ** work)} the instructions`]];
}

const tableOf = (summaries: readonly ProfileSummary[]): readonly string[] =>
  formatTable(summaries.toSorted(byInputSize), [
    { title: 'SIZE', value: ({ inputSize }) => String(inputSize), align: 'right' },
    { title: 'WORKING SET', value: ({ workingSetBytes }) => formatBytes(workingSetBytes), align: 'right' },
    { title: 'MEMORY', value: ({ touchedBytes }) => formatBytes(touchedBytes), align: 'right' },
    {
      title: 'INSTRUCTIONS',
      value: ({ instructions }) => `${(instructions / 1e6).toFixed(1)} M`,
      align: 'right',
    },
    { title: 'WAYS', value: ({ neededWays }) => String(neededWays), align: 'right' },
  ]);

const times = (factor: number): string => `${factor.toFixed(factor < 10 ? 2 : 0)} x`;
