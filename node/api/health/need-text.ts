/** A function's cache need in words, for the CLI, the dashboard and the SVG chart. Pure. */
import type { Explanation } from '../../../client/index.ts';
import { describeWidening } from '../../../predictor/choose-ways.ts';
import { formatBytes, plural } from '../../base/lib/format.ts';

type Need = Explanation['cache_need'];
type Fact = readonly [label: string, text: string];

const OBSTACLES: Record<NonNullable<Need['obstacle']>, string> = {
  'too-few-samples': 'too few samples of live work so far',
  'other-sizes': 'live work was not observed near this input size',
  unreadable: 'its footprint is unreadable ("fsched doctor" shows what a node can read)',
  'not-observing': 'the cluster does not observe live work (--observe off)',
};

function describeWays(need: Need, cache: Explanation['cache']): string {
  const { ways, max_slowdown: target, obstacle } = need;
  // A newer master may name an obstacle that this version does not know.
  if (ways === null) return `unknown: ${(obstacle && OBSTACLES[obstacle]) ?? obstacle}`;
  if (need.target_unreachable)
    return `no partition meets the target of ${target}x, so it gets all ${plural(ways, 'allocatable way')}`;
  return `${ways} of ${plural(cache.ways, 'way')} (${formatBytes(ways * cache.way_bytes)}) to stay within ${target}x`;
}

/** Returns null without a prediction. */
function describeSource({ source, observed, benchmark_outdated: isOutdated }: Need): string | null {
  if (observed === null) return source === 'runs' ? 'measured times' : source;
  const size = observed.input_size === 0 ? '' : ` at input size ${observed.input_size}`;
  const outdated = isOutdated ? '; the benchmark is outdated, because live work is heavier' : '';
  const times = observed.times ? `${plural(observed.times, 'measured time')}, and a ` : '';
  const huge = observed.huge_pages ? ', mostly huge pages, which count in full' : '';
  return `${times}footprint of ${formatBytes(observed.footprint_bytes)} in ${plural(observed.samples, 'sample')}${size}${huge}${outdated}`;
}

function factsOf(need: Need, cache: Explanation['cache']): Fact[] {
  const { sensitivity, pressure } = need;
  const source = describeSource(need);
  const widened = need.widened_from === undefined ? '' : `; ${describeWidening(need.widened_from)}`;
  const facts: Fact[] = [['cache need', `${describeWays(need, cache)}${widened}`]];
  if (source !== null) facts.push(['source', source]);
  if (sensitivity !== null) facts.push(['sensitivity', `${sensitivity.toFixed(2)}x beside heavy neighbours`]);
  if (pressure !== null) facts.push(['pressure', `${pressure.toFixed(2)} (0 only computes, 1 streams)`]);
  else if (source !== null) facts.push(['pressure', 'unknown']);
  if (need.next_step !== undefined) facts.push(['next step', need.next_step]);
  return facts;
}

/** The ways that a chart marks. The response's `ways` also includes the spare ways that a run would get now. */
export const markedWays = ({ cache_need: need, needed }: Explanation): number | null => need.ways ?? needed;

export const needFacts = ({ cache_need: need, cache }: Explanation): Fact[] => factsOf(need, cache);

/** One list of facts for each type of worker. */
export const workerFacts = ({ workers = [], cache }: Explanation): Fact[][] =>
  workers.map((need) => [['worker type', need.process_type], ...factsOf(need, cache)]);
