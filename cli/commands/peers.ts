import type { Command } from 'commander';
import type { Worker } from '../../client/index.ts';
import { type ApiFlags, makeClient, withApiOptions } from '../api-command.ts';
import { formatAge } from '../format.ts';
import { show } from '../output.ts';
import { type Column, formatTable } from '../table.ts';

export function registerPeers(program: Command): void {
  withApiOptions(program.command('peers'))
    .description('list mesh peers with their role, address and last heartbeat')
    .action(showPeers);
}

const COLUMNS: readonly Column<Worker>[] = [
  { title: 'NAME', value: (member) => member.name, cut: 'end' },
  { title: 'PEER ID', value: (member) => member.id, cut: 'middle', minWidth: 13 },
  { title: 'ROLE', value: (member) => member.role },
  { title: 'STATE', value: (member) => (member.alive ? 'up' : 'down') },
  {
    title: 'SEEN',
    // A node that is down is shown as seen at least 1 s ago, even if its connection broke just now.
    value: ({ alive, last_heard_seconds: seconds }) =>
      seconds === null ? 'never' : formatAge(Math.max(alive ? 0 : 1000, seconds * 1000)),
  },
  { title: 'ADDRESS', value: (member) => member.addresses[0] ?? member.host, cut: 'end' },
];

async function showPeers(flags: ApiFlags): Promise<void> {
  const cluster = await makeClient(flags).get('/cluster');
  show(flags, cluster, ({ members }) => formatTable(members, COLUMNS));
}
