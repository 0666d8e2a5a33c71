import type { Command } from 'commander';
import type { Tenant, TenantLimits, TenantRequest } from '../../client/index.ts';
import { type ApiFlags, makeClient, sizeBytes, wholeNumber, withApiOptions } from '../api-command.ts';
import { formatBytes } from '../format.ts';
import { describeNetwork, networkOf } from '../network-rules.ts';
import { note, show } from '../output.ts';
import { describeRetention, type RetentionFlags, retentionOf, withRetentionOptions } from '../retention.ts';
import { type Column, formatTable } from '../table.ts';

const MORE = `
When ways are scarce, tenants share them in proportion to their weights.
acme.web is a sub-tenant of acme: it gets part of acme's share and counts toward
acme's limits. A tenant's token (fsched token create --of NAME) can access only
that tenant and its sub-tenants. Each limit is a number, or none.
TODAY is way-seconds. CALLS and CPU are totals, and MEMORY is in use now.

--network lists what functions with network access may reach: public, addresses,
ranges, NAME:PORT and *.DOMAIN:PORT. A leading + adds to the list, none allows
nothing, and host removes the rules.

Examples:
  fsched tenants set acme --weight 3 --runs 64
  fsched tenants set acme --network public,127.0.0.1:5432,10.0.3.0/24`;

export function registerTenants(program: Command): void {
  const tenants = withApiOptions(program.command('tenants'))
    .description('manage tenants and their quotas')
    .addHelpText('after', MORE)
    .action(list);
  withApiOptions(tenants.command('list'))
    .description('list tenants with their quotas and usage')
    .action(list);
  withRetentionOptions(withApiOptions(tenants.command('set <name>')))
    .description('create a tenant, or update the given settings')
    .option('--weight <n>', 'fair-share weight (1 for a new tenant)')
    .option('--runs <limit>', 'maximum concurrent runs')
    .option('--ways <limit>', 'maximum ways allocated at a time')
    .option('--way-seconds <limit>', 'maximum way-seconds per day (UTC)')
    .option('--queued <limit>', 'maximum queued runs')
    .option('--stored <limit>', 'storage quota for files, such as 2GiB')
    .option(
      '--network <rules>',
      'allowed destinations, such as public,127.0.0.1:5432',
      (value: string, earlier: readonly string[] = []) => [...earlier, value],
    )
    .action(set);
  withApiOptions(tenants.command('delete <name>'))
    .description('delete a tenant that has no sub-tenants, tasks or runs')
    .action(remove);
}

interface SetFlags extends ApiFlags, RetentionFlags {
  readonly weight?: string;
  readonly runs?: string;
  readonly ways?: string;
  readonly waySeconds?: string;
  readonly queued?: string;
  readonly stored?: string;
  readonly network?: readonly string[];
}

/** Formats usage and its limit, such as "3 of 10". */
const of = (has: number | string, most: number | null, shown = String(most)): string =>
  most === null ? String(has) : `${has} of ${shown}`;

export const TENANT_COLUMNS: readonly Column<Tenant>[] = [
  { title: 'TENANT', value: ({ name }) => name, cut: 'end' },
  { title: 'WEIGHT', value: ({ weight }) => String(weight), align: 'right' },
  { title: 'RUNS', value: ({ running, limits }) => of(running, limits.runs), align: 'right' },
  { title: 'WAYS', value: ({ ways, limits }) => of(ways, limits.ways), align: 'right' },
  { title: 'QUEUED', value: ({ queued, limits }) => of(queued, limits.queued), align: 'right' },
  {
    title: 'TODAY',
    value: ({ way_seconds_today: today, limits }) => of(Math.round(today), limits.way_seconds_per_day),
    align: 'right',
  },
  { title: 'CALLS', value: ({ calls = 0 }) => String(calls), align: 'right' },
  { title: 'CPU', value: ({ cpu_seconds: seconds = 0 }) => `${Math.round(seconds)} s`, align: 'right' },
  {
    title: 'MEMORY',
    value: ({ memory_bytes: bytes }) => (bytes === undefined ? '' : formatBytes(bytes)),
    align: 'right',
  },
  {
    title: 'FILES',
    value: ({ stored_bytes: stored, limits }) =>
      of(formatBytes(stored), limits.stored_bytes, formatBytes(limits.stored_bytes ?? 0)),
    align: 'right',
  },
];

async function list(flags: ApiFlags): Promise<void> {
  const answer = await makeClient(flags).get('/tenants');
  show(flags, answer, ({ tenants }) => [
    ...formatTable(tenants, TENANT_COLUMNS),
    ...tenants.flatMap(describeRetention),
    ...tenants.flatMap((tenant) => describeNetwork(tenant, tenants)),
  ]);
}

async function set(name: string, flags: SetFlags): Promise<void> {
  const client = makeClient(flags);
  const { tenants } = await client.get('/tenants');
  const known = tenants.find((tenant) => tenant.name === name);
  const body: TenantRequest = {
    weight: flags.weight === undefined ? (known?.weight ?? 1) : wholeNumber('--weight', flags.weight),
    ...retentionOf(flags, known?.retention),
    ...networkOf(flags.network, known?.network),
    limits: {
      ...known?.limits,
      ...limit('runs', '--runs', flags.runs),
      ...limit('ways', '--ways', flags.ways),
      ...limit('way_seconds_per_day', '--way-seconds', flags.waySeconds),
      ...limit('queued', '--queued', flags.queued),
      ...limit('stored_bytes', '--stored', flags.stored, sizeBytes),
    },
  };
  const made = await client.put('/tenants/{name}', { path: { name }, body });
  show(flags, made, (tenant) => [
    // Only a listing measures the memory.
    ...formatTable(
      [tenant],
      TENANT_COLUMNS.filter(({ title }) => title !== 'MEMORY'),
    ),
    ...describeRetention(tenant),
    ...describeNetwork(tenant, tenants),
  ]);
  for (const warning of made.warnings ?? []) note(warning);
}

function limit(
  field: keyof TenantLimits,
  flag: string,
  value: string | undefined,
  parse = wholeNumber,
): Partial<TenantLimits> {
  if (value === undefined) return {};
  return { [field]: value === 'none' ? null : parse(flag, value) };
}

async function remove(name: string, flags: ApiFlags): Promise<void> {
  const answer = await makeClient(flags).delete('/tenants/{name}', { path: { name } });
  show(flags, answer, ({ message }) => [message]);
}
