import type { Command } from 'commander';
import type { ApiClient } from '../api-client.ts';
import { type ApiFlags, makeClient, withApiOptions } from '../api-command.ts';
import { confirm } from '../confirm.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { formatIso, formatMoment } from '../format.ts';
import { show, showProgress } from '../output.ts';
import { AT_OPTION, timeOf } from '../repository.ts';
import { wrap } from '../table.ts';
import { confirmReplacement, listVolumes, tenantOfClient } from '../volume-notes.ts';

interface Flags extends ApiFlags {
  readonly at?: string;
  readonly as?: string;
  readonly force?: true;
  readonly yes?: true;
}

export function registerVolumeRestore(volume: Command): void {
  withApiOptions(volume.command('restore <name>'), { patient: true })
    .description("get a volume and its function's others back from one scheduled backup")
    .option(...AT_OPTION)
    .option('--as <name>', 'restore only this volume, under another or the same name')
    .option('--force', 'replace all files of an existing volume')
    .option('--yes', 'do not ask before replacing an intact volume')
    .action(restore);
}

async function restore(name: string, flags: Flags): Promise<void> {
  const { at, as, force = false } = flags;
  const body = {
    force,
    ...(at !== undefined && { at: formatIso(timeOf(at)) }),
    ...(as !== undefined && { as }),
  };
  const client = makeClient(flags);
  const others = as === undefined && force ? await othersOf(client, name) : [];
  const names = [name, ...others].join(', ');
  if (others.length === 0) await confirmReplacement(client, as ?? name, flags);
  else if (!flags.yes)
    await confirm(
      `One function mounts the volumes ${names}, which may have newer files than the backup. Replace the files of all?`,
      `nothing was changed (--as ${name} restores only that volume)`,
    );
  const restored = await client
    .post('/volumes/{name}/restore', { path: { name }, body })
    .finally(showProgress(() => `restoring ${names}`));
  const { restored_with: restoredWith, backup_finished_at: savedAt } = restored;
  show(flags, restored, () =>
    wrap(
      `restored ${[restored.name, ...(restoredWith ?? [])].join(', ')} on node ${restored.node_name}, from the backup of ${formatMoment(savedAt)}`,
    ),
  );
  if (restoredWith === undefined && others.length > 0)
    throw new CliError(
      EXIT.FAILED,
      `the master runs an older release, and restored only ${name}: restore ${others.join(', ')} with --at ${savedAt}`,
    );
}

/** Returns the names of the other volumes of a volume's function. */
async function othersOf(client: ApiClient, name: string): Promise<string[]> {
  const tenant = await tenantOfClient(client);
  const volumes = (await listVolumes(client)).filter((each) => each.tenant === tenant);
  const owner = volumes.find((each) => each.name === name)?.function_name;
  return volumes.flatMap((each) =>
    owner && each.function_name === owner && each.name !== name ? each.name : [],
  );
}
