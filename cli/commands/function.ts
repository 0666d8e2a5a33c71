import type { Command } from 'commander';
import type { FunctionResources, FunctionSummary } from '../../client/index.ts';
import { deletionWarnings, ownedFacts } from '../../node/api/ui/shared/resource-text.ts';
import { printable } from '../../protocols/schema/text.ts';
import type { ApiClient } from '../api-client.ts';
import { type ApiFlags, makeClient, wholeNumber, withApiOptions } from '../api-command.ts';
import { confirm } from '../confirm.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { firstOf, truncationNote } from '../lookup.ts';
import { note, show } from '../output.ts';
import { type Column, formatPairs, formatTable, type Pair, withTenantColumn } from '../table.ts';
import { noteVolumes } from '../volume-notes.ts';
import { describeVersion } from './task.ts';

const MORE = `
CALLS and ERRORS cover the direct calls of the last 15 minutes; "fsched runs"
lists durable ones. "fsched task list" lists the versions of all functions, and
"fsched task delete NAME@VERSION" deletes one.`;

const DELETE_HELP = `
This also cancels the function's unfinished runs, and stops its instances and
workers. Volumes, routes, projects and finished runs remain. If the command
is interrupted, repeat it. Without a terminal, it needs --yes.`;

export function registerFunction(program: Command): void {
  const command = program.command('function').description('list, show or delete functions');
  withApiOptions(command.command('list', { isDefault: true }))
    .description('list functions with their health, recent calls and URL')
    .option('--limit <n>', 'maximum number of entries to list', '100')
    .addHelpText('after', MORE)
    .action(list);
  withApiOptions(command.command('show <function>'))
    .description("show a function's health, versions, triggers and settings")
    .action(showFunction);
  withApiOptions(command.command('delete <function>'), { patient: true })
    .description('delete a function with all its versions, aliases, schedules, triggers and domains')
    .option('--yes', 'do not ask for confirmation')
    .addHelpText('after', DELETE_HELP)
    .action(remove);
}

const COLUMNS: readonly Column<FunctionSummary>[] = [
  { title: 'NAME', value: ({ name }) => name },
  { title: 'VERSION', value: ({ version }) => String(version), align: 'right' },
  { title: 'KIND', value: ({ kind }) => kind },
  { title: 'HEALTH', value: ({ health }) => health },
  { title: 'CALLS', value: ({ calls }) => String(calls), align: 'right' },
  { title: 'ERRORS', value: ({ errors }) => String(errors), align: 'right' },
];

/** A URL is never truncated, because it would no longer work. */
const URL_COLUMN: Column<FunctionSummary> = { title: 'URL', value: ({ url }) => url ?? '-' };

function noteUnreachable(nodes: readonly string[]): void {
  for (const node of nodes) note(`node ${node} did not respond, so its calls are not counted`);
}

async function list(flags: ApiFlags & { readonly limit: string }): Promise<void> {
  const client = makeClient(flags);
  const answer = await firstOf('functions', wholeNumber('--limit', flags.limit), (query) =>
    client.get('/functions', { query }),
  );
  noteUnreachable(answer.unreachable);
  show(flags, answer, ({ functions, total }) =>
    functions.length === 0
      ? ['no functions yet: "fsched deploy PATH" creates one']
      : [
          ...formatTable(functions, [...withTenantColumn(functions, COLUMNS), URL_COLUMN]),
          ...truncationNote(total, functions.length),
        ],
  );
}

function fetchResources(client: ApiClient, name: string): Promise<FunctionResources> {
  // URLs drop these path segments.
  if (['', '.', '..'].includes(name))
    throw new CliError(EXIT.USAGE, `a URL cannot name the function "${name}": use "fsched task"`);
  return client.get('/functions/{name}/resources', { path: { name } });
}

async function showFunction(name: string, flags: ApiFlags): Promise<void> {
  const client = makeClient(flags);
  const resources = await fetchResources(client, name);
  const { functions, unreachable } = await client.get('/functions', { query: { name } });
  const [summary] = functions;
  if (summary === undefined) throw new CliError(EXIT.NOT_FOUND, `${name} was deleted meanwhile`);
  const task = await client.get('/tasks/{task_id}', { path: { task_id: summary.task_id } });
  noteUnreachable(unreachable);
  const { route_sets: routeSets, functions: senders, projects } = resources.named_by;
  const pairs: readonly Pair[] = [
    ['function', `${name}@${summary.version}, ${summary.kind}`],
    ['health', [summary.health, ...summary.problems].join('; ')],
    ['calls', `${summary.calls} direct in the last 15 minutes, ${summary.errors} failed`],
    ['placement', summary.placement ?? ''],
    ['url', [task.settings?.url, summary.url].filter(Boolean).join(', ')],
    ...ownedFacts(resources),
    ['routes', routeSets.join(', ')],
    ['destination of', senders.join(', ')],
    ['project', projects.join(', ')],
  ];
  // The command of a handler or a server is internal to its runtime.
  const hidden = summary.kind === 'program' ? ['url'] : ['url', 'command'];
  const settings = describeVersion(task).filter(([label]) => !hidden.includes(label));
  show(flags, { ...summary, resources, task }, () =>
    formatPairs([...pairs.filter(([, value]) => value !== ''), ...settings]),
  );
}

const describeOwned = (resources: FunctionResources): readonly string[] =>
  formatPairs(ownedFacts(resources)).map((line) => `  ${line}`);

async function remove(name: string, flags: ApiFlags & { readonly yes?: true }): Promise<void> {
  const client = makeClient(flags);
  const resources = await fetchResources(client, name);
  if (!flags.yes) {
    note(`this deletes ${name} of tenant ${resources.tenant}, with:`);
    for (const line of describeOwned(resources)) process.stderr.write(`${printable(line)}\n`);
    for (const warning of deletionWarnings(resources)) note(`warning: ${warning}`);
    await confirm(`delete ${name}?`, 'nothing was deleted');
  }
  // Afterwards, a volume no longer names its function.
  await noteVolumes(
    client,
    (each) => each.function_name === name && each.tenant === resources.tenant,
    (names) => `these volumes remain with their files, until "fsched volume delete": ${names}`,
  );
  const deleted = await client.delete('/functions/{name}', { path: { name } });
  show(flags, deleted, () => [`deleted ${name}, with:`, ...describeOwned(deleted)]);
  if (flags.yes) for (const warning of deletionWarnings(deleted)) note(`warning: ${warning}`);
}
