import type { Command } from 'commander';
import type { Worker } from '../../client/index.ts';
import { type ApiFlags, makeClient, withApiOptions, withStaleOption } from '../api-command.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { pickMember } from '../lookup.ts';
import { show } from '../output.ts';
import { type Column, formatTable } from '../table.ts';
import { pollCluster } from './drain.ts';

export function registerMembers(program: Command): void {
  const members = withStaleOption(withApiOptions(program.command('members')))
    .description('list members with their role, health, replication lag and version')
    .action(listMembers);
  withApiOptions(members.command('transfer [node]'))
    .description('transfer leadership to another voter (name or peer id)')
    .action(transfer);
}

function healthOf({ alive, drained, runs, troubles }: Worker): string {
  if (!alive) return 'down';
  if (drained) return runs > 0 ? 'draining' : 'drained';
  return troubles.length > 0 ? 'troubled' : 'well';
}

const COLUMNS: readonly Column<Worker>[] = [
  { title: 'NAME', value: (member) => member.name, cut: 'end' },
  { title: 'ROLE', value: (member) => member.role },
  { title: 'HEALTH', value: healthOf },
  { title: 'LAG', value: ({ lag }) => (lag === null ? '?' : String(lag)), align: 'right' },
  { title: 'RUNS', value: ({ runs }) => String(runs), align: 'right' },
  { title: 'VERSION', value: ({ version }) => version ?? '?' },
  { title: 'PEER ID', value: (member) => member.id, cut: 'middle' },
];

async function listMembers(flags: ApiFlags): Promise<void> {
  const cluster = await makeClient(flags).get('/cluster');
  show(flags, cluster, ({ members }) => formatTable(members, COLUMNS));
}

/**
 * How long to wait for a leadership transfer. A failed transfer ends after one election timeout, and a new election
 * takes at most a few more timeouts.
 */
const TRANSFER_MS = 10_000;

async function transfer(wanted: string | undefined, flags: ApiFlags): Promise<void> {
  const client = makeClient(flags);
  const { members } = await client.get('/cluster');
  const to = wanted === undefined ? undefined : pickMember(members, wanted).id;
  const begun = await client.post('/cluster/master/transfer', { body: { to } });
  const after = await pollCluster(
    client,
    TRANSFER_MS,
    ({ master, term }) => master !== null && term > begun.term,
  );
  const nameOf = (id: string | null): string =>
    members.find((member) => member.id === id)?.name ?? String(id);
  if (after.term <= begun.term || after.master === null) {
    const still =
      after.master === null ? 'there is no master now' : `${nameOf(after.master)} is still master`;
    throw new CliError(EXIT.TIMED_OUT, `${nameOf(begun.to)} did not take over, and ${still}: see its log`);
  }
  show(flags, { master: after.master, term: after.term }, ({ master, term }) => [
    `${nameOf(master)} is master now, in term ${term}`,
  ]);
}
