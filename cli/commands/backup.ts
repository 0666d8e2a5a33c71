import { once } from 'node:events';
import { createReadStream, createWriteStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { pipeline } from 'node:stream/promises';
import type { Command } from 'commander';
import type { BackupHead, BackupSummary } from '../../node/cluster/recovery/backup-file.ts';
import type { ApiClient } from '../api-client.ts';
import { type ApiFlags, makeClient, refuseTenant, withApiOptions } from '../api-command.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { formatBytes, plural } from '../format.ts';
import { note, show, showProgress } from '../output.ts';
import { checkOutput, saveCompletely } from '../save-file.ts';
import { noteVolumes } from '../volume-notes.ts';

const MORE = `
The backup is a consistent snapshot of the cluster state and the files it refers
to. "fsched restore" creates a cluster from it. Programs, parameters and outputs
are not encrypted. Secrets need the "cluster-key" file of a data directory,
which is not included: store both securely and separately. FILE appears only
after it is complete and verified. Use - to write to standard output.

Examples:
  fsched backup cluster.backup
  fsched backup - | age -r KEY > cluster.backup.age`;

/** This header tells the server that the client can save a backup even if it contains unknown record types. */
const headers = { accept: 'application/octet-stream' };

const UNCHECKED = 'upgrade fsched on this machine to check for missing files, or to restore it';

export function registerBackup(program: Command): void {
  withApiOptions(program.command('backup <file>'), { patient: true })
    .hook('preAction', refuseTenant)
    .description('back up a running cluster to one file')
    .addHelpText('after', MORE)
    .action(backUp);
}

async function backUp(file: string, flags: ApiFlags): Promise<void> {
  const client = makeClient(flags);
  if (file === '-') checkOutput(flags);
  await (file === '-'
    ? toOutput(await client.open('post', '/cluster/backup', { headers }))
    : toFile(file, client, flags));
  await noteVolumes(
    client,
    () => true,
    (names) => `the files of volumes are not in the backup; "fsched backups setup" saves them too: ${names}`,
  );
}

async function toFile(file: string, client: ApiClient, flags: ApiFlags): Promise<void> {
  const { head, summary, size } = await saveCompletely(file, async (draft, signal) => {
    await fetchTo(draft, await client.open('post', '/cluster/backup', { headers, signal }));
    return { ...(await verify(createReadStream(draft))), size: (await stat(draft)).size };
  }).catch((cause: unknown) => Promise.reject(explain(cause)));
  const wrote = `wrote ${file} (${formatBytes(size)})`;
  show(flags, { file, size, ...(summary ?? head) }, () =>
    summary === null
      ? [`${wrote} and verified its checksums`, UNCHECKED]
      : [
          `${wrote}: ${plural(summary.tasks, 'task')} and ${plural(summary.runs, 'run')}`,
          describeFiles(summary),
          ...describeGaps(summary),
        ],
  );
}

/** The summary is null for a backup of a later version, of which only the checksums can be verified. */
async function verify(
  source: AsyncIterable<Uint8Array>,
): Promise<{ readonly head: BackupHead; readonly summary: BackupSummary | null }> {
  const { isFromLaterVersion, summaryOf, verifyBackup, withStateStore } = await import(
    '../../node/cluster/recovery/backup-file.ts'
  );
  const backup = await verifyBackup(source);
  const { head } = backup;
  return { head, summary: isFromLaterVersion(head) ? null : summaryOf(withStateStore(backup)) };
}

export const describeFiles = ({ files, fileBytes, blobStore }: BackupSummary): string =>
  `includes  ${plural(files, 'stored file')} (${formatBytes(fileBytes)})${blobStore ? `, copied from ${blobStore}` : ''}`;

/** Lists what a cluster restored from this backup would lack or could not decrypt. */
export const describeGaps = ({
  withoutFile,
  withoutImage,
  withoutVariant,
  withSecrets,
  missingRuns,
  missingFiles,
}: BackupSummary): readonly string[] => [
  ...(missingFiles > 0 ? [`missing   ${plural(missingFiles, 'stored file')} that could not be found`] : []),
  ...(missingRuns
    ? [`missing   ${missingRuns} archived runs that no reachable node had: back up with all voters running`]
    : []),
  ...(withoutFile.length > 0 ? [`no file   ${withoutFile.join(', ')}: upload them again`] : []),
  ...(withoutImage.length > 0
    ? [`no image  ${withoutImage.join(', ')}: only the registry has the layers`]
    : []),
  ...(withoutVariant.length > 0
    ? [`partial   ${withoutVariant.join(', ')}: a node of that architecture needs the registry`]
    : []),
  ...(withSecrets.length > 0
    ? [`encrypted secrets of ${withSecrets.join(', ')}; the "cluster-key" is not in the backup`]
    : []),
];

async function fetchTo(draft: string, answer: IncomingMessage): Promise<void> {
  const target = createWriteStream(draft, { flags: 'wx', mode: 0o600, flush: true });
  const done = showProgress(() => `backing up, ${formatBytes(target.bytesWritten)}`);
  await pipeline(answer, target).finally(done);
}

async function toOutput(answer: IncomingMessage): Promise<void> {
  const { stdout } = process;
  // Assume failure until everything is written, because the reader may close the pipe.
  process.exitCode = EXIT.FAILED;
  async function* copied(): AsyncGenerator<Uint8Array> {
    for await (const piece of answer) {
      if (!stdout.write(piece)) await once(stdout, 'drain');
      yield piece;
    }
  }
  try {
    // A proxy can make a broken response look complete, so the content is verified.
    const { summary } = await verify(copied());
    for (const gap of summary === null ? [UNCHECKED] : describeGaps({ ...summary, withSecrets: [] }))
      note(gap);
  } catch (cause) {
    throw explain(cause);
  }
  process.exitCode = EXIT.OK;
}

/** Node's error codes for a truncated response. */
const CUT_OFF: ReadonlySet<unknown> = new Set(['ECONNRESET', 'ERR_STREAM_PREMATURE_CLOSE']);

function explain(cause: unknown): CliError {
  if (cause instanceof CliError) return cause;
  const { code, name }: NodeJS.ErrnoException = cause instanceof Error ? cause : new Error(String(cause));
  if (!CUT_OFF.has(code) && name !== 'BackupError')
    return CliError.because(EXIT.FAILED, 'no backup was saved', cause);
  const message = "the received backup is incomplete or corrupt: check the node's log and try again";
  return new CliError(EXIT.NODE_FAILED, message, { cause });
}
