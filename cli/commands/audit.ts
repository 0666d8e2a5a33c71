import type { Command } from 'commander';
import type { AuditTrail } from '../../client/index.ts';
import { isLoopback } from '../../node/base/net/addresses.ts';
import {
  type ApiFlags,
  ageMs,
  makeClient,
  refuseTenant,
  wholeNumber,
  withApiOptions,
} from '../api-command.ts';
import { formatMoment } from '../format.ts';
import { firstOf, nodeNames, truncationNote } from '../lookup.ts';
import { show } from '../output.ts';
import { type Column, formatTable } from '../table.ts';

export function registerAudit(program: Command): void {
  withApiOptions(program.command('audit'))
    .hook('preAction', refuseTenant)
    .description('show the audit log of privileged actions, newest first')
    .option('--limit <n>', 'maximum number of entries to list', '100')
    .option('--since <time>', 'start time (2025-01-31T12:00:00Z) or age (24h)')
    .action(showAudit);
}

interface AuditFlags extends ApiFlags {
  readonly limit: string;
  readonly since?: string;
}

type Entry = AuditTrail['entries'][number];

const CLIENT: Column<Entry> = { title: 'CLIENT', value: ({ client_address }) => client_address ?? '-' };

const columnsOf = (entries: readonly Entry[], nameOf: (node: string) => string): readonly Column<Entry>[] => [
  { title: 'TIME', value: ({ at }) => formatMoment(at) },
  { title: 'CALLER', value: ({ who, token_id: id }) => (id === null ? who : `${who} (${id})`), cut: 'end' },
  // Local callers alone do not justify the width that the column takes from the others.
  ...(entries.some(({ client_address: address }) => address !== undefined && !isLoopback(address))
    ? [CLIENT]
    : []),
  { title: 'NODE', value: ({ node }) => nameOf(node), cut: 'end' },
  { title: 'ACTION', value: ({ action }) => action, cut: 'end' },
  { title: 'TARGET', value: ({ subject }) => subject, cut: 'middle' },
];

async function showAudit(flags: AuditFlags): Promise<void> {
  const limit = wholeNumber('--limit', flags.limit);
  const since = flags.since && timestampOf(flags.since);
  const client = makeClient(flags);
  const trail = await firstOf('entries', limit, (page) =>
    client.get('/audit', { query: { since, ...page } }),
  );
  const nameOf = flags.json ? String : await nodeNames(client);
  show(flags, trail, ({ entries, total }) =>
    entries.length === 0
      ? ['nothing']
      : [...formatTable(entries, columnsOf(entries, nameOf)), ...truncationNote(total, entries.length)],
  );
}

/** Converts an age to a timestamp. A timestamp is passed on for the node to validate. */
const timestampOf = (since: string): string =>
  /^\d{4}-/.test(since) ? since : new Date(Date.now() - ageMs('--since', since)).toISOString();
