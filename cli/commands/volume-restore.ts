import type { Command } from 'commander';
import { nameVolumes, volumeCommand } from '../../protocols/schema/volume-advice.ts';
import type { ApiClient } from '../api-client.ts';
import { type ApiFlags, makeClient, withApiOptions } from '../api-command.ts';
import { formatIso, formatMoment } from '../format.ts';
import { note, show, showProgress } from '../output.ts';
import { AT_OPTION, timeOf } from '../repository.ts';
import { wrap } from '../table.ts';
import { confirmReplacement, type ListedVolume, listVolumes } from '../volume-notes.ts';

interface Flags extends ApiFlags {
  readonly at?: string;
  readonly as?: string;
  readonly force?: true;
  readonly yes?: true;
}

export function registerVolumeRestore(volume: Command): void {
  withApiOptions(volume.command('restore <name>'), { patient: true })
    .description('get a volume back from the scheduled backups')
    .option(...AT_OPTION)
    .option('--as <name>', 'restore it as another volume')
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
  await confirmReplacement(client, as ?? name, flags);
  const restored = await client
    .post('/volumes/{name}/restore', { path: { name }, body })
    .finally(showProgress(() => `restoring ${name}`));
  show(flags, restored, () =>
    wrap(
      `restored ${restored.name} on node ${restored.node_name}, from the backup of ${formatMoment(restored.backup_finished_at)}`,
    ),
  );
  await noteOthers(client, restored, restored.name === name);
}

/**
 * Says that the function's other volumes may not fit the restored one.
 * @param isOwnCopy false if the files are those of another volume, whose function's other volumes are unknown
 */
async function noteOthers(
  client: ApiClient,
  restored: ListedVolume & { readonly backup_finished_at: string },
  isOwnCopy: boolean,
): Promise<void> {
  const { name, tenant, function_name: functionName, backup_finished_at: at } = restored;
  if (!functionName) return;
  // The restore has succeeded, so a failure to list something must not make the command fail.
  const others = (await listVolumes(client).catch(() => [])).filter(
    (each) => each.tenant === tenant && each.function_name === functionName && each.name !== name,
  );
  if (others.length === 0) return;
  note(
    `${functionName} also mounts ${nameVolumes(others)}, whose files stay at another time unless you restore them to the same backup; let ${functionName} write nothing until you have`,
  );
  const listed = isOwnCopy ? await client.get('/backups').catch(() => null) : null;
  const saved = listed?.backups.find((each) => each.finished_at === at)?.volumes ?? [];
  for (const other of others)
    note(
      // Where that backup lacks a volume, --at would take an earlier copy.
      saved.some((each) => each.name === other.name && each.tenant === tenant)
        ? `run ${volumeCommand('restore', other, '--at', at, '--force')}`
        : `that backup may have no matching copy of ${other.name}: see "fsched backups list"`,
    );
}
