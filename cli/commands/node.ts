/** `fsched node` and `fsched peers`. */

import type { Command } from 'commander';
import { type ApiFlags, makeClient, withApiOptions, withStaleOption } from '../api-command.ts';
import { confirm } from '../confirm.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { pickMember } from '../lookup.ts';
import { ALL_TITLES, nodeColumns, type Title } from '../node-columns.ts';
import { note, show } from '../output.ts';
import { formatPairs, formatTable } from '../table.ts';
import { removalWarning } from '../volume-notes.ts';
import { pollCluster } from './drain.ts';

export function registerNode(program: Command): void {
  const list = lister(['NAME', 'ROLE', 'HEALTH', 'LAG', 'RUNS', 'CPUS', 'LOAD', 'FREE MEM', 'VERSION']);
  const node = withStaleOption(withApiOptions(program.command('node')))
    .description('list, show, add or remove the nodes of the cluster')
    .action(list);
  withStaleOption(withApiOptions(node.command('list')))
    .description('list nodes with their role, health, replication lag and load')
    .action(list);
  withStaleOption(withApiOptions(node.command('show <node>')))
    .description('show a node with its address, peer id, cache and last heartbeat')
    .action(showNode);
  withApiOptions(node.command('add <host>'))
    .description('invite a node that was started with a join token (HOST, HOST:PORT or multiaddr)')
    .action(add);
  withApiOptions(node.command('remove <node>'))
    .description('remove a node from the cluster (name or peer id)')
    .option('--yes', 'do not ask if the node has volumes')
    .action(remove);
  withApiOptions(node.command('transfer [node]'))
    .description('transfer leadership to another voter (name or peer id)')
    .action(transfer);
}

export function registerPeers(program: Command): void {
  withApiOptions(program.command('peers'))
    .description('list nodes with their role, address and last heartbeat')
    .action(lister(['NAME', 'PEER ID', 'ROLE', 'STATE', 'SEEN', 'ADDRESS']));
}

function lister(titles: readonly Title[]): (flags: ApiFlags) => Promise<void> {
  return async (flags) => {
    const cluster = await makeClient(flags).get('/cluster');
    show(flags, cluster, ({ members }) => formatTable(members, nodeColumns(titles)));
  };
}

async function showNode(wanted: string, flags: ApiFlags): Promise<void> {
  const { members } = await makeClient(flags).get('/cluster');
  show(flags, pickMember(members, wanted, 'read'), (node) =>
    formatPairs(nodeColumns(ALL_TITLES).map(({ title, value }) => [title.toLowerCase(), value(node)])),
  );
}

async function add(host: string, flags: ApiFlags): Promise<void> {
  const answer = await makeClient(flags).post('/cluster/worker/add', { body: { host } });
  show(flags, answer, ({ message }) => [message]);
}

async function remove(wanted: string, flags: ApiFlags & { readonly yes?: true }): Promise<void> {
  const client = makeClient(flags);
  const { id, name } = pickMember(Object.values(await client.get('/cluster/worker/list')), wanted, 'change');
  // The selected tenant would hide the volumes of the others.
  const warning = await removalWarning(makeClient({ ...flags, tenant: null }), { id, name });
  if (warning !== null) note(warning);
  if (warning !== null && !flags.yes) await confirm(`Remove the node ${name}?`, 'nothing was removed');
  const answer = await client.delete('/cluster/workers/{id}', { path: { id } });
  show(flags, answer, ({ revoked_tokens: revoked }) => [
    `${name} (${id}) was removed from the cluster`,
    ...revoked.map((id) => `revoked join token ${id} so that the node cannot rejoin with it`),
  ]);
}

/**
 * How long to wait for a leadership transfer. A failed transfer ends after one election timeout, and a new election
 * takes at most a few more timeouts.
 */
const TRANSFER_MS = 10_000;

async function transfer(wanted: string | undefined, flags: ApiFlags): Promise<void> {
  const client = makeClient(flags);
  const { members } = await client.get('/cluster');
  const to = wanted === undefined ? undefined : pickMember(members, wanted, 'change').id;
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
