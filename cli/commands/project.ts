import type { Command } from 'commander';
import type { Project, ProjectDeployment, Release } from '../../client/index.ts';
import { ifFound } from '../api-client.ts';
import {
  type ApiFlags,
  flagOf,
  makeClient,
  wholeNumber,
  withApiOptions,
  withStaleOption,
} from '../api-command.ts';
import { confirm, needlessYes } from '../confirm.ts';
import { awaitDeployment, reportFor, summarize } from '../deploy/await-deployment.ts';
import { awaitWorkers } from '../deploy/await-workers.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { formatAge } from '../format.ts';
import { show } from '../output.ts';
import { type Column, formatPairs, formatTable, withTenantColumn } from '../table.ts';
import { confirmLoss, type RollbackFlags, withRollbackOptions } from './update.ts';

export function registerProject(program: Command): void {
  const project = withStaleOption(withApiOptions(program.command('project')))
    .description('functions deployed together: list, show, rollback, delete')
    .action(list);
  withStaleOption(withApiOptions(project.command('list')))
    .description('list projects')
    .action(list);
  withStaleOption(withApiOptions(project.command('show <name>')))
    .description("show a project's functions, schedules, URL and releases")
    .action(showOne);
  withRollbackOptions(project.command('rollback <name> [release]'))
    .description('return to an earlier release, by default the previous one')
    .action(rollBack);
  withApiOptions(project.command('delete <name>'))
    .description("remove a project's routes and schedules; its functions stay")
    .addOption(needlessYes())
    .action(remove);
}

const ageOf = (at: string): string => formatAge(Date.now() - Date.parse(at));

const COLUMNS: readonly Column<Project>[] = [
  { title: 'PROJECT', value: ({ name }) => name, cut: 'end' },
  { title: 'FUNCTIONS', value: ({ functions }) => `${functions.length}`, align: 'right' },
  { title: 'DEPLOYED', value: ({ deployed_at: at }) => ageOf(at) },
  { title: 'URL', value: ({ url }) => url ?? '-', cut: 'end' },
];

async function list(flags: ApiFlags): Promise<void> {
  show(flags, await makeClient(flags).get('/projects'), ({ projects }) =>
    projects.length === 0
      ? ['no projects; "fsched deploy template.yaml" creates one']
      : formatTable(projects, withTenantColumn(projects, COLUMNS)),
  );
}

const RELEASE_COLUMNS: readonly Column<Release>[] = [
  { title: 'RELEASE', value: ({ number }) => `${number}`, align: 'right' },
  { title: 'DEPLOYED', value: ({ at }) => ageOf(at) },
  { title: 'BY', value: ({ by }) => by, cut: 'end' },
  { title: 'COMMIT', value: ({ commit }) => commit?.replace(/(?<=^\w{10})\w+/, '') ?? '-' },
  { title: 'NOTE', value: ({ origin }) => origin ?? '-', cut: 'end' },
];

async function showOne(name: string, flags: ApiFlags): Promise<void> {
  const client = makeClient(flags);
  const project = await client.get('/projects/{name}', { path: { name } });
  // A master of an earlier release has none.
  const { releases = [] } =
    (await ifFound(client.get('/projects/{name}/releases', { path: { name } }))) ?? {};
  show(flags, { ...project, releases }, () => [
    ...formatPairs([
      ['project', project.name],
      ['deployed', ageOf(project.deployed_at)],
      ['url', project.url ?? '-'],
      [
        'functions',
        project.functions.map((each) => `${each.name}@${each.version ?? '(deleted)'}`).join(', '),
      ],
      ['schedules', project.schedules.join(', ') || '-'],
    ]),
    ...(releases.length === 0 ? [] : ['', ...formatTable(releases, RELEASE_COLUMNS)]),
  ]);
}

async function rollBack(name: string, written: string | undefined, flags: RollbackFlags): Promise<void> {
  const client = makeClient(flags);
  const report = reportFor(flags);
  const wanted = flagOf('release', written, wholeNumber);
  const { releases } = await client.get('/projects/{name}/releases', { path: { name } });
  const target = wanted === undefined ? releases[1] : releases.find(({ number }) => number === wanted);
  if (target === undefined)
    throw new CliError(
      EXIT.NOT_FOUND,
      `${name} has no ${written ? `release ${written}` : 'earlier release'}; "fsched project show ${name}" lists them`,
    );
  if (target.opens.length > 0 && !flags.yes)
    await confirm(
      `With release ${target.number}, ${target.opens.join(', and ')}. Roll back?`,
      'nothing was changed',
    );
  for (const each of target.functions)
    if (
      each.version !== null &&
      each.task_id !== (await client.get('/functions/{name}', { path: { name: each.name } })).task_id
    )
      await confirmLoss(client, each.name, flags, { rollback: each.version });
  // The request names the release, so that repeating it after a failover does not undo the rollback.
  const body = { release: target.number, verify: flags.verify, skip_release: flags.skipRelease };
  const deployed = await awaitDeployment<ProjectDeployment>(
    (headers) => client.post('/projects/{name}/rollback', { path: { name }, body, headers }),
    report,
    client,
  );
  for (const each of deployed.functions) for (const line of summarize(each)) report(`${each.name}: ${line}`);
  for (const warning of deployed.warnings) report(`warning: ${warning}`);
  report(`release ${deployed.release} of ${name} is a copy of release ${target.number}`);
  const warnings = [...deployed.warnings, ...(await awaitWorkers(client, deployed.functions, flags))];
  show(flags, { ...deployed, warnings }, ({ functions }) =>
    functions.map((each) => `${each.name}@${each.version}`),
  );
}

async function remove(name: string, flags: ApiFlags): Promise<void> {
  const client = makeClient(flags);
  show(flags, await client.delete('/projects/{name}', { path: { name } }), ({ functions }) => [
    `deleted the project ${name} with its routes and schedules; these functions stay:`,
    ...functions.map((each) => `  ${each.name}`),
  ]);
}
