import { openAsBlob } from 'node:fs';
import { basename } from 'node:path';
import type { Command } from 'commander';
import type { Task, TaskDetail } from '../../client/index.ts';
import { readInteger } from '../../protocols/input/number.ts';
import { parseAlias } from '../../protocols/schema/alias.ts';
import { expected, isValid } from '../../protocols/schema/check.ts';
import { MaxRunning } from '../../protocols/schema/task.ts';
import type { ApiClient } from '../api-client.ts';
import {
  type ApiFlags,
  makeClient,
  type NeedsFlags,
  needsOf,
  wholeNumber,
  withApiOptions,
  withNeedsOptions,
  withStaleOption,
} from '../api-command.ts';
import type { Headers } from '../api-request.ts';
import { makeForm } from '../api-request.ts';
import { confirm } from '../confirm.ts';
import { describeNeeds } from '../describe-needs.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { formatAge, formatBytes } from '../format.ts';
import { describeFunction, settingsOf, UPLOAD_SETTINGS, withSettingsOptions } from '../function-settings.ts';
import { type Purpose, SHORTEST_ID } from '../ids.ts';
import { findTask, firstTasks, truncationNote } from '../lookup.ts';
import { fetchEphemeral, fetchLostVolumes, reportLosses } from '../losses.ts';
import { note, show, showProgress } from '../output.ts';
import { describeProfile } from '../profile-table.ts';
import { readSecrets, type SecretFlags, secretOption } from '../secrets.ts';
import { type Column, formatPairs, formatTable, type Pair, withTenantColumn, wrap } from '../table.ts';
import { checkReadable, throughElections } from '../upload.ts';

export function registerTask(program: Command): void {
  const task = program
    .command('task')
    .description('manage tasks: single versions of functions, and uploaded programs');
  withSettingsOptions(
    withNeedsOptions(withApiOptions(task.command('upload <file>'), { patient: true })),
    UPLOAD_SETTINGS,
  )
    .description('upload a file; prints the id of the new task')
    .option('--name <name>', "function name for submit (default: the file's name without extension)")
    .option('--command <command>', 'command that starts the file (default: by its extension or #! line)')
    .option('--entry <path>', 'program to start inside an archive (.tar, .tar.gz, .tgz, .zip)')
    .option('--warm <n>', 'pre-warmed interpreters on each node that recently ran the task (default: 0)')
    .option('--max-running <n>', 'concurrency limit of the function in the cluster (default: unchanged)')
    .addOption(secretOption())
    .action(upload);
  withStaleOption(withApiOptions(task.command('list')))
    .description('list tasks, newest first')
    .option('--limit <n>', 'maximum number of entries to list', '100')
    .action(list);
  withStaleOption(withApiOptions(task.command('show <task>')))
    .description('show a task and its profiles (id, id prefix, NAME or NAME@VERSION)')
    .action(showTask);
  withApiOptions(task.command('limit <task> <runs>'))
    .description("set a function's cluster-wide concurrency limit (a number, or none)")
    .action(limitTask);
  withApiOptions(task.command('delete <task>'))
    .description('delete one version of a function; a bare NAME means the newest')
    .option('--force', "cancel the task's unfinished runs (default: fail if there are any)")
    .option('--yes', 'do not ask before the function loses a volume or a domain')
    .action(deleteTask);
}

interface UploadFlags extends ApiFlags, NeedsFlags, SecretFlags {
  readonly name?: string;
  readonly command?: string;
  readonly entry?: string;
  readonly warm?: string;
  readonly maxRunning?: string;
}

async function upload(file: string, flags: UploadFlags): Promise<void> {
  const client = makeClient(flags);
  await checkReadable(file);
  const content = await openAsBlob(file);
  const secrets = await readSecrets(flags);
  const { name, command, entry, warm, maxRunning: max_running } = flags;
  const { environment, ...given } = settingsOf(flags, UPLOAD_SETTINGS);
  const settings = Object.keys(given).length > 0 ? given : undefined;
  const form = await makeForm(
    { name, command, entry, environment, warm, max_running, secrets, settings, ...needsOf(flags) },
    basename(file),
    content,
  );
  const done = showProgress(() => `uploading ${basename(file)} (${formatBytes(content.size)})`);
  const send = () => client.post('/controller/task/new', { body: form });
  // Do not retry an upload with secrets: each attempt creates a new task, and the first may have been committed.
  const answer = await (secrets === undefined ? throughElections(send) : send()).finally(done);
  for (const warning of answer.warnings ?? []) note(`warning: ${warning}`);
  show(flags, answer, ({ task_id: id }) => [id]);
}

const COLUMNS: readonly Column<Task>[] = [
  { title: 'TASK', value: (task) => task.task_id, cut: 'middle', minWidth: SHORTEST_ID.task + 1 },
  { title: 'FUNCTION', value: (task) => `${task.name}@${task.version}`, cut: 'middle' },
  { title: 'FILE', value: (task) => task.file_name, cut: 'end' },
  { title: 'SIZE', value: (task) => formatBytes(task.size), align: 'right' },
  { title: 'COMMAND', value: (task) => task.command ?? '', cut: 'end' },
  { title: 'CREATED', value: (task) => formatAge(Date.now() - Date.parse(task.created_at)) },
];

async function list(flags: ApiFlags & { readonly limit: string }): Promise<void> {
  const answer = await firstTasks(makeClient(flags), wholeNumber('--limit', flags.limit));
  show(flags, answer, ({ tasks, total }) =>
    tasks.length === 0
      ? ['no tasks yet: "fsched deploy PATH" creates one']
      : [...formatTable(tasks, withTenantColumn(tasks, COLUMNS)), ...truncationNote(total, tasks.length)],
  );
}

const pathTo = async (client: ApiClient, wanted: string, purpose: Purpose) => {
  const { task_id } = await findTask(client, wanted, purpose);
  return { task_id };
};

async function showTask(wanted: string, flags: ApiFlags): Promise<void> {
  const client = makeClient(flags);
  const path = await pathTo(client, wanted, 'read');
  show(flags, await client.get('/tasks/{task_id}', { path }), describe);
}

const saysLimit = ({ max_running: most }: Task): string =>
  most === null ? 'no concurrency limit' : `${most} runs at a time`;

async function limitTask(wanted: string, runs: string, flags: ApiFlags): Promise<void> {
  const parsed = readInteger(runs);
  const most = runs === 'none' ? null : parsed.ok ? parsed.value : Number.NaN;
  if (most !== null && !isValid(MaxRunning, most))
    throw new CliError(EXIT.USAGE, `runs must be ${expected(MaxRunning)}, or none`);
  const client = makeClient(flags);
  const path = await pathTo(client, wanted, 'change');
  const answer = await client.put('/tasks/{task_id}/limits', { path, body: { max_running: most } });
  show(flags, answer, (task) => [`${task.name}: ${saysLimit(task)}`]);
}

const DELETE_ALL = '"fsched function delete" deletes all versions';

async function deleteTask(
  wanted: string,
  flags: ApiFlags & { readonly force?: true; readonly yes?: true },
): Promise<void> {
  const client = makeClient(flags);
  const { task_id, name, version, tenant } = await findTask(client, wanted, 'change');
  if (parseAlias(wanted)?.functionName === name)
    throw new CliError(
      EXIT.USAGE,
      `${wanted} is an alias: "fsched alias remove ${wanted}" deletes it, and NAME@VERSION selects a version`,
    );
  const headers: Headers = tenant ? { 'fsched-tenant': tenant } : {};
  const { ephemeral_files: found = [] } = await fetchEphemeral(client, name, headers);
  // The files are those of the newest version.
  const newest = found.length > 0 && (await client.get('/functions/{name}', { path: { name }, headers }));
  const lost = {
    ...(await fetchLostVolumes(client, name, { delete: version }, headers)),
    ephemeral_files: newest && newest.version === version ? found : [],
  };
  if (reportLosses(lost, note) && !flags.yes) await confirm('delete anyway?', 'nothing was deleted');
  const answer = await client.delete('/tasks/{task_id}', {
    path: { task_id },
    query: { force: flags.force },
  });
  show(flags, answer, ({ newest_version: newest, cancelled_runs: cancelled }) => [
    `task ${task_id} (${name}@${version}) deleted`,
    ...(cancelled.length === 0 ? [] : [`runs cancelled: ${cancelled.length}`]),
    ...(newest === null ? [`${name} has no other version`] : []),
    ...(newest ? [`${name}@${newest} ${newest < version ? 'now' : 'still'} serves; ${DELETE_ALL}`] : []),
  ]);
}

/** The code and settings of a version. */
export const describeVersion = (task: TaskDetail): readonly Pair[] => [
  ...(task.tenant === 'default' ? [] : [['tenant', task.tenant] as const]),
  ['file', `${task.file_name}, ${formatBytes(task.size)}`],
  ['sha256', task.sha256],
  ['command', task.command ?? 'none: give --command when you run it'],
  ...(task.entry === null || task.deployment?.handler
    ? []
    : [['starts', `${task.entry} in the archive`] as const]),
  ...Object.entries(task.environment).map(([name, value]) => ['variable', `${name}=${value}`] as const),
  ...(task.secret_environment ?? []).map((name) => ['variable', `${name} (secret)`] as const),
  ...(task.secrets.length === 0 ? [] : [['secrets', task.secrets.join(', ')] as const]),
  ...(task.warm === 0 ? [] : [['warm pool', `${task.warm} on each node that ran it recently`] as const]),
  ...(task.max_running === null ? [] : [['run limit', saysLimit(task)] as const]),
  ...describeFunction(task),
  ...(task.configured_url
    ? [
        [
          'Lambda URL',
          [task.configured_url.access, task.configured_url.address ?? []].flat().join(', '),
        ] as const,
      ]
    : []),
  ...describeNeeds(task),
  ['created', task.created_at],
];

const describe = (task: TaskDetail): readonly string[] => [
  ...formatPairs([
    ['task', task.task_id],
    ['function', `${task.name}, version ${task.version}: ${task.name}@${task.version}`],
    ...describeVersion(task),
  ]),
  ...(task.drift === null ? [] : ['', ...wrap(`Since ${task.drift.since} ${task.drift.message}.`)]),
  ...(task.profiles.length === 0
    ? ['never benchmarked: "fsched model explain TASK" shows what live work predicts']
    : []),
  ...task.profiles.flatMap((profile) => ['', ...describeProfile(profile)]),
];
