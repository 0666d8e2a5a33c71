import { createWriteStream } from 'node:fs';
import process from 'node:process';
import type { Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import type { Command } from 'commander';
import { formatBytes } from '../../node/base/lib/format.ts';
import { type ApiFlags, makeClient, sizeBytes, withApiOptions } from '../api-command.ts';
import { confirm } from '../confirm.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { show, showProgress } from '../output.ts';
import { checkOutput, saveCompletely } from '../save-file.ts';
import { type Column, formatTable, wrap } from '../table.ts';
import { sendFile } from '../upload.ts';
import { type ListedVolume, listVolumes } from '../volume-notes.ts';
import { registerAccept } from './volume-accept.ts';

const EXPORT = `
The volume's function stops, and its calls wait, while the node writes the
archive. FILE appears only when it is complete. Use - for standard output.`;

const IMPORT = `
FILE is a tar archive, which may be gzipped. After a failure, the volume is
unchanged.

Example, which moves a volume without losing a write:
  fsched drain n1
  fsched volume export shop-data shop.tar
  fsched volume import shop-data shop.tar --node n2 --force`;

export function registerVolume(program: Command): void {
  const volume = withApiOptions(program.command('volume'))
    .description('manage the directories that deploy --volume creates')
    .action(list);
  withApiOptions(volume.command('list'))
    .description('list the volumes, with their nodes and usage')
    .action(list);
  withApiOptions(volume.command('export <name> <file>'), { patient: true })
    .description('save a consistent copy as a tar archive')
    .addHelpText('after', EXPORT)
    .action(exportVolume);
  withApiOptions(volume.command('import <name> <file>'), { patient: true })
    .description('create, restore or move a volume from a tar archive')
    .option('--node <node>', 'the node that gets it (default: unchanged if that is up)')
    .option('--size <size>', 'its size limit (default: unchanged, or 1GiB)')
    .option('--force', 'replace all files of an existing volume')
    .addHelpText('after', IMPORT)
    .action(importVolume);
  withApiOptions(volume.command('delete <name>'), { patient: true })
    .description('delete a volume that no function mounts, with its files')
    .option('--yes', 'do not ask first')
    .action(deleteVolume);
  registerAccept(volume);
}

const COLUMNS: readonly Column<ListedVolume>[] = [
  { title: 'VOLUME', value: ({ name }) => name, cut: 'end' },
  { title: 'TENANT', value: ({ tenant }) => tenant, cut: 'end' },
  { title: 'FUNCTION', value: (each) => each.function_name ?? '-', cut: 'end' },
  { title: 'NODE', value: (each) => each.node_name, cut: 'end' },
  { title: 'USED', value: ({ used_bytes: used }) => (used === null ? '-' : formatBytes(used)) },
  { title: 'SIZE', value: (each) => formatBytes(each.size_bytes) },
  { title: 'STATUS', value: ({ status }) => status.replace('-', ' ') },
];

async function list(flags: ApiFlags): Promise<void> {
  const volumes = await listVolumes(makeClient(flags));
  const polled = volumes.filter(({ enforcement }) => enforcement === 'polling').map(({ name }) => name);
  show(flags, { volumes }, () => [
    ...(volumes.length === 0
      ? ['no volumes; "fsched deploy --volume NAME:PATH" creates one']
      : formatTable(volumes, COLUMNS)),
    ...volumes.flatMap(({ problem }) => (problem === null ? [] : wrap(problem))),
    ...(polled.length === 0 ? [] : wrap(`size enforced by polling: ${polled.join(', ')}`)),
  ]);
}

/** Resolves with the size. The response has a length, so a truncated one is an error. */
async function download(
  name: string,
  open: () => Writable,
  flags: ApiFlags,
  signal?: AbortSignal,
): Promise<number> {
  let progress = `packing ${name}`;
  let received = 0;
  const done = showProgress(() => progress);
  try {
    const response = await makeClient(flags).open('post', '/volumes/{name}/export', {
      path: { name },
      ...(signal && { signal }),
    });
    const total = formatBytes(Number(response.headers['content-length']));
    const copied = pipeline(response, open());
    response.on('data', ({ length }: Buffer) => {
      received += length;
      progress = `downloading ${name} (${formatBytes(received)} of ${total})`;
    });
    await copied.catch((cause: unknown) => {
      throw CliError.because(EXIT.FAILED, `the export of ${name} is incomplete`, cause);
    });
    return received;
  } finally {
    done();
  }
}

async function exportVolume(name: string, file: string, flags: ApiFlags): Promise<void> {
  if (file === '-') {
    checkOutput(flags);
    // Assume failure until everything is written, because the reader may close the pipe.
    process.exitCode = EXIT.FAILED;
    await download(name, () => process.stdout, flags);
    process.exitCode = 0;
    return;
  }
  const size = await saveCompletely(file, (draft, signal) =>
    download(name, () => createWriteStream(draft, { mode: 0o600, flags: 'wx', flush: true }), flags, signal),
  );
  show(flags, { file, size }, () => wrap(`wrote ${file} (${formatBytes(size)})`));
}

interface ImportFlags extends ApiFlags {
  readonly node?: string;
  readonly size?: string;
  readonly force?: true;
}

async function importVolume(name: string, file: string, flags: ImportFlags): Promise<void> {
  const { node, size, force = false } = flags;
  const query = {
    force,
    ...(node !== undefined && { node }),
    ...(size !== undefined && { size_bytes: sizeBytes('--size', size) }),
  };
  const volume = await sendFile(file, (body) =>
    makeClient(flags).put('/volumes/{name}', { path: { name }, query, body }),
  );
  show(flags, volume, () => wrap(`imported ${name} on node ${volume.node_name}`));
}

async function deleteVolume(name: string, flags: ApiFlags & { readonly yes?: true }): Promise<void> {
  if (!flags.yes) await confirm(`Delete the volume ${name} and all its files?`, 'nothing was deleted');
  const answer = await makeClient(flags).delete('/volumes/{name}', { path: { name } });
  show(flags, answer, () => wrap(`deleted the volume ${name}`));
}
