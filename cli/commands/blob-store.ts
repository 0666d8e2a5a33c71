import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from 'commander';
import type { BlobStoreStatus as Status } from '../../client/index.ts';
import { type ApiFlags, makeClient, withApiOptions } from '../api-command.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { formatBytes, plural } from '../format.ts';
import { show, showProgress } from '../output.ts';
import { type Column, formatTable } from '../table.ts';

const POLL_MS = 500;

const MORE = `
To move the files, give every voter the same --blob-store: s3://BUCKET/PREFIX,
or quorum for the voters' disks. The cluster then migrates while it works.

Example:
  fsched blob-store --wait`;

export function registerBlobStore(program: Command): void {
  withApiOptions(program.command('blob-store'))
    .description('show where files are stored, and the progress of a migration')
    .option('--wait', 'wait until a pending migration has finished')
    .addHelpText('after', MORE)
    .action(run);
}

async function run(flags: ApiFlags & { readonly wait?: true }): Promise<void> {
  const client = makeClient(flags);
  let status = await client.get('/cluster/blob-store');
  if (flags.wait) {
    const done = showProgress(() => `migrating: ${describeProgress(status)}`);
    try {
      while (status.obstacle === null && (status.sources.length > 0 || isAboutToMove(status))) {
        await sleep(POLL_MS);
        status = await client.get('/cluster/blob-store');
      }
    } finally {
      done();
    }
    if (status.obstacle !== null) throw new CliError(EXIT.FAILED, status.obstacle);
  }
  show(flags, status, describe);
}

function isAboutToMove({ store, members }: Status): boolean {
  const settings = new Set(members.filter(({ voter }) => voter).map(({ setting }) => setting));
  return settings.size === 1 && !settings.has(null) && !settings.has(store);
}

function describeProgress({ migration }: Status): string {
  if (migration === null || migration.files === 0) return 'listing the files';
  const { files, bytes, copied_files, copied_bytes, problem } = migration;
  const sizes = `${formatBytes(copied_bytes)} of ${formatBytes(bytes)}`;
  return `${copied_files} of ${plural(files, 'file')}, ${sizes}${problem === null ? '' : ', stalled'}`;
}

const COLUMNS: readonly Column<Status['members'][number]>[] = [
  { title: 'MEMBER', value: ({ name }) => name, cut: 'end' },
  { title: 'VOTER', value: ({ voter }) => (voter ? 'yes' : 'no') },
  { title: 'SETTING', value: ({ setting }) => setting ?? '-', cut: 'end' },
];

function describe(status: Status): readonly string[] {
  const { folder, endpoint, sources, migration, obstacle, retired, members } = status;
  return [
    `store     ${folder ?? "quorum (the voters' disks)"}`,
    ...(endpoint === null ? [] : [`endpoint  ${endpoint}`]),
    ...sources.map((source) => `source    ${source}`),
    ...(sources.length > 0 ? [`migrating ${describeProgress(status)}`] : []),
    ...(migration?.problem ? [`stalled   ${migration.problem}`] : []),
    ...(migration?.lost_files
      ? [`lost      ${plural(migration.lost_files, 'file')}: see the master's log`]
      : []),
    ...(obstacle === null ? [] : [`blocked   ${obstacle}`]),
    ...retired.map((each) => `unused    ${each}`),
    '',
    ...formatTable(members, COLUMNS),
  ];
}
