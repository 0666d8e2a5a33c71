import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from 'commander';
import type { Cluster, Worker } from '../../client/index.ts';
import type { ApiClient } from '../api-client.ts';
import { type ApiFlags, durationMs, makeClient, QUERY_TIMEOUT, withApiOptions } from '../api-command.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { plural } from '../format.ts';
import { pickMember } from '../lookup.ts';
import { note, show } from '../output.ts';

const POLL_MS = 200;

export function registerDrain(program: Command): void {
  withApiOptions(program.command('drain <node>'), { patient: true })
    .description('move all work off a node, and wait until it is safe to stop')
    .addHelpText('after', HELP)
    .action(drain);
}

export function registerUndrain(program: Command): void {
  withApiOptions(program.command('undrain <node>'))
    .description('resume scheduling on a drained node')
    .action(undrain);
}

const HELP = `
The command exits with 1 if a function or the quorum still needs the node, and
with 7 after --timeout. In both cases the node continues to drain. It stays
drained, even across restarts, until "fsched undrain".`;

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
  const limitMs =
    flags.timeout === undefined ? Number.POSITIVE_INFINITY : durationMs('--timeout', flags.timeout);
  await setDrained(client, id, true);
  let reported: string | null = null;
  const after = await pollCluster(client, limitMs, (cluster) => {
    const awaited = awaitedOn(cluster, id);
    if (awaited !== reported && awaited !== null) note(`${name} ${awaited}`);
    reported = awaited;
    return awaited === null;
  });
  const member = after.members.find((each) => each.id === id);
  if (member?.drained === false) throw new CliError(EXIT.FAILED, `${name} was undrained, so do not stop it`);
  const obstacles = [...(member?.drain?.obstacles ?? []), ...quorumObstacle(after, id)];
  const list = obstacles.map((each) => `\n${each}`).join('');
  const awaited = awaitedOn(after, id);
  if (awaited !== null)
    throw new CliError(EXIT.TIMED_OUT, `${name} ${awaited}; it stays drained, so check again later${list}`);
  if (obstacles.length > 0)
    throw new CliError(
      EXIT.FAILED,
      `do not stop ${name} yet; it stays drained until "fsched undrain":${list}`,
    );
  show(flags, member, () => [`${name} is drained: it is safe to stop it`]);
}

/** The voters besides `id` that count towards a quorum. */
const otherVoters = ({ members, voters }: Cluster, id: string): Worker[] =>
  members.filter((each) => each.id !== id && voters.includes(each.id) && each.alive && !each.stalled);

/** The `runs` of a drained member include its budgets of resident processes. */
export function workOf({ runs, instances = [] }: Pick<Worker, 'runs' | 'instances'>): string {
  return runs > instances.length ? plural(runs - instances.length, 'run') : 'workers or instances';
}

/** Returns a phrase that says what the drain waits for, or null if waiting would not help. */
function awaitedOn(cluster: Cluster, id: string): string | null {
  const member = cluster.members.find((each) => each.id === id);
  if (!member?.drained) return null;
  // A master of an earlier release reports only the runs.
  if (member.drain?.in_progress ?? member.runs > 0)
    return member.runs > 0 ? `still has ${workOf(member)}` : 'is waiting for its work to start elsewhere';
  const hasSuccessor = otherVoters(cluster, id).some((each) => !each.drained);
  return cluster.master === id && hasSuccessor ? 'is still transferring leadership' : null;
}

/** Empty if the cluster keeps its quorum without this member, and without the other drained ones. */
function quorumObstacle(cluster: Cluster, id: string): string[] {
  const { voters } = cluster;
  const others = otherVoters(cluster, id);
  const drained = others.filter((each) => each.drained).map(({ name }) => name);
  const needed = Math.floor(voters.length / 2) + 1;
  if (!voters.includes(id) || others.length - drained.length >= needed) return [];
  return [
    others.length < needed
      ? `stopping it loses the quorum, because only ${others.length} of ${voters.length} voters would remain`
      : `stopping it loses the quorum if the other drained voters stop too (${drained.join(', ')}); run "fsched undrain ${drained[0]}" first`,
  ];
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
