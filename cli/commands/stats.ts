import type { Command } from 'commander';
import type { Alias, FunctionStats } from '../../client/index.ts';
import { aliasesOfVersion, describeErrors } from '../../node/api/ui/shared/alias-text.ts';
import { describeCache, describeGuarantee, PRIORITY_NOTE } from '../../node/api/ui/shared/call-text.ts';
import { describeGap } from '../../node/api/ui/shared/gap-text.ts';
import {
  describeSamples,
  describeTarget,
  phaseRows,
  TARGET_METHOD,
} from '../../node/api/ui/shared/latency-text.ts';
import { type ApiFlags, makeClient, withApiOptions } from '../api-command.ts';
import { formatSeconds, formatShare, plural } from '../format.ts';
import { describeNeeds, summarizeNeeds } from '../model-view.ts';
import { note, show } from '../output.ts';
import { formatPairs, formatTable, type Pair } from '../table.ts';
import { type RangeFlags, rangeOf, withRangeOptions } from '../time-range.ts';
import { CACHE_COLUMNS, ID_COLUMN, stateColumns } from './instances.ts';

export function registerStats(program: Command): void {
  withRangeOptions(withApiOptions(program.command('stats <function>')))
    .description("show a function's calls, latency, cache need and instances")
    .addHelpText(
      'after',
      '\nNAME covers all versions; NAME@VERSION and NAME@ALIAS only their own.\nThe cache need is the current one, and for NAME that of the newest version.\n"fsched model explain NAME" gives its details.',
    )
    .action(async (name: string, flags: ApiFlags & RangeFlags) => {
      const range = rangeOf(flags);
      const client = makeClient(flags);
      const stats = await client.get('/functions/{name}/stats', { path: { name }, query: range });
      if ((range.since ?? range.until) !== undefined)
        for (const gap of stats.gaps) note(describeGap(gap, 'statistics'));
      for (const node of stats.unreachable) note(`node ${node} did not respond, so its calls are missing`);
      const { versions } = stats;
      const query = { function_name: name };
      const isListed = versions.length > 0 && !flags.json;
      const listed = isListed ? await client.get('/aliases', { query }).catch(() => null) : null;
      // The statistics need no master.
      const explained = await client
        .get('/predictor/explain', { query: { function: name } })
        .catch(() => null);
      const needs = explained && { cache_need: explained.cache_need, worker_cache_needs: explained.workers };
      const describeNeed = hasTarget(stats) ? describeNeeds : summarizeNeeds;
      show(flags, { ...stats, ...needs }, () => [
        ...describe(stats, range, describeVersions(versions, listed?.aliases ?? [])),
        ...(explained === null ? [] : describeNeed(explained, stats.total.calls > 0)),
      ]);
    });
}

const latency = (ms: number | null): string => (ms === null ? '-' : formatSeconds(ms / 1000));

function describeVersions(versions: FunctionStats['versions'], aliases: readonly Alias[]): readonly string[] {
  if (versions.length === 0) return [];
  const table = formatTable<FunctionStats['versions'][number]>(versions, [
    { title: 'VER', value: ({ version }) => String(version), align: 'right' },
    { title: 'CALLS', value: ({ calls }) => String(calls), align: 'right' },
    { title: 'ERRORS', value: describeErrors, align: 'right' },
    { title: 'REJECTED', value: ({ rejected }) => String(rejected), align: 'right' },
    { title: 'P50', value: (each) => latency(each.p50_ms), align: 'right' },
    { title: 'P99', value: (each) => latency(each.p99_ms), align: 'right' },
    { title: 'ALIASES', value: ({ version }) => aliasesOfVersion(aliases, version).join(', '), cut: 'end' },
  ]);
  return [...table, ''];
}

function describeRange({ since, until }: RangeFlags): string {
  if (since === undefined)
    return until === undefined ? 'in the last 15 minutes' : `in the 15 minutes before ${until}`;
  return until === undefined ? `since ${since}` : `from ${since} to ${until}`;
}

function describe(stats: FunctionStats, range: RangeFlags, versions: readonly string[]): readonly string[] {
  const { total, instances } = stats;
  const table = formatTable<FunctionStats['instances'][number]>(instances, [
    ID_COLUMN,
    { title: 'VER', value: ({ version }) => String(version), align: 'right' },
    ...stateColumns(instances),
    { title: 'NODE', value: ({ node }) => node, cut: 'end' },
    { title: 'LLC', value: ({ domain }) => String(domain), align: 'right' },
    ...CACHE_COLUMNS,
  ]);
  return [
    ...formatPairs([
      ['direct calls', `${total.calls} ${describeRange(range)}`],
      ['errors', String(total.errors)],
      ...causesOf('5xx responses', stats.failed_responses),
      ['rejected', String(total.rejected)],
      ...causesOf('refused', stats.refusals),
      ['cold starts', String(total.cold_starts)],
      ['latency', `p50 ${latency(total.p50_ms)}, p95 ${latency(total.p95_ms)}, p99 ${latency(total.p99_ms)}`],
      ...splitFacts(stats),
      ...(hasTarget(stats) ? [...targetFacts(stats), ...cacheFacts(stats)] : []),
    ]),
    '',
    ...versions,
    ...(instances.length === 0 ? ['no instances; the next call starts one'] : table),
  ];
}

function splitFacts({ latency_split: split, total }: FunctionStats): Pair[] {
  if (total.calls === 0) return [];
  const rows = (split ? phaseRows(split) : []).map(
    ({ label, time, share }): Pair => [
      '',
      `${label.padEnd(17)} ${time.padStart(9)} ${formatShare(share).padStart(5)}`,
    ],
  );
  return [['time per call', describeSamples(split, total.calls)], ...rows];
}

const hasTarget = ({ max_slowdown: limit, target, guarantee }: FunctionStats): boolean =>
  Boolean(limit ?? target ?? describeGuarantee(guarantee));

function targetFacts({ max_slowdown: limit = null, target }: Partial<FunctionStats>): Pair[] {
  const facts: Pair[] = [
    ['max slowdown', String(limit ?? 'only in other versions')],
    ['target', describeTarget(target)],
  ];
  return target ? [...facts, ['estimate', TARGET_METHOD]] : facts;
}

function cacheFacts({ cache, guarantee }: FunctionStats): Pair[] {
  const facts = cache.map(
    (had, index): Pair => [index === 0 ? 'cache' : '', `${plural(had.calls, 'call')}: ${describeCache(had)}`],
  );
  const verdict = describeGuarantee(guarantee);
  if (verdict !== null)
    facts.push(['protection', guarantee.enforced === 0 ? `${verdict}; ${PRIORITY_NOTE}` : verdict]);
  return facts;
}

function causesOf(label: string, counts: FunctionStats['refusals'] = []): readonly Pair[] {
  return counts.map(({ count, status, cause }, index) => [
    index === 0 ? label : '',
    `${count} with status ${status}: ${cause}`,
  ]);
}
