import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from 'commander';
import type { Cluster, Worker } from '../../client/index.ts';
import type { ApiClient } from '../api-client.ts';
import { type ApiFlags, durationMs, makeClient, QUERY_TIMEOUT, withApiOptions } from '../api-command.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { plural } from '../format.ts';
import { pickMember } from '../lookup.ts';
import { note, show } from '../output.ts';
import { noteVolumes } from '../volume-notes.ts';

const POLL_MS = 200;

export function registerDrain(program: Command): void {
  withApiOptions(program.command('drain <node>'), { patient: true })
    .description('stop scheduling on a node and wait for its runs to finish')
    .addHelpText('after', HELP)
    .action(drain);
}

export function registerUndrain(program: Command): void {
  withApiOptions(program.command('undrain <node>'))
    .description('resume scheduling on a drained node')
    .action(undrain);
}

const HELP = `
A drained master transfers leadership. The node stays drained, even across
restarts, until "fsched undrain". After --timeout the command exits with 7 and
the node continues to drain.`;

const setDrained = (client: ApiClient, id: string, drained: boolean) =>
  client.post('/cluster/workers/{id}/drain', { path: { id }, body: { drained } });

async function undrain(wanted: string, flags: ApiFlags): Promise<void> {
  const client = makeClient(flags);
  const member = pickMember((await client.get('/cluster')).members, wanted, 'change');
  const answer = await setDrained(client, member.id, false);
  show(flags, answer, () => [`${member.name} accepts runs again`]);
}

async function drain(wanted: string, flags: ApiFlags): Promise<void> {
  // Here --timeout limits the whole drain, not each request.
  const client = makeClient({ ...flags, timeout: QUERY_TIMEOUT });
  const before = await client.get('/cluster');
  const { id, name } = pickMember(before.members, wanted, 'change');
  await setDrained(client, id, true);
  await noteVolumes(
    client,
    (each) => each.node_id === id && each.function_name !== null,
    (names) =>
      `these volumes stay on ${name}, so their functions are down until you undrain it or move them (see "fsched volume import --help"): ${names}`,
  );
  const obstacleNow = (cluster: Cluster): string | null => obstacleTo(cluster, id);
  const limitMs =
    flags.timeout === undefined ? Number.POSITIVE_INFINITY : durationMs('--timeout', flags.timeout);
  let reported: string | null = null;
  const after = await pollCluster(client, limitMs, (cluster) => {
    const obstacle = obstacleNow(cluster);
    if (obstacle !== reported && obstacle !== null) note(`${name} ${obstacle}`);
    reported = obstacle;
    return obstacle === null;
  });
  const left = obstacleNow(after);
  if (left !== null)
    throw new CliError(EXIT.TIMED_OUT, `${name} ${left}; it stays drained, so check again later`);
  const member = after.members.find((each) => each.id === id);
  show(flags, member, () => [`${name} is drained: ${verdictOn(after, id)}`]);
}

/** The voters besides `id` that count towards a quorum. */
const otherVoters = ({ members, voters }: Cluster, id: string): Worker[] =>
  members.filter((each) => each.id !== id && voters.includes(each.id) && each.alive && !each.stalled);

/** The `runs` of a drained member include its budgets of resident processes. */
export function workOf({ runs, instances = [] }: Pick<Worker, 'runs' | 'instances'>): string {
  return runs > instances.length ? plural(runs - instances.length, 'run') : 'workers or instances';
}

/** Returns a phrase that says why the member is not drained yet, or null if it is drained. */
export function obstacleTo(cluster: Cluster, id: string): string | null {
  const member = cluster.members.find((each) => each.id === id);
  if (member === undefined) return null;
  if (member.runs > 0) return `still has ${workOf(member)}`;
  const hasSuccessor = otherVoters(cluster, id).some((each) => !each.drained);
  return cluster.master === id && hasSuccessor ? 'is still transferring leadership' : null;
}

/** Says whether the cluster keeps its quorum without this member. */
export function verdictOn(cluster: Cluster, id: string): string {
  const { voters } = cluster;
  const others = otherVoters(cluster, id).length;
  const needed = Math.floor(voters.length / 2) + 1;
  return !voters.includes(id) || others >= needed
    ? 'it is safe to stop it'
    : `stopping it loses the quorum, because only ${others} of ${voters.length} voters would remain`;
}

/**
 * Polls the cluster until `isDone` is true or `limitMs` has passed, even during elections. Returns the cluster state.
 */
export async function pollCluster(
  client: ApiClient,
  limitMs: number,
  isDone: (cluster: Cluster) => boolean,
): Promise<Cluster> {
  for (const startMs = performance.now(); ;) {
    const isLast = performance.now() - startMs >= limitMs;
    try {
      const cluster = await client.get('/cluster');
      if (isDone(cluster) || isLast) return cluster;
    } catch (error) {
      if (isLast || !(error instanceof CliError) || error.exitCode !== EXIT.NO_MASTER) throw error;
    }
    await sleep(POLL_MS);
  }
}
