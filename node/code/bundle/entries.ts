/**
 * Turns an untrusted archive into entries that are safe to create, in order, in an empty directory. Each path occurs
 * once and after its parent, and no parent is a link. Symbolic links come last, so nothing is written through one.
 * Size limits apply to the extracted bytes, whatever the headers claim.
 */

import { open } from 'node:fs/promises';
import { dirname } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import {
  ArchiveError,
  type ArchiveFormat,
  type ArchiveLimits,
  type ArchiveMember,
  MAX_PATH_LENGTH,
  quoted,
  tooLarge,
} from './member.ts';
import { pathProblem, resolveLinks } from './paths.ts';
import { readTar } from './read-tar.ts';
import { readZip } from './read-zip.ts';

const USTAR_OFFSET = 257;
/** Signatures of unsupported formats, in hexadecimal. */
const UNSUPPORTED = {
  xz: 'fd377a585a00',
  bzip2: '425a68',
  zstd: '28b52ffd',
  '7z': '377abcaf271c',
  RAR: '526172211a07',
};

export interface FileEntry extends Pick<ArchiveMember, 'isExecutable' | 'mtime' | 'content'> {
  readonly kind: 'file';
  readonly path: string;
}

/** The target of a hard link is the path of an earlier entry. */
export type ArchiveEntry =
  | FileEntry
  | { readonly kind: 'directory'; readonly path: string }
  | { readonly kind: 'symlink' | 'hardlink'; readonly path: string; readonly target: string };

/** Yields the archive's entries. Pass any error that this throws to `archiveFaultOf`. */
export async function* readEntries(
  path: string,
  format: ArchiveFormat,
  limits: ArchiveLimits,
): AsyncGenerator<ArchiveEntry> {
  const tree = new Tree(limits);
  const actual = (await readSignature(path)) ?? format;
  for await (const member of actual === 'zip' ? readZip(path) : readTar(path, actual === 'gzip', limits))
    yield* tree.add(member);
  for (const [link, target] of tree.links) {
    const resolved = resolveLinks(link, tree.links);
    if (!resolved.ok) throw new ArchiveError(resolved.error);
    yield { kind: 'symlink', path: link, target };
    // Yield to the event loop. A consumer that only validates does no I/O, and would block it until the last link.
    await setImmediate();
  }
}

/** Strips trailing slashes, and the leading ./ that `tar -c .` writes before each name. */
const normalized = (name: string): string => name.replace(/^(?:\.\/+)+/, '').replace(/(?<!\/)\/+$/, '');

class Tree {
  readonly links = new Map<string, string>();
  readonly #kinds = new Map<string, ArchiveMember['kind']>();
  readonly #limits: ArchiveLimits;
  #bytes = 0;
  #members = 0;

  constructor(limits: ArchiveLimits) {
    this.#limits = limits;
  }

  *add(member: ArchiveMember): Generator<ArchiveEntry> {
    // Directory entries may repeat, so they need a limit too.
    if (++this.#members > 2 * this.#limits.maxMembers) throw this.#tooMany();
    const { kind } = member;
    const path = normalized(member.name);
    if (kind === 'directory' && (path === '' || path === '.')) return;
    const fault = (problem: string) => new ArchiveError(`${quoted(member.name)} in the archive ${problem}`);
    if (kind === 'special') throw fault('is a device, pipe or socket: leave it out');
    if (`${path}${member.target}`.includes('\ufffd'))
      throw fault('has a name that is not UTF-8: rename it, or pack it with tar --format=pax');
    const problem = pathProblem(path, this.#limits.maxDepth);
    if (problem !== null) throw fault(`is not a path inside the archive: ${problem}`);
    if (member.target.length > MAX_PATH_LENGTH)
      throw fault(`has a link target of more than ${MAX_PATH_LENGTH} characters`);
    yield* this.#directories(kind === 'directory' ? path : dirname(path));
    if (kind === 'file') {
      this.#claim(path, kind);
      const mtime = member.mtime.getTime() >= 0 ? member.mtime : new Date(0);
      yield { kind, path, isExecutable: member.isExecutable, mtime, content: this.#counted(member.content) };
    } else if (kind !== 'directory') yield* this.#link(path, member);
  }

  *#link(path: string, member: ArchiveMember): Generator<ArchiveEntry> {
    const target = normalized(member.target);
    // A hard link to a symbolic link is another symbolic link, which resolves from its own directory.
    const symbolic = member.kind === 'symlink' ? member.target : this.links.get(target);
    if (symbolic !== undefined) {
      this.#claim(path, 'symlink');
      this.links.set(path, symbolic);
      return;
    }
    if (this.#kinds.get(target) !== 'file')
      throw new ArchiveError(
        `the hard link ${quoted(path)} -> ${quoted(member.target)} does not name an earlier file of the archive: pack it with tar --hard-dereference`,
      );
    this.#claim(path, 'file');
    yield { kind: 'hardlink', path, target };
  }

  /** Yields the directories of `path` that have no entry yet, because an archive may omit parent directories. */
  *#directories(path: string): Generator<ArchiveEntry> {
    if (path === '.' || this.#kinds.get(path) === 'directory') return;
    if (this.links.has(path))
      throw new ArchiveError(
        `the archive has members below the link ${quoted(path)}: pack them by their real paths`,
      );
    yield* this.#directories(dirname(path));
    this.#claim(path, 'directory');
    yield { kind: 'directory', path };
  }

  #claim(path: string, kind: ArchiveMember['kind']): void {
    if (this.#kinds.has(path)) throw new ArchiveError(`${quoted(path)} is in the archive twice`);
    if (this.#kinds.size === this.#limits.maxMembers) throw this.#tooMany();
    this.#kinds.set(path, kind);
  }

  #tooMany(): ArchiveError {
    return new ArchiveError(`the archive has more than ${this.#limits.maxMembers} files and directories`);
  }

  async *#counted(content: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const chunk of content) {
      this.#bytes += chunk.length;
      if (this.#bytes > this.#limits.maxBytes) throw tooLarge(this.#limits);
      yield chunk;
    }
  }
}

/**
 * Returns the format that the file's first bytes indicate, or null if there is no signature (a V7 tar, or a zip with a
 * prefix). The extension is unreliable: browsers decompress downloads, and `tar -cf x.zip` writes a plain tar.
 * @throws ArchiveError for an unsupported format
 */
async function readSignature(path: string): Promise<ArchiveFormat | 'gzip' | null> {
  await using file = await open(path);
  const { buffer } = await file.read(Buffer.alloc(USTAR_OFFSET + 5));
  const start = buffer.toString('hex', 0, 6);
  if (start.startsWith('1f8b')) return 'gzip';
  if (start.startsWith('504b0304')) return 'zip';
  if (buffer.toString('latin1', USTAR_OFFSET) === 'ustar') return 'tar';
  for (const [name, signature] of Object.entries(UNSUPPORTED))
    if (start.startsWith(signature))
      throw new ArchiveError(
        `the archive is in ${name} format, which is not supported: pack it as .tar.gz or .zip`,
      );
  return null;
}
