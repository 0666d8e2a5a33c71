import { createWriteStream } from 'node:fs';
import process from 'node:process';
import type { Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import type { Command } from 'commander';
import { formatBytes } from '../../node/base/lib/format.ts';
import { type ApiFlags, flagOf, makeClient, sizeBytes, withApiOptions } from '../api-command.ts';
import type { Encoded } from '../api-request.ts';
import { confirm } from '../confirm.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { show, showProgress } from '../output.ts';
import { checkOutput, saveCompletely } from '../save-file.ts';
import { type Column, formatTable, wrap } from '../table.ts';
import { sendFile, sendStream } from '../upload.ts';
import { openSource, sizeFor, withFiles } from '../volume-files.ts';
import { confirmReplacement, type ListedVolume, listVolumes, tenantOfClient } from '../volume-notes.ts';
import { checkOutside, checkTenant, findSource, isSource, type VolumeSource } from '../volume-source.ts';
import { registerAccept } from './volume-accept.ts';
import { registerVolumeRestore } from './volume-restore.ts';

const EXPORT = `
The volume's function stops, and its calls wait, while the node writes the
archive. FILE appears only when it is complete. Use - for standard output.

Instead of a name, give a path with a slash to read a volume from this
machine's disk, as "volume import" does. That needs no cluster.`;

const IMPORT = `
PATH is a tar archive, which may be gzipped, - for standard input, or a
directory. To adopt the files that a node has left, give its data directory,
volumes/ID in it, or that volume's disk.img, which needs root. PATH is never
changed. After a failure, the volume is unchanged.

Example, which moves a volume without losing a write:
  fsched drain n1    # stops the function, and exits with 1 because it is down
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
  withApiOptions(volume.command('import <name> <path>'), { patient: true })
    .description('create, restore or move a volume from an archive or files')
    .option('--node <node>', 'the node that gets it (default: unchanged if that is up)')
    .option('--size <size>', 'its size limit (default: unchanged, or what the files need, or 1GiB)')
    .option('--force', 'replace all files of an existing volume')
    .option('--yes', 'do not ask before a directory replaces an intact volume')
    .addHelpText('after', IMPORT)
    .action(importVolume);
  registerVolumeRestore(volume);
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

/** Like `download`, from this machine's disk. */
async function packLocally(
  source: VolumeSource,
  open: () => Writable,
  flags: ApiFlags,
  signal?: AbortSignal,
): Promise<number> {
  await using files = await openSource(source, () => listVolumes(makeClient(flags)));
  let size = 0;
  await pipeline(
    async function* () {
      for await (const chunk of files.pack()) {
        size += chunk.length;
        yield chunk;
      }
    },
    open(),
    { signal },
  );
  return size;
}

async function exportVolume(name: string, file: string, flags: ApiFlags): Promise<void> {
  const source = /[/.]/.test(name) ? await findSource(name, { tenant: flags.tenant }) : undefined;
  const write = (open: () => Writable, signal?: AbortSignal): Promise<number> =>
    source ? packLocally(source, open, flags, signal) : download(name, open, flags, signal);
  if (file === '-') {
    checkOutput(flags);
    // Assume failure until everything is written, because the reader may close the pipe.
    process.exitCode = EXIT.FAILED;
    await write(() => process.stdout);
    process.exitCode = 0;
    return;
  }
  if (source) await checkOutside(file, source);
  const size = await saveCompletely(file, (draft, signal) =>
    write(() => createWriteStream(draft, { mode: 0o600, flags: 'wx', flush: true }), signal),
  );
  show(flags, { file, size }, () => wrap(`wrote ${file} (${formatBytes(size)})`));
}

interface ImportFlags extends ApiFlags {
  readonly node?: string;
  readonly size?: string;
  readonly force?: true;
  readonly yes?: true;
}

async function importVolume(name: string, path: string, flags: ImportFlags): Promise<void> {
  const { node, force = false } = flags;
  const size = flagOf('--size', flags.size, sizeBytes);
  const client = makeClient(flags);
  const put = (body: Encoded, bytes = size): Promise<ListedVolume> => {
    const query = {
      force,
      ...(node !== undefined && { node }),
      ...(bytes !== undefined && { size_bytes: bytes }),
    };
    return client.put('/volumes/{name}', { path: { name }, query, body });
  };
  const sendInput = async (): Promise<ListedVolume> => {
    if (process.stdin.isTTY)
      throw new CliError(EXIT.USAGE, 'standard input is a terminal: pipe an archive into it');
    return sendStream('standard input', withFiles(process.stdin), put).finally(() => process.stdin.destroy());
  };
  const adopt = async (): Promise<ListedVolume> => {
    const tenant = await tenantOfClient(client);
    const source = await findSource(path, { name, tenant });
    checkTenant(source, tenant);
    const volumes = await listVolumes(client);
    await using files = await openSource(source, async () => volumes);
    const replaced = volumes.find((each) => each.name === name && each.tenant === tenant);
    const extent = await files.measure();
    if (replaced !== undefined && 'files' in extent && extent.files <= 1)
      throw new CliError(
        EXIT.USAGE,
        `${path} is empty, and would replace the files of ${name}; nothing was changed`,
      );
    await confirmReplacement(client, name, flags);
    const bytes = size ?? sizeFor(extent, replaced?.size_bytes);
    return await sendStream(path, files.pack(), (body) => put(body, bytes));
  };
  const volume = await (path === '-' ? sendInput() : (await isSource(path)) ? adopt() : sendFile(path, put));
  show(flags, volume, () => wrap(`imported ${name} on node ${volume.node_name}`));
}

async function deleteVolume(name: string, flags: ApiFlags & { readonly yes?: true }): Promise<void> {
  if (!flags.yes) await confirm(`Delete the volume ${name} and all its files?`, 'nothing was deleted');
  const answer = await makeClient(flags).delete('/volumes/{name}', { path: { name } });
  show(flags, answer, () => wrap(`deleted the volume ${name}`));
}
