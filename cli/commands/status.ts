import type { Command } from 'commander';
import type { Cluster, HealthAnswer, ProcessTypeStatus } from '../../client/index.ts';
import { describeWorkers } from '../../node/api/health/workers.ts';
import { cpuUsage } from '../../node/api/ui/shared/cpu-usage.ts';
import { isProblemCode, PROBLEMS } from '../../protocols/schema/problem-codes.ts';
import { type ApiFlags, makeClient, withApiOptions, withStaleOption } from '../api-command.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { formatSeconds, plural } from '../format.ts';
import { note, show } from '../output.ts';
import { formatPairs, type Pair } from '../table.ts';

export function registerStatus(program: Command): void {
  withStaleOption(withApiOptions(program.command('status')))
    .description('show a cluster summary: master, health, members and free ways')
    .action(showStatus);
}

async function showStatus(flags: ApiFlags): Promise<void> {
  const client = makeClient(flags);
  const asked = client.get('/cluster');
  // This request runs concurrently. Its error is handled below, after the node's own health is known.
  asked.catch(() => {});
  const health = await client.get('/healthz');
  try {
    const cluster = await asked;
    const workers =
      flags.json || cluster.master === null
        ? []
        : await client.get('/process-types').then(
            ({ process_types }) => describeTypes(process_types),
            () => [],
          );
    show(flags, cluster, () =>
      formatPairs([...describeNode(health), ...describeCluster(cluster), ...workers]),
    );
  } catch (error) {
    if (!(error instanceof CliError) || error.exitCode !== EXIT.NO_MASTER) throw error;
    const why = 'message' in health ? (health.message ?? '') : '';
    const state: Pair = health.status === 'removed' ? ['state', `removed: ${why}`] : ['master', 'none now'];
    show(flags, health, () => formatPairs([...describeNode(health), state]));
    note(error.message);
    process.exitCode = EXIT.NO_MASTER;
  }
}

/** Describes the contacted node. Returns no rows for the brief health response that an unauthenticated caller gets. */
const describeNode = (health: HealthAnswer): readonly Pair[] =>
  'id' in health
    ? [
        ['this node', `${health.name} (${health.role})`],
        ['peer id', health.id],
        ['version', `${health.version}, up ${formatSeconds(health.uptime_seconds)}`],
      ]
    : [];

/** The other problems are the reasons of the health. */
const isOfApplication = (code: string): boolean =>
  !isProblemCode(code) || PROBLEMS[code].level === 'application';

function describeCluster(cluster: Cluster): readonly Pair[] {
  const alive = cluster.members.filter((member) => member.alive);
  const sum = (ways: (member: (typeof alive)[number]) => number | null) =>
    alive.reduce((total, member) => total + (ways(member) ?? 0), 0);
  const enforcement = [...new Set(alive.map((member) => member.enforcement ?? 'unknown'))].join(', ');
  const { state, reasons, problems = [], omitted_problems: omitted } = cluster.health;
  const nonVoting = cluster.members.filter((member) => !member.may_vote).length;
  const others = nonVoting === 0 ? '' : `, ${plural(nonVoting, 'non-voting node')}`;
  const master = cluster.members.find((member) => member.id === cluster.master);
  return [
    ['master', master === undefined ? (cluster.master ?? 'none now') : `${master.name} (${master.host})`],
    ['term', `${cluster.term}, ${cluster.commit_index} entries committed`],
    ['features', describeLevel(cluster)],
    ['health', [state, ...reasons].join('; ')],
    ...problems.filter(({ code }) => isOfApplication(code)).map(({ message }): Pair => ['problem', message]),
    ...(omitted ? [['problem', `and ${omitted} more`] satisfies Pair] : []),
    [
      'members',
      `${alive.length} up, ${cluster.members.length - alive.length} down; ${plural(cluster.voters.length, 'voter')}${others}`,
    ],
    ['ways', `${sum((member) => member.free_ways)} of ${sum((member) => member.ways)} free (${enforcement})`],
    ['runs', `${cluster.running} running, ${cluster.queued} queued${describeCpus(cluster)}`],
  ];
}

/**
 * Describes the cluster's feature level, and names the members that must be upgraded or started before the level can
 * rise.
 */
function describeLevel({ feature_level: level, members }: Cluster): string {
  const next = Math.max(level, ...members.map((member) => member.feature_level ?? level));
  const behind = members.filter((member) => !member.alive || (member.feature_level ?? level) < next);
  if (next === level || behind.length === 0) return `level ${level}`;
  return `level ${level}; for level ${next}, upgrade or start ${behind.map(({ name }) => name).join(', ')}`;
}

function describeTypes(types: readonly ProcessTypeStatus[]): readonly Pair[] {
  if (types.length === 0) return [];
  const total = { wanted: 0, running: 0, outdated: 0, failing: 0 };
  for (const each of types)
    for (const key of Object.keys(total) as (keyof typeof total)[]) total[key] += each[key];
  return [['workers', describeWorkers(total)]];
}

function describeCpus({ members, queued }: Cluster): string {
  const cpus = cpuUsage(members);
  return queued > 0 && cpus?.isFull ? `; the CPUs are full (${cpus.reserved} of ${cpus.total} reserved)` : '';
}
