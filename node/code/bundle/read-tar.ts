/** Streams the members of a tar archive, gzipped or not. */
import { createReadStream } from 'node:fs';
import { pipeline } from 'node:stream';
import { createGunzip } from 'node:zlib';
import { createTarDecoder } from 'modern-tar';
import { ArchiveError, type ArchiveLimits, type ArchiveMember, quoted, tooLarge } from './member.ts';

const CHUNK_BYTES = 256 * 1024;
const BLOCK_BYTES = 512;
const KINDS: Readonly<Record<string, ArchiveMember['kind']>> = {
  file: 'file',
  directory: 'directory',
  symlink: 'symlink',
  link: 'hardlink',
};

export async function* readTar(
  path: string,
  isCompressed: boolean,
  limits: ArchiveLimits,
): AsyncGenerator<ArchiveMember> {
  const file = createReadStream(path, { highWaterMark: CHUNK_BYTES });
  const tar = isCompressed ? pipeline(file, createGunzip({ chunkSize: CHUNK_BYTES }), () => undefined) : file;
  try {
    yield* readTarStream(tar, limits);
  } finally {
    file.destroy();
  }
}

export async function* readTarStream(
  tar: AsyncIterable<Buffer>,
  limits: ArchiveLimits,
): AsyncGenerator<ArchiveMember> {
  const members = ReadableStream.from(inspected(tar, limits)).pipeThrough(createTarDecoder({ strict: true }));
  for await (const { header, body } of members) {
    const { name, type = 'file', mode = 0, mtime = new Date(0), linkname = '', pax = {} } = header;
    if (Object.keys(pax).some((key) => key.startsWith('GNU.sparse.')))
      throw sparse(pax['GNU.sparse.name'] ?? name);
    const kind = KINDS[type] ?? 'special';
    yield { name, kind, isExecutable: (mode & 0o100) !== 0, mtime, target: linkname, content: body };
    // An unread body would block the decoder.
    await body.cancel();
  }
}

const sparse = (name: string): ArchiveError =>
  new ArchiveError(
    `${quoted(name)} in the archive is a sparse file, which is not supported: pack it without --sparse (bsdtar: with --no-read-sparse)`,
  );

/**
 * Limits the size of the whole stream, because headers and padding can form a decompression bomb too. Also follows the
 * headers to find GNU sparse members (type S): the decoder would report them as regular files, with the holes missing.
 */
async function* inspected(chunks: AsyncIterable<Buffer>, limits: ArchiveLimits): AsyncGenerator<Uint8Array> {
  const header = Buffer.alloc(BLOCK_BYTES);
  let headerAt = 0;
  let end = 0;
  for await (const chunk of chunks) {
    const start = end;
    end += chunk.length;
    if (end > 2 * limits.maxBytes + limits.maxMembers * BLOCK_BYTES) throw tooLarge(limits);
    while (headerAt < end) {
      chunk.copy(header, Math.max(0, start - headerAt), Math.max(0, headerAt - start));
      if (headerAt + BLOCK_BYTES > end) break;
      const type = header.toString('latin1', 156, 157);
      if (type === 'S' && header.toString('latin1', 257, 262) === 'ustar')
        throw sparse(header.toString('utf8', 0, 100).replace(/\0.*/s, ''));
      // The decoder would report volume headers (types M and V) as regular files too. They have no magic number, so
      // they are recognized by their checksum field.
      if (/[MV]/.test(type) && /^[0-7]{6}\0 $/.test(header.toString('latin1', 148, 156)))
        throw new ArchiveError('the archive has a volume header: pack it without --label and --multi-volume');
      const size = /[1-6]/.test(type) ? 0 : Number.parseInt(header.toString('latin1', 124, 136), 8);
      // The end marker has no size. The decoder reports any other invalid header.
      headerAt += size >= 0 ? BLOCK_BYTES * (1 + Math.ceil(size / BLOCK_BYTES)) : Number.POSITIVE_INFINITY;
    }
    yield chunk;
  }
}
