/** Reads the files of a volume from this machine's disk, without changing them. It follows no link among them. */
import { spawn } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { lstat, mkdtemp, rm, stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { orNull } from '../node/base/lib/or-null.ts';
import { asOwner } from '../node/base/os/as-owner.ts';
import { nodeIn } from '../node/daemon/doctor/listeners.ts';
import { type DiskUsage, measureTree } from '../node/worker/quota/disk-usage.ts';
import { DiskImage } from '../node/worker/volumes/disk-image.ts';
import { isRoot } from '../node/worker/volumes/storage.ts';
import { causeIn, MAX_OUTPUT_BYTES } from '../node/worker/volumes/tool-errors.ts';
import { PACK_OPTIONS } from '../node/worker/volumes/tool-scripts.ts';
import { BYTES_PER_FILE, VOLUME_BYTES } from '../protocols/schema/volume.ts';
import { CliError, EXIT } from './exit-codes.ts';
import { onInterrupt } from './signals.ts';
import type { ListedVolume } from './volume-notes.ts';
import type { VolumeSource } from './volume-source.ts';

const MIB = 2 ** 20;
const COUNT_LIMIT_MS = 3_600_000;

type Extent = { readonly imageBytes: number } | DiskUsage;
type ListVolumes = () => Promise<readonly ListedVolume[]>;

export interface VolumeFiles extends AsyncDisposable {
  measure(): Promise<Extent>;
  /** Yields the same archive as an export, and throws at its end unless it is complete. */
  pack(): AsyncGenerator<Buffer<ArrayBuffer>>;
}

/** The size of a volume that holds the files, and is no smaller than the one that it replaces. */
export function sizeFor(extent: Extent, replacedBytes: number | undefined): number {
  if ('imageBytes' in extent) return Math.max(extent.imageBytes, replacedBytes ?? VOLUME_BYTES.least);
  // An image also holds its journal and its inodes.
  const needed = 1.25 * Math.max(extent.bytes, extent.files * BYTES_PER_FILE) + 8 * MIB;
  return Math.max(Math.ceil(needed / MIB) * MIB, replacedBytes ?? VOLUME_BYTES.usual);
}

/** A tar that finds none of its files still writes an end marker into its pipe, which is a valid archive of zeros. */
export async function* withFiles<Chunk extends Uint8Array>(
  archive: AsyncIterable<Chunk>,
): AsyncGenerator<Chunk> {
  let hasMember = false;
  for await (const chunk of archive) {
    hasMember ||= chunk.some((byte) => byte !== 0);
    yield chunk;
  }
  if (!hasMember) throw new CliError(EXIT.USAGE, 'the archive is empty; nothing was changed');
}

const isMounted = (id: string): boolean =>
  globSync('/proc/[0-9]*/mountinfo').some((path) =>
    orNull(() => readFileSync(path, 'utf8'))?.includes(`/${id}/data `),
  );

/** An idle volume of a running node is in use too: a call may change it, and an import would delete it. */
async function isInUse({ path, isImage, stored }: VolumeSource, list: ListVolumes): Promise<boolean> {
  if (isImage && (await DiskImage.isAttached(path))) return true;
  if (stored === null || (await nodeIn(join(stored.home, '../..'))) === null) return false;
  const id = basename(stored.home);
  const listed = await list().catch(() => null);
  return (
    listed === null ||
    listed.some((each) => each.id === id && each.status !== 'node-removed') ||
    isMounted(id)
  );
}

async function openImage(path: string): Promise<DiskImage> {
  // /tmp may be in memory, and the copy of an image may be large.
  const scratch = await mkdtemp(join(process.env.TMPDIR || '/var/tmp', 'fsched-volume-'));
  let isInterrupted = false;
  const forget = onInterrupt(() => {
    isInterrupted = true;
  });
  const image = await DiskImage.inspect(path, scratch).finally(async () => {
    await rm(scratch, { recursive: true, force: true });
    forget();
  });
  if (!isInterrupted && (await lstat(image.directory).catch(() => null))?.isDirectory()) return image;
  await image.close();
  throw new Error(isInterrupted ? 'interrupted' : 'it lacks the directory data, so it is no volume');
}

async function* pack(directory: string, signal: AbortSignal): AsyncGenerator<Buffer<ArrayBuffer>> {
  const [program, ...words] = await asOwner(['tar', ...PACK_OPTIONS, '--file=-', '-C', directory, '.']);
  const env = { PATH: process.env.PATH, LANG: 'C.UTF-8' };
  const tar = spawn(program, words, { env, signal, stdio: ['ignore', 'pipe', 'pipe'] });
  let message = '';
  tar.stderr.on('data', (text) => {
    message = `${message}${text}`.slice(0, MAX_OUTPUT_BYTES);
  });
  tar.on('error', (error) => {
    message = error.message;
  });
  const status = new Promise((resolve) => tar.once('close', resolve));
  yield* tar.stdout;
  if ((await status) !== 0)
    throw new CliError(EXIT.FAILED, `GNU tar could not pack the files: ${causeIn(message)}`);
}

/** @param list is called only if a node is running in the volume's data directory */
export async function openSource(source: VolumeSource, list: ListVolumes): Promise<VolumeFiles> {
  const { path, isImage } = source;
  if (isImage && !isRoot())
    throw new CliError(EXIT.USAGE, `only root can mount ${path}: run this command as root`);
  const checkUnused = async (): Promise<void> => {
    if (await isInUse(source, list))
      throw new CliError(
        EXIT.USAGE,
        `${path} is in use: stop its node, or run "fsched volume export NAME FILE"`,
      );
  };
  await checkUnused();
  const before = await stat(path);
  const image = isImage
    ? await openImage(path).catch((cause: unknown) => {
        throw CliError.because(EXIT.FAILED, `cannot read the image ${path}`, cause);
      })
    : null;
  const closed = new AbortController();
  return {
    measure: async () =>
      image
        ? { imageBytes: before.size }
        : ((await measureTree(path, '.', { files: null, ms: COUNT_LIMIT_MS }, { mayReopen: false })) ?? {
            bytes: 0,
            files: 0,
          }),
    async *pack() {
      yield* pack(image?.directory ?? path, closed.signal);
      await checkUnused();
    },
    async [Symbol.asyncDispose]() {
      closed.abort();
      await image?.close();
    },
  };
}
