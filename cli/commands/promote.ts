import type { Command } from 'commander';
import { type ApiFlags, makeClient, withApiOptions } from '../api-command.ts';
import { note, show } from '../output.ts';
import { throughElections } from '../upload.ts';
import { awaitBackup } from './backups.ts';

const MORE = `
After "fsched restore" or "fsched recover", the original may still run, so the
new cluster makes no backups, and sends no heartbeats or messages about
problems. After a restore, its triggers take no messages. This resumes them all,
and waits for the first backup. A rehearsal cannot be promoted.`;

export function registerPromote(program: Command): void {
  withApiOptions(program.command('promote'), { patient: true })
    .description('say that a restored cluster replaces the original')
    .addHelpText('after', MORE)
    .action(promote);
}

async function promote(flags: ApiFlags): Promise<void> {
  const client = makeClient(flags);
  const promoted = await throughElections(() => client.post('/cluster/promote'));
  if (promoted.backups_resumed) {
    note('backups have resumed; waiting for the volumes and the first backup');
    await awaitBackup(flags);
  } else if ((await client.get('/backups/plan').catch(() => null))?.state === 'off')
    note('backups are off: see "fsched backups setup --help"');
  show(flags, promoted, () => ['this cluster is the real one']);
}
