import type { Command } from 'commander';
import type { FunctionStats, InstanceList } from '../../client/index.ts';
import {
  describeState,
  describeWakes,
  formatMask,
  type RestingInstance,
} from '../../node/api/ui/shared/call-text.ts';
import type { ApiClient } from '../api-client.ts';
import { type ApiFlags, makeClient, withApiOptions } from '../api-command.ts';
import { formatAge, formatBytes, formatSeconds, plural } from '../format.ts';
import { isTooShort, notFound, pickById, SHORTEST_ID, type WantedId } from '../ids.ts';
import { note, show } from '../output.ts';
import { type Column, formatTable, withTenantColumn } from '../table.ts';

const MORE = `
An instance is a handler process. The list includes those of deleted functions
that still have calls. CALLS counts its finished calls and runs. BUSY counts
those in progress, if an instance has several. CPU is its CPU time so far.
"fsched stats NAME" shows the cache that each one has.

Example:
  fsched instances stop 3f1c9a52`;

export function registerInstances(program: Command): void {
  const instances = withApiOptions(program.command('instances'))
    .description('list and stop handler processes')
    .addHelpText('after', MORE)
    .action(list);
  withApiOptions(instances.command('list')).description('list the instances of all functions').action(list);
  withApiOptions(instances.command('stop <instance>'))
    .description('kill an instance; its calls in progress fail')
    .action(stop);
}

type Instance = InstanceList['instances'][number];
type Placed = Pick<FunctionStats['instances'][number], 'id' | 'ways' | 'cache'>;

export const ID_COLUMN: Column<Placed> = {
  title: 'INSTANCE',
  value: ({ id }) => id.slice(0, SHORTEST_ID.instance),
};

const TYPE_COLUMN: Column<Instance> = { title: 'WORKER', value: ({ process_type: type }) => type ?? '-' };

const BUSY_COLUMN: Column<Instance> = {
  title: 'BUSY',
  value: ({ calls }) => String(calls ?? '-'),
  align: 'right',
};

export const CACHE_COLUMNS: readonly Column<Placed>[] = [
  { title: 'CLASS', value: ({ cache }) => cache?.class ?? '-' },
  { title: 'WAYS', value: ({ ways, cache }) => String(cache?.ways ?? ways), align: 'right' },
  { title: 'MASK', value: ({ cache }) => formatMask(cache?.mask ?? null), align: 'right' },
  { title: 'ENFORCEMENT', value: ({ cache }) => cache?.enforcement ?? '-' },
];

/** The wakes from swap have a column only if there was one. */
export const stateColumns = (instances: readonly RestingInstance[]): Column<RestingInstance>[] => [
  { title: 'STATE', value: describeState },
  ...(instances.some(({ wakes }) => wakes !== undefined) ? [{ title: 'WAKES', value: describeWakes }] : []),
];

const nameOf = ({ function_name: name, version }: Instance): string =>
  version === null ? `${name} (deleted)` : `${name}@${version}`;

async function fetchInstances(client: ApiClient): Promise<InstanceList> {
  const listed = await client.get('/instances');
  for (const node of listed.unreachable) note(`node ${node} did not respond, so its instances are missing`);
  return listed;
}

async function list(flags: ApiFlags): Promise<void> {
  const listed = await fetchInstances(makeClient(flags));
  const columns: readonly Column<Instance>[] = [
    ID_COLUMN,
    { title: 'FUNCTION', value: nameOf, cut: 'middle', minWidth: 12 },
    ...(listed.instances.some(({ process_type: type }) => type !== undefined) ? [TYPE_COLUMN] : []),
    ...stateColumns(listed.instances),
    { title: 'CALLS', value: ({ finished_calls: calls }) => String(calls ?? '-'), align: 'right' },
    ...(listed.instances.some(({ calls }) => (calls ?? 0) > 1) ? [BUSY_COLUMN] : []),
    {
      title: 'MEMORY',
      value: ({ memory_bytes: bytes }) => (bytes === undefined ? '-' : formatBytes(bytes)),
      align: 'right',
    },
    {
      title: 'CPU',
      value: ({ cpu_seconds: seconds }) => (seconds === undefined ? '-' : formatSeconds(seconds)),
      align: 'right',
    },
    { title: 'NODE', value: ({ node }) => node, cut: 'end' },
    { title: 'STARTED', value: ({ created_at: at }) => formatAge(Date.now() - Date.parse(at)) },
  ];
  show(flags, listed, ({ instances }) =>
    instances.length === 0 ? ['no instances'] : formatTable(instances, withTenantColumn(instances, columns)),
  );
}

async function stop(text: string, flags: ApiFlags): Promise<void> {
  const client = makeClient(flags);
  const { instances } = await fetchInstances(client);
  const wanted: WantedId = { kind: 'instance', text, purpose: 'change' };
  const found = pickById(wanted, instances, ({ id }) => id);
  if (found === null && isTooShort(wanted)) throw notFound(wanted, '"fsched instances" lists them');
  // If nothing matches, the server says whether the instance is unknown or its node is unreachable.
  const id = found?.id ?? text;
  const stopped = await client.delete('/instances/{instance_id}', { path: { instance_id: id } });
  show(flags, stopped, ({ node, calls }) => [
    `stopped instance ${id.slice(0, SHORTEST_ID.instance)} of ${nameOf(stopped)} on ${node}, with ${plural(calls ?? 0, 'call')} in progress`,
  ]);
}
