/**
 * Streams a directory into a gzipped tar archive that a node will accept. Equal files give equal bytes. File system
 * calls block, so this is for the CLI and the build program, not for the daemon.
 */
import {
  createReadStream,
  existsSync,
  lstatSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
} from 'node:fs';
import { open } from 'node:fs/promises';
import { dirname, join, relative } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGzip } from 'node:zlib';
import { createTarPacker, type TarHeader } from 'modern-tar';
import { ArchiveError, BUNDLE_LIMITS, quoted, tooLarge } from './member.ts';
import { pathProblem, resolveLinks } from './paths.ts';

/** Counts regular files and their uncompressed size. */
export interface PackProgress {
  readonly files: number;
  readonly bytes: number;
}

export interface TarOptions {
  readonly gzipLevel: number;
  /** Called for a directory before it is called for the directory's content. */
  readonly excludes?: (path: string, isDirectory: boolean) => boolean;
  readonly onProgress?: ((done: PackProgress, total: PackProgress) => void) | undefined;
}

const CHUNK_BYTES = 256 * 1024;
/**
 * The mtime recorded for directories and links. A directory's real mtime changes whenever an excluded file is created
 * in it.
 */
const FIXED_MTIME = new Date('2000-01-01T00:00:00Z');

/** Writes the directory to `targetFile` as a gzipped tar. Throws `ArchiveError` if it is not a valid bundle. */
export async function writeTar(
  directory: string,
  targetFile: string,
  options: TarOptions,
): Promise<PackProgress> {
  const root = realpathSync(directory);
  const headers: TarHeader[] = [];
  const total = { files: 0, bytes: 0 };
  for (const header of walk(root, '', options)) {
    if (headers.push(header) > BUNDLE_LIMITS.maxMembers)
      throw new ArchiveError(`there are more than ${BUNDLE_LIMITS.maxMembers} files and directories`);
    if (header.type === 'file') total.files++;
    total.bytes += header.size;
  }
  if (total.bytes > BUNDLE_LIMITS.maxBytes) throw tooLarge(BUNDLE_LIMITS);
  checkLinks(root, headers);

  const { readable, controller } = createTarPacker();
  const feed = async (): Promise<void> => {
    let files = 0;
    let bytes = 0;
    for (const header of headers) {
      const writer = controller.add(header).getWriter();
      if (header.type === 'file') {
        files++;
        const path = join(root, header.name);
        const chunks =
          header.size > CHUNK_BYTES
            ? createReadStream(path, { highWaterMark: CHUNK_BYTES })
            : [readFileSync(path)];
        const end = bytes + header.size;
        for await (const chunk of chunks) {
          bytes += chunk.length;
          if (bytes > end) break;
          await writer.write(chunk);
          options.onProgress?.({ files, bytes }, total);
        }
        if (bytes !== end)
          throw new ArchiveError(`${quoted(header.name)} changed while it was read: try again`);
      }
      await writer.close();
    }
    controller.finalize();
  };
  await using output = await open(targetFile, 'w');
  const gzip = createGzip({ level: options.gzipLevel, chunkSize: CHUNK_BYTES });
  await Promise.all([
    pipeline(batched(readable), gzip, output.createWriteStream()),
    feed().catch((error) => controller.error(error)),
  ]);
  return total;
}

function* walk(root: string, parent: string, options: TarOptions): Generator<TarHeader> {
  const entries = readdirSync(join(root, parent), { withFileTypes: true });
  for (const entry of entries.sort((a, b) => (a.name < b.name ? -1 : 1))) {
    const name = parent + entry.name;
    if (options.excludes?.(name, entry.isDirectory())) continue;
    const problem = name.includes('\ufffd')
      ? 'a name must be UTF-8'
      : pathProblem(name, BUNDLE_LIMITS.maxDepth);
    if (problem !== null) throw new ArchiveError(`${quoted(name)} must be renamed or left out: ${problem}`);
    const path = join(root, name);
    if (entry.isDirectory()) {
      yield { name, type: 'directory', size: 0, mtime: FIXED_MTIME };
      yield* walk(root, `${name}/`, options);
    } else if (entry.isSymbolicLink()) {
      const target = readlinkSync(path);
      const linkname = `${target}/`.startsWith(`${root}/`) ? relative(dirname(path), target) || '.' : target;
      yield { name, type: 'symlink', size: 0, mtime: FIXED_MTIME, linkname };
    } else if (entry.isFile()) {
      const { size, mode, mtimeMs } = lstatSync(path);
      // Round mtimeMs down. Stats.mtime rounds to the nearest millisecond, which can reach the next second and so
      // invalidate Python's cached bytecode (.pyc) for the file.
      yield {
        name,
        type: 'file',
        size,
        mtime: new Date(Math.floor(mtimeMs)),
        mode: mode & 0o100 ? 0o755 : 0o644,
      };
    } else throw new ArchiveError(`${quoted(name)} is a device, pipe or socket: leave it out`);
  }
}

function checkLinks(root: string, headers: readonly TarHeader[]): void {
  const packed = new Set(['', ...headers.map(({ name }) => name)]);
  const links = new Map(
    headers.flatMap(({ name, linkname }) => (linkname === undefined ? [] : [[name, linkname] as const])),
  );
  for (const name of links.keys()) {
    const resolved = resolveLinks(name, links);
    if (!resolved.ok) throw new ArchiveError(resolved.error);
    if (!packed.has(resolved.value) && existsSync(join(root, name)))
      throw new ArchiveError(
        `the link ${quoted(name)} leads to ${quoted(resolved.value)}, which is excluded: include both or neither`,
      );
  }
}

/**
 * Merges small chunks. Each write to gzip is a round trip to the thread pool, and a small file would need three
 * writes.
 */
async function* batched(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer> {
  const batch: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of chunks) {
    batch.push(chunk);
    bytes += chunk.length;
    if (bytes < CHUNK_BYTES) continue;
    bytes = 0;
    yield Buffer.concat(batch.splice(0));
  }
  yield Buffer.concat(batch);
}
