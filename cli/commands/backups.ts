import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from 'commander';
import type { Environment } from '../../node/daemon/config/config.ts';
import { DEFAULT_BACKUP_CRON, isInBucket } from '../../protocols/schema/backup-plan.ts';
import { labelOf } from '../../protocols/schema/volume-advice.ts';
import type { ApiClient } from '../api-client.ts';
import { type ApiFlags, ageMs, makeClient, refuseTenant, withApiOptions } from '../api-command.ts';
import { confirm } from '../confirm.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { formatMoment, plural } from '../format.ts';
import { note, show, showProgress } from '../output.ts';
import { readRepository } from '../repository.ts';
import { type Column, formatTable, wrap } from '../table.ts';
import { throughElections } from '../upload.ts';

const POLL_MS = 500;

const SETUP = `
REPOSITORY is s3:https://HOST/BUCKET/PREFIX, with the credentials in
AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or a directory that every voter has
mounted. Voters need restic, and nodes with volumes need rsync. The command
waits for the first backup. Without the password, nothing can be restored.
Settings that are omitted stay as they are.

Example:
  fsched backups setup /mnt/backups/fsched --password-file backup-password`;

interface SetupFlags extends ApiFlags {
  readonly passwordFile: string;
  readonly cron?: string;
  readonly timezone?: string;
  readonly keep?: string;
  readonly yes?: true;
}

const getPlan = (client: ApiClient) => client.get('/backups/plan');
type Plan = Awaited<ReturnType<typeof getPlan>>;

export function registerBackups(program: Command, environment: Environment): void {
  const backups = withApiOptions(program.command('backups'))
    .description('scheduled backups of the cluster and its volumes')
    .action(async (flags: ApiFlags) => show(flags, await getPlan(makeClient(flags)), describe));
  withApiOptions(backups.command('setup <repository>'), { patient: true })
    .hook('preAction', refuseTenant)
    .description('start backups, or change their settings')
    .requiredOption('--password-file <file>', 'file with the password that encrypts them; -: standard input')
    .option('--cron <cron>', `when to back up (at first: '${DEFAULT_BACKUP_CRON}')`)
    .option('--timezone <zone>', 'time zone of --cron, such as Europe/Berlin (at first: UTC)')
    .option('--keep <time>', 'how long to keep a backup (at first: 30d)')
    .option('--yes', 'do not ask before a shorter --keep deletes backups')
    .addHelpText('after', SETUP)
    .action((repository: string, flags: SetupFlags) => setUp(repository, flags, environment));
  withApiOptions(backups.command('now'), { patient: true })
    .hook('preAction', refuseTenant)
    .description('back up now, and wait for the result')
    .action(async (flags: ApiFlags) => {
      await throughElections(() => makeClient(flags).post('/backups'));
      show(flags, await awaitBackup(flags), describe);
    });
  withApiOptions(backups.command('list'), { patient: true })
    .description('list the backups, with their volumes')
    .action(list);
  withApiOptions(backups.command('off'))
    .hook('preAction', refuseTenant)
    .description('make no more backups; those that exist can still be restored')
    .action(async (flags: ApiFlags) =>
      show(flags, await makeClient(flags).delete('/backups/plan'), describe),
    );
}

const describe = (plan: Plan): string[] => [
  `repository  ${plan.repository}`,
  `state       ${plan.state}`,
  ...(plan.cron === null ? [] : [`schedule    ${plan.cron} (${plan.timezone})`]),
  `kept for    ${plan.keep_seconds % 86_400 === 0 ? `${plan.keep_seconds / 86_400} d` : `${plan.keep_seconds / 3600} h`}`,
  `complete    ${plan.complete_at === null ? 'never' : formatMoment(plan.complete_at)}`,
  ...(plan.next_at === null ? [] : [`next        ${formatMoment(plan.next_at)}`]),
  ...((plan.warning ?? plan.problem) === null ? [] : wrap(`warning: ${plan.warning ?? plan.problem}`)),
];

async function setUp(repository: string, flags: SetupFlags, environment: Environment): Promise<void> {
  const { address, credentials } = await readRepository(repository, flags.passwordFile, environment, {
    mayBeNew: true,
  });
  const { cron, timezone, keep } = flags;
  const body = {
    repository: address,
    ...credentials,
    ...(cron !== undefined && { cron }),
    ...(timezone !== undefined && { timezone }),
    ...(keep !== undefined && { keep_seconds: Math.ceil(ageMs('--keep', keep) / 1000) }),
  };
  if (keep !== undefined) await confirmRetention(body, flags);
  await throughElections(() => makeClient(flags).put('/backups/plan', { body }));
  note('keep the password outside this cluster: nothing can be restored without it');
  if (!isInBucket(address))
    note(`the master writes to its own ${address}: mount another disk there, on every voter`);
  show(flags, await awaitBackup(flags), describe);
}

async function confirmRetention(
  body: { readonly repository: string; readonly password: string },
  flags: SetupFlags,
): Promise<void> {
  const { deleted } = await throughElections(() => makeClient(flags).post('/backups/plan/preview', { body }));
  const [newest] = deleted;
  if (newest === undefined) return;
  note(
    `--keep ${flags.keep} deletes ${plural(deleted.length, 'backup')}, from ${exactly(deleted.at(-1) ?? newest)} to ${exactly(newest)}`,
  );
  if (!flags.yes) await confirm('Delete them?', 'nothing was changed');
}

const exactly = (time: string): string => time.replace(/\.\d+/, '');

/** Resolves with the plan once the backup that is due has succeeded. */
export async function awaitBackup(flags: ApiFlags): Promise<Plan> {
  const client = makeClient(flags);
  const read = async (): Promise<Plan> => {
    for (;;) {
      const plan = await throughElections(() => getPlan(client));
      if (plan.state !== 'running') return plan;
      await sleep(POLL_MS);
    }
  };
  const plan = await read().finally(showProgress(() => 'backing up'));
  if (plan.problem !== null) throw new CliError(EXIT.FAILED, `the backup is not complete: ${plan.problem}`);
  return plan;
}

interface Listed {
  readonly finished_at: string;
  readonly complete: boolean | null;
  readonly has_state?: boolean | undefined;
  readonly volumes: readonly {
    readonly name: string;
    readonly tenant: string;
    readonly complete?: boolean | undefined;
  }[];
}

const COLUMNS: readonly Column<Listed>[] = [
  { title: 'FINISHED', value: (each) => exactly(each.finished_at) },
  {
    title: 'COMPLETE',
    value: ({ complete, has_state }) =>
      complete === null ? '?' : complete ? 'yes' : has_state ? 'PARTLY' : 'NO',
  },
  {
    title: 'VOLUMES',
    value: ({ volumes }) =>
      volumes.map((each) => `${labelOf(each)}${each.complete === false ? ' (incomplete)' : ''}`).join(', ') ||
      '-',
    cut: 'end',
  },
];

async function list(flags: ApiFlags): Promise<void> {
  show(flags, await makeClient(flags).get('/backups'), ({ backups }) =>
    backups.length === 0 ? ['no backups yet'] : formatTable(backups, COLUMNS),
  );
}
