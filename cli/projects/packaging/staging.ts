/** File operations for assembling a bundle in a scratch directory. Equal inputs give equal files and times. */
import {
  copyFileSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readlinkSync,
  realpathSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, isAbsolute, join, normalize, relative } from 'node:path';
import { orNull } from '../../../node/base/lib/or-null.ts';
import { extract } from '../../../node/code/bundle/extract.ts';
import { archiveFaultOf } from '../../../node/code/bundle/member.ts';
import { ProjectError } from '../reading/document.ts';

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
  /** The absolute path at which the function sees `source`. A link to a path below it may lead to nothing here. */
  readonly mountedAt?: string;
}

/** The source and the linked directories that are being copied, innermost last, each with the path of its copy. */
type Copies = readonly (readonly [real: string, path: string])[];

/**
 * Merges the directory `source` into `target`. A link that leaves `source` becomes a copy of what it leads to, as when
 * SAM or the Serverless Framework pack it.
 */
export function copyInto(source: string, target: string, options: CopyOptions = {}): void {
  const visit = (parent: string, copies: Copies): void => {
    mkdirSync(join(target, parent), { recursive: true });
    for (const entry of readdirSync(join(source, parent), { withFileTypes: true })) {
      const path = join(parent, entry.name);
      const from = join(source, path);
      const to = join(target, path);
      const link = entry.isSymbolicLink() ? linkFor(from, parent, copies, options.mountedAt) : null;
      const stats = link === null ? orNull(() => statSync(from)) : lstatSync(from);
      if (options.excludes?.(path, stats?.isDirectory() ?? false)) continue;
      if (stats === null) throw new ProjectError(`the link ${from} leads to nothing; remove it`);
      const existing = lstatSync(to, { throwIfNoEntry: false });
      if (existing !== undefined && !(existing.isDirectory() && stats.isDirectory()))
        rmSync(to, { recursive: true });
      if (link !== null) symlinkSync(link, to);
      else if (!stats.isDirectory()) copyFile(from, to);
      else visit(path, entry.isSymbolicLink() ? [...copies, [realpathSync(from), path]] : copies);
    }
  };
  visit('.', [[realpathSync(source), '.']]);
}

/** Returns the target for the copy of a link in the directory `parent`, or null if the link must be followed. */
function linkFor(from: string, parent: string, copies: Copies, mountedAt: string | undefined): string | null {
  const link = readlinkSync(from);
  const linkTo = (path: string): string => relative(join('/', parent), join('/', path)) || '.';
  const inCopy = relative(copies.at(-1)?.[1] ?? '.', parent);
  if (!isAbsolute(link) && !/^\.\.(?:\/|$)/.test(join(inCopy, link))) return link;
  const real = orNull(() => realpathSync(from));
  if (real === null && mountedAt !== undefined && normalize(link).startsWith(`${mountedAt}/`))
    return linkTo(relative(mountedAt, link));
  // Following a link to a directory that is being copied would never end.
  const copy = copies.find(([each]) => each === real);
  return copy === undefined ? null : linkTo(copy[1]);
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
