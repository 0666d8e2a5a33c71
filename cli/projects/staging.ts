/** File operations for assembling a bundle in a scratch directory. Equal inputs give equal files and times. */
import {
  copyFileSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readlinkSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, isAbsolute, join, relative } from 'node:path';
import { extract } from '../../node/bundle/extract.ts';
import { archiveFaultOf } from '../../node/bundle/member.ts';
import { ProjectError } from './document.ts';

export type Excludes = (path: string, isDirectory: boolean) => boolean;

/** The modification time of generated files. Otherwise each deploy would create a new function version. */
const GENERATED_AT = new Date('2000-01-01T00:00:00Z');

/** Writes a generated file. An existing symbolic link at `path` is replaced instead of followed. */
export function writeGenerated(path: string, text: string): void {
  mkdirSync(dirname(path), { recursive: true });
  rmSync(path, { force: true });
  writeFileSync(path, text);
  utimesSync(path, GENERATED_AT, GENERATED_AT);
}

interface CopyOptions {
  readonly excludes?: Excludes;
  /** Whether an entry that the target already has stays. By default it is replaced. */
  readonly keepsExisting?: boolean;
}

/**
 * Merges the directory `source` into `target`. A link that leaves `source` becomes a copy of what it leads to, as when
 * SAM or the Serverless Framework pack it.
 */
export function copyInto(source: string, target: string, options: CopyOptions = {}, parent = ''): void {
  mkdirSync(join(target, parent), { recursive: true });
  for (const entry of readdirSync(join(source, parent), { withFileTypes: true })) {
    const path = join(parent, entry.name);
    const [from, to] = [join(source, path), join(target, path)];
    const link = entry.isSymbolicLink() ? readlinkSync(from) : null;
    const staysLink = link !== null && !isAbsolute(link) && !/^\.\.(?:\/|$)/.test(join(parent, link));
    const stats = staysLink ? lstatSync(from) : statSync(from, { throwIfNoEntry: false });
    if (options.excludes?.(path, stats?.isDirectory() ?? false)) continue;
    if (stats === undefined) throw new ProjectError(`the link ${from} leads to nothing; remove it`);
    const existing = lstatSync(to, { throwIfNoEntry: false });
    if (existing !== undefined && !(existing.isDirectory() && stats.isDirectory())) {
      if (options.keepsExisting) continue;
      rmSync(to, { recursive: true });
    }
    if (staysLink) symlinkSync(link, to);
    else if (stats.isDirectory()) copyInto(source, target, options, path);
    else copyFile(from, to);
  }
}

export function copyFile(from: string, to: string): void {
  const stats = statSync(from);
  if (!stats.isFile()) throw new ProjectError(`${from} is a device, pipe or socket; leave it out`);
  copyFileSync(from, to);
  // Python's cached bytecode records the whole seconds of its source's time.
  const seconds = Math.floor(stats.mtimeMs / 1000);
  utimesSync(to, seconds, seconds);
}

/**
 * Unpacks an archive into `directory`, which must not exist yet.
 * @param fileName selects the format; a file that is no archive is copied under this name
 */
export async function unpack(
  archive: string,
  directory: string,
  fileName = basename(archive),
): Promise<void> {
  mkdirSync(dirname(directory), { recursive: true });
  try {
    await extract({ blobPath: archive, fileName, directory }, () => {});
  } catch (error) {
    const fault = archiveFaultOf(error);
    throw fault === null ? error : new ProjectError(`${relative('.', archive)}: ${fault}`);
  }
  const copy = join(directory, fileName);
  if (lstatSync(copy, { throwIfNoEntry: false })?.isFile()) utimesSync(copy, GENERATED_AT, GENERATED_AT);
}
