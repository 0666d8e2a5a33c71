/**
 * Archives uploaded as plain tasks. They are validated on upload and unpacked into the writable working directory of
 * each run. `bundle/entries.ts` decides what an archive may contain.
 */
import { chmod, lchown, link, mkdir, open, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { fail, type Outcome, succeed } from '../../protocols/schema/outcome.ts';
import { type ArchiveEntry, type FileEntry, readEntries } from '../code/bundle/entries.ts';
import { ArchiveError, type ArchiveLimits, archiveFaultOf, formatOf } from '../code/bundle/member.ts';
import { resolveLinks } from '../code/bundle/paths.ts';
import type { Owner } from './isolation/work-directory.ts';

export const LIMITS: ArchiveLimits = { maxBytes: 512 * 1024 ** 2, maxMembers: 10_000, maxDepth: 32 };
/** How much of the entry file is searched for a `#!` line and for handlers. */
const HEAD_BYTES = 256 * 1024;
/** How much of every other file is retained: enough for a `#!` line. The entry file may be a link to any of them. */
const LINKED_HEAD_BYTES = 512;

export const isArchive = (fileName: string): boolean => formatOf(fileName) !== null;

export interface UnpackOptions {
  /** The path of the archive. */
  readonly path: string;
  /** The archive's file name, whose extension determines the format. */
  readonly fileName: string;
  readonly entry: string;
  /** The destination, or null to validate only. Only the daemon may access it until unpacking is complete. */
  readonly directory: string | null;
  readonly owner: Owner;
  /** Called repeatedly during unpacking. It can throw to abort the unpacking. */
  readonly check: () => void;
}

export interface Unpacked {
  readonly bytes: number;
  /** The first bytes of the entry file. */
  readonly head: Uint8Array;
}

/**
 * Unpacks or validates an archive. A failure says what is wrong with the archive.
 * @throws file system errors, and whatever `check` throws
 */
export async function unpack(options: UnpackOptions): Promise<Outcome<Unpacked, string>> {
  let stopped: unknown = null;
  const check = () => {
    try {
      options.check();
    } catch (error) {
      stopped = error;
      throw error;
    }
  };
  try {
    return succeed(await unpackEntries({ ...options, check }));
  } catch (error) {
    const fault = archiveFaultOf(error);
    if (stopped !== null || fault === null) throw stopped ?? error;
    return fail(fault);
  }
}

async function unpackEntries(options: UnpackOptions): Promise<Unpacked> {
  const { directory, owner, check } = options;
  const heads = new Map<string, Uint8Array | undefined>();
  const links = new Map<string, string>();
  const created: string[] = [];
  let bytes = 0;
  async function* observed({ path, content }: FileEntry): AsyncGenerator<Uint8Array> {
    const limit = path === options.entry ? HEAD_BYTES : LINKED_HEAD_BYTES;
    let head = Buffer.alloc(0);
    for await (const chunk of content) {
      check();
      bytes += chunk.length;
      if (head.length < limit) head = Buffer.concat([head, chunk.subarray(0, limit - head.length)]);
      yield chunk;
    }
    heads.set(path, head);
  }
  for await (const found of readEntries(options.path, formatOf(options.fileName) ?? 'tar', LIMITS)) {
    check();
    const entry = found.kind === 'file' ? { ...found, content: observed(found) } : found;
    if (entry.kind === 'symlink') links.set(entry.path, entry.target);
    if (entry.kind === 'hardlink') heads.set(entry.path, heads.get(entry.target));
    if (directory !== null) created.push(await create(directory, entry));
    else if (entry.kind === 'file') for await (const _ of entry.content);
  }
  const started = resolveLinks(options.entry, links);
  const head = started.ok ? heads.get(started.value) : undefined;
  if (head === undefined) throw new ArchiveError(`there is no file ${options.entry} in the archive`);
  if (directory !== null) await chmod(join(directory, options.entry), 0o700);
  // Change the owner of children first, so that no path passes through a directory that the program's user already
  // owns.
  if (owner !== null) for (const path of created.reverse()) await lchown(path, owner.uid, owner.gid);
  return { bytes, head };
}

/** Creates one archive entry under `directory` and returns its path. */
async function create(directory: string, entry: ArchiveEntry): Promise<string> {
  const path = join(directory, entry.path);
  if (entry.kind === 'file') {
    await using file = await open(path, 'wx', entry.isExecutable ? 0o700 : 0o600);
    await file.writeFile(entry.content);
    await file.utimes(entry.mtime, entry.mtime);
  } else if (entry.kind === 'directory') await mkdir(path, { mode: 0o700 });
  else if (entry.kind === 'symlink') await symlink(entry.target, path);
  else await link(join(directory, entry.target), path);
  return path;
}
