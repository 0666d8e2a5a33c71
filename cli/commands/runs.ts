import type { Command } from 'commander';
import type { Result, Run, RunDetail } from '../../client/index.ts';
import { describeMode } from '../../node/api/ui/shared/mode-text.ts';
import { timesOf } from '../../node/api/ui/shared/run-times.ts';
import { describeSlowdownEstimate } from '../../node/api/ui/shared/slowdown-text.ts';
import { describeRace } from '../../node/api/ui/shared/speculation-text.ts';
import { type ApiFlags, makeClient, wholeNumber, withApiOptions, withStaleOption } from '../api-command.ts';
import { describeAttempts } from '../attempts.ts';
import { describeNeeds } from '../describe-needs.ts';
import { formatAge, formatBytes, formatSeconds, plural } from '../format.ts';
import { findRun, findTask, nodeNames, pageOfRuns, truncationNote } from '../lookup.ts';
import { note, show } from '../output.ts';
import { describePhases } from '../run-phases.ts';
import { describeChoice } from '../run-result.ts';
import { type Column, formatPairs, formatTable, type Pair } from '../table.ts';

export function registerRuns(program: Command): void {
  const runs = withStaleOption(withApiOptions(program.command('runs [run]')))
    .description('list runs, newest first, or show one run')
    .option('--state <state>', 'only runs in this state, such as queued, running or failed')
    .option('--function <name>', 'only runs of this function, in any version')
    .option('--task <task>', 'only runs of this version; a name means its newest version')
    .option('--search <words>', 'only runs whose id, function, node or error matches every word')
    .option('--limit <n>', 'maximum number of entries to list', '20')
    .action(showRuns);
  withStaleOption(withApiOptions(runs.command('show <run>')))
    .description("show a run's placement, cache allocation and estimated slowdown")
    .action(showRuns);
}

interface RunsFlags extends ApiFlags {
  readonly state?: Run['state'];
  readonly function?: string;
  readonly task?: string;
  readonly search?: string;
  readonly limit: string;
}

const columnsOf = (nameOf: (node: string) => string): readonly Column<Run>[] => [
  { title: 'RUN', value: (run) => run.run_id, cut: 'middle', minWidth: 13 },
  { title: 'FUNCTION', value: (run) => run.function_name ?? run.task_id, cut: 'middle', minWidth: 9 },
  { title: 'STATE', value: (run) => run.state },
  { title: 'SIZE', value: (run) => String(run.input_size), align: 'right' },
  { title: 'WAYS', value: (run) => String(run.ways), align: 'right' },
  { title: 'TRY', value: (run) => String(run.attempts), align: 'right' },
  { title: 'NODE', value: ({ node }) => (node === null ? '' : nameOf(node)), cut: 'end' },
  { title: 'TOTAL', value: (run) => formatSeconds(timesOf(run, Date.now()).totalSeconds), align: 'right' },
  { title: 'CREATED', value: (run) => formatAge(Date.now() - Date.parse(run.created_at)) },
];

async function showRuns(wanted: string | undefined, flags: RunsFlags): Promise<void> {
  const client = makeClient(flags);
  if (wanted !== undefined) {
    const run = await findRun(client, wanted, 'read');
    return show(flags, run, describeRun);
  }
  const query = {
    function_name: flags.function,
    state: flags.state,
    search: flags.search,
    limit: wholeNumber('--limit', flags.limit),
    task_id: flags.task === undefined ? undefined : (await findTask(client, flags.task, 'read')).task_id,
  };
  const page = await pageOfRuns(client, query);
  if (page.unsearched)
    note(`${page.unsearched} older runs were not searched; add --task or --state to search further back`);
  const nameOf = flags.json || page.runs.length === 0 ? String : await nodeNames(client);
  show(flags, page, ({ runs, total }) => {
    if (runs.length === 0 && flags.task !== undefined)
      return ['no matching runs of this version: --function NAME lists those of all versions'];
    if (runs.length === 0) return ['no matching runs: start one with "fsched run TASK SIZE"'];
    return [...formatTable(runs, columnsOf(nameOf)), ...truncationNote(total, runs.length)];
  });
}

export function describeRun(run: RunDetail): readonly string[] {
  const phases = describePhases(run);
  return [...formatPairs(describe(run)), ...(phases.length === 0 ? [] : ['', ...phases])];
}

function describe(run: RunDetail): readonly Pair[] {
  const { result } = run;
  const pairs: Pair[] = [
    ['run', run.run_id],
    ...(run.function_name ? [['function', run.function_name] as const] : []),
    ...(run.schedule ? [['schedule', run.schedule] as const] : []),
    ['task', run.task_id],
    ['state', run.state],
    ['purpose', run.purpose === 'run' ? `run, ${describeMode(run.mode)}` : run.purpose],
    ['command', run.command],
    ['input size', String(run.input_size)],
    ['node', run.node === null ? 'none yet' : `${run.node}, LLC domain ${run.domain}`],
    ...(run.node_reason ? [['node reason', run.node_reason] as const] : []),
    ['ways', describeWays(run)],
    ['attempts', String(run.attempts)],
    ...describeAttempts(run),
    ...(run.waits === null ? [] : [['waits', describeWait(run.waits)] as const]),
    ...(run.waits?.turn_in_seconds
      ? [['expected start', `in about ${formatSeconds(run.waits.turn_in_seconds)}`] as const]
      : []),
    ...(run.tenant === 'default' ? [] : [['tenant', run.tenant] as const]),
    ...(run.priority === 0 ? [] : [['priority', String(run.priority)] as const]),
    ...(run.rival_of ? [['speculative for', run.rival_of] as const] : []),
    ...(run.race ? [['speculation', describeRace(run.race)] as const] : []),
    ...(run.requires.length === 0 ? [] : [['requires', run.requires.join(', ')] as const]),
    ...describeNeeds(run),
    ...(run.start_by === null ? [] : [['start by', run.start_by] as const]),
    ...(run.finish_by === null ? [] : [['finish by', run.finish_by] as const]),
    ['created', run.created_at],
    ['started', run.started_at ?? (run.finished_at === null ? 'not yet' : 'not in its last attempt')],
    ['finished', run.finished_at ?? 'not yet'],
  ];
  if (run.secrets.length > 0) pairs.push(['run secrets', run.secrets.join(', ')]);
  if (result && result.exit_status !== null) pairs.push(['exit status', String(result.exit_status)]);
  if (result?.warm) pairs.push(['start', 'warm (pre-started process)']);
  if (result?.usage) pairs.push(...describeUsage(result.usage));
  if (run.choice !== null) pairs.push(['prediction', describeChoice(run.choice)]);
  if (run.prefers.length > 0) pairs.push(['prefers', run.prefers.join(', ')]);
  if (run.spread) pairs.push(['spread', 'across nodes with free capacity']);
  if (run.ways_reason) pairs.push(['ways reason', run.ways_reason]);
  const receipt = run.receipt && describeSlowdownEstimate(run.receipt);
  if (receipt) pairs.push(['alone', receipt.alone], ['sharing cost', receipt.cost]);
  if (result?.enforcement_reason) pairs.push(['enforcement', result.enforcement_reason]);
  if (result?.cache_use) pairs.push(...describeCacheUse(result.cache_use));
  if (result?.bandwidth_percent) pairs.push(['bandwidth limit', `${result.bandwidth_percent} %`]);
  if (result?.isolation) pairs.push(['isolation', describeIsolation(result.isolation)]);
  if (result?.size_guess) pairs.push(['size guessed', result.size_guess.message]);
  if (result?.value !== undefined || result?.exception)
    pairs.push([result.exception ? 'stack trace' : 'return value', `fsched watch ${run.run_id}`]);
  for (const { name, size } of result?.files ?? [])
    pairs.push(['output file', `${name}, ${formatBytes(size)}`]);
  if (run.error !== null) pairs.push(['error', run.error]);
  if (run.failed_event) pairs.push(['event', `fsched failed-events show ${run.run_id}`]);
  return pairs;
}

function describeWays({ ways, result }: RunDetail): string {
  const held = `${ways}${result?.enforcement ? ` (${result.enforcement})` : ''}`;
  const usual = result?.usual_ways ?? null;
  if (usual === null) return held;
  return `${held}; ${usual === 0 ? 'intermittently more' : `${usual} for most of its time`}, using spare ways`;
}

export const describeWait = ({ ahead, why }: NonNullable<RunDetail['waits']>): string =>
  `${ahead === 0 ? "next in its tenant's queue" : `${plural(ahead, 'run')} ahead in its tenant's queue`}; ${why}`;

function describeUsage(usage: NonNullable<Result['usage']>): Pair[] {
  const [user, system] = [usage.user_ns, usage.system_ns].map((ns) => formatSeconds(ns / 1e9));
  return [
    ['CPU time', `${user} user, ${system} system`],
    ['memory', `peak ${formatBytes(usage.peak_memory_bytes)}, ${plural(usage.minor_faults, 'minor fault')}`],
  ];
}

function describeCacheUse(use: NonNullable<Result['cache_use']>): Pair[] {
  const counters = [
    ['cache occupancy', use.occupancy_bytes, ''],
    ['bandwidth', use.bandwidth_bytes_per_second, '/s'],
    ['local bandwidth', use.local_bandwidth_bytes_per_second, '/s'],
  ] as const;
  return counters.map(([name, counter, per]) => {
    const show = (value: number) => formatBytes(value) + per;
    const description =
      counter && `peak ${show(counter.peak)}, mean ${show(counter.mean)}, last ${show(counter.last)}`;
    return [name, description ?? 'not measured on this node'] as const;
  });
}

function describeIsolation({
  user,
  own_user: own,
  seccomp,
  limits,
  sandbox,
  network,
  pinned,
}: NonNullable<Result['isolation']>): string {
  return [
    `${own ? 'own ' : ''}user ${user}`,
    limits === 'none' ? 'no limits' : `limits by ${limits}`,
    sandbox === 'none'
      ? 'no sandbox'
      : `${sandbox}${seccomp ? ' and seccomp' : ''} ${network ? 'with' : 'without'} network`,
    pinned ? 'pinned' : 'not pinned',
  ].join(', ');
}
