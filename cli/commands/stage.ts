import type { Command } from 'commander';
import type { Stage } from '../../client/index.ts';
import { branchIn } from '../../protocols/schema/stage.ts';
import { type ApiFlags, makeClient, withApiOptions, withStaleOption } from '../api-command.ts';
import { confirm } from '../confirm.ts';
import { formatAge } from '../format.ts';
import { show } from '../output.ts';
import { findStage } from '../stages.ts';
import { type Column, formatTable, wrap } from '../table.ts';

const MORE = `
"fsched deploy . --stage staging" creates a stage, and --stage preview/BRANCH a
preview. Other commands act on one with the same flag.`;

export function registerStage(program: Command): void {
  const stage = withStaleOption(withApiOptions(program.command('stage')))
    .description('stages and previews: list, delete')
    .addHelpText('after', MORE)
    .action(list);
  withStaleOption(withApiOptions(stage.command('list')))
    .description('list stages and previews')
    .action(list);
  withApiOptions(stage.command('delete <name>'), { patient: true })
    .description('delete a stage and its functions; only a preview loses its volumes')
    .option('--yes', 'do not ask; a preview never does')
    .action(remove);
}

const COLUMNS: readonly Column<Stage>[] = [
  { title: 'STAGE', value: ({ name }) => name, cut: 'end' },
  { title: 'OF', value: ({ production }) => production, cut: 'end' },
  { title: 'FUNCTIONS', value: ({ functions }) => `${functions.length}`, align: 'right' },
  { title: 'CREATED', value: ({ created_at: at }) => formatAge(Date.now() - Date.parse(at)) },
  { title: 'EXPIRES', value: ({ expires_at: at }) => at?.replace(/:\d\d\.\d+/, '') ?? '-' },
];

async function list(flags: ApiFlags): Promise<void> {
  show(flags, await makeClient(flags).get('/stages'), ({ stages }) =>
    stages.length === 0
      ? ['no stages; "fsched deploy . --stage staging" creates one']
      : formatTable(stages, COLUMNS),
  );
}

async function remove(name: string, flags: ApiFlags & { readonly yes?: true }): Promise<void> {
  const { tenant } = await findStage(flags, name);
  const client = makeClient({ ...flags, tenant });
  const found = (await client.get('/stages')).stages.find((each) => each.tenant === tenant);
  if (found && !flags.yes && branchIn(name) === undefined)
    await confirm(
      `Delete the stage ${name} with ${found.functions.join(', ') || 'its secrets'}?`,
      'nothing was deleted',
    );
  show(flags, await client.delete('/stages/{tenant}', { path: { tenant } }), ({ kept_volumes: kept }) =>
    wrap(
      kept.length === 0
        ? `deleted the stage ${name}`
        : `deleted the functions of ${name}; it keeps its secrets, its tokens and the volumes ${kept.join(', ')}`,
    ),
  );
}
