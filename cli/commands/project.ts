import type { Command } from 'commander';
import type { Project } from '../../client/index.ts';
import { type ApiFlags, makeClient, withApiOptions, withStaleOption } from '../api-command.ts';
import { needlessYes } from '../confirm.ts';
import { formatAge } from '../format.ts';
import { show } from '../output.ts';
import { type Column, formatPairs, formatTable, withTenantColumn } from '../table.ts';

export function registerProject(program: Command): void {
  const project = withStaleOption(withApiOptions(program.command('project')))
    .description('manage what "deploy template.yaml" created: list, show, delete')
    .action(list);
  withStaleOption(withApiOptions(project.command('list')))
    .description('list projects')
    .action(list);
  withStaleOption(withApiOptions(project.command('show <name>')))
    .description("show a project's functions, schedules and URL")
    .action(showOne);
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

async function showOne(name: string, flags: ApiFlags): Promise<void> {
  show(flags, await makeClient(flags).get('/projects/{name}', { path: { name } }), (project) =>
    formatPairs([
      ['project', project.name],
      ['deployed', ageOf(project.deployed_at)],
      ['url', project.url ?? '-'],
      [
        'functions',
        project.functions.map((each) => `${each.name}@${each.version ?? '(deleted)'}`).join(', '),
      ],
      ['schedules', project.schedules.join(', ') || '-'],
    ]),
  );
}

async function remove(name: string, flags: ApiFlags): Promise<void> {
  const client = makeClient(flags);
  show(flags, await client.delete('/projects/{name}', { path: { name } }), ({ functions }) => [
    `deleted the project ${name} with its routes and schedules; these functions stay:`,
    ...functions.map((each) => `  ${each.name}`),
  ]);
}
