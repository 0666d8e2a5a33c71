import type { Command } from 'commander';
import type { Worker } from '../../client/index.ts';
import { type ApiFlags, makeClient, withApiOptions, withStaleOption } from '../api-command.ts';
import { formatBytes } from '../format.ts';
import { pickMember } from '../lookup.ts';
import { show } from '../output.ts';
import { type Column, formatTable } from '../table.ts';

export function registerWorkers(program: Command): void {
  const workers = withStaleOption(withApiOptions(program.command('workers')))
    .description('list, add or remove nodes; shows CPUs, memory, load and cache')
    .action(listWorkers);
  withApiOptions(workers.command('add <host>'))
    .description('invite a node that was started with a join token (HOST, HOST:PORT or multiaddr)')
    .action(addWorker);
  withApiOptions(workers.command('remove <id>'))
    .description('remove a node from the cluster (name, peer id or id prefix)')
    .action(removeWorker);
}

const known = <T>(value: T | null, show: (value: T) => string): string =>
  value === null ? '?' : show(value);

const COLUMNS: readonly Column<Worker>[] = [
  { title: 'NAME', value: (worker) => worker.name, cut: 'end' },
  { title: 'HOST', value: (worker) => worker.host, cut: 'end' },
  { title: 'STATE', value: (worker) => (worker.alive ? 'up' : 'down') },
  { title: 'CPUS', value: (worker) => known(worker.cpus, String), align: 'right' },
  { title: 'LOAD', value: (worker) => known(worker.load, (load) => load.toFixed(2)), align: 'right' },
  { title: 'FREE MEM', value: (worker) => known(worker.free_memory_bytes, formatBytes), align: 'right' },
  {
    title: 'FREE WAYS',
    value: (worker) => `${known(worker.free_ways, String)}/${known(worker.ways, String)}`,
    align: 'right',
  },
  { title: 'PEER ID', value: (worker) => worker.id, cut: 'middle' },
];

const fetchWorkers = (flags: ApiFlags) => makeClient(flags).get('/cluster/worker/list');

async function listWorkers(flags: ApiFlags): Promise<void> {
  show(flags, await fetchWorkers(flags), (workers) => formatTable(Object.values(workers), COLUMNS));
}

async function addWorker(host: string, flags: ApiFlags): Promise<void> {
  const answer = await makeClient(flags).post('/cluster/worker/add', { body: { host } });
  show(flags, answer, ({ message }) => [message]);
}

async function removeWorker(wanted: string, flags: ApiFlags): Promise<void> {
  const { id, name } = pickMember(Object.values(await fetchWorkers(flags)), wanted);
  const answer = await makeClient(flags).delete('/cluster/workers/{id}', { path: { id } });
  // Older nodes omit `revoked_tokens`.
  show(flags, answer, ({ revoked_tokens: revoked = [] }) => [
    `${name} (${id}) is no longer a member`,
    ...revoked.map((id) => `revoked join token ${id} so that the node cannot rejoin with it`),
  ]);
}
