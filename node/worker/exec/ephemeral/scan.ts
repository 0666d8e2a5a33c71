/**
 * Finds the data in a run directory. The program may change the tree meanwhile, so each directory is opened through the
 * descriptor of its parent, no link is followed, and no file is opened. A scan uses one thread of the pool at a time.
 * It does not use `find`, because starting a process blocks the event loop.
 */
import { constants, type Dirent } from 'node:fs';
import { lstat, open, opendir } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { EPHEMERAL_LIMITS, type EphemeralFile } from '../../../../protocols/schema/ephemeral-files.ts';
import { printable } from '../../../../protocols/schema/text.ts';
import { checkMounts, type VolumeMount } from '../../../../protocols/schema/volume.ts';
import { pathProblem } from '../../isolation/volume-paths.ts';
import { isData, isDatabase, isDisposableDirectory, isSeed, mountCandidates } from './classify.ts';

/** The most directories in a walk, and the most entries that are read, checked and reported in each. */
const MOST = { directories: 256, entries: 512, checked: 8, reported: 4, deployedDirectories: 16 };
/** Once this many subdirectories of a directory have data, the others are taken to be more of the same. */
const ENOUGH_SIBLINGS = 8;
const DIRECTORY_ONLY = constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW;

export type FoundFile = Pick<EphemeralFile, 'path' | 'directory'>;

export interface ScanTarget {
  /** The run directory. */
  readonly directory: string;
  /** The node's copy of the code or image. */
  readonly deployed: string;
  /** The image's working directory, or null for a function without an image. */
  readonly imageDirectory: string | null;
  readonly hasLayers: boolean;
  readonly mounts: readonly VolumeMount[];
  /** An older file was only copied into the layer, as a database is when the program opens it. */
  readonly startedAtMs: number;
}

/** Calls `use` with a path of the directory that nothing can redirect. */
async function within<T>(
  root: string,
  names: readonly string[],
  use: (at: string) => Promise<T>,
): Promise<T> {
  const [name, ...rest] = names;
  if (name === undefined) return use(root);
  await using handle = await open(`${root}/${name}`, DIRECTORY_ONLY);
  return await within(`/proc/self/fd/${handle.fd}`, rest, use);
}

async function list(at: string): Promise<Dirent[]> {
  const entries: Dirent[] = [];
  for await (const entry of await opendir(at, { bufferSize: 128 }))
    if (entries.push(entry) >= MOST.entries) break;
  return entries;
}

/** SQLite may write only to its write-ahead log for a long time. */
const withoutWal = (path: string): string => path.replace(/-wal$/, '');
const databasesFirst = (a: string, b: string): number =>
  Number(isDatabase(withoutWal(b))) - Number(isDatabase(withoutWal(a))) || (a < b ? -1 : 1);

interface Walk {
  readonly sinceMs: number;
  readonly found: Set<string>;
}

/** Visits at most `budget` directories, and returns their number. */
async function visit(at: string, shown: string, budget: number, walk: Walk): Promise<number> {
  const entries = (await list(at)).filter(({ name }) => (shown + name).length <= EPHEMERAL_LIMITS.pathLength);
  const files = entries.filter((each) => each.isFile() && isData(withoutWal(shown + each.name)));
  const enough = walk.found.size + MOST.reported;
  for (const name of files
    .map((each) => each.name)
    .sort(databasesFirst)
    .slice(0, MOST.checked)) {
    const stats = await lstat(`${at}/${name}`).catch(() => null);
    if (stats?.isFile() && stats.size > 0 && stats.mtimeMs > walk.sinceMs)
      walk.found.add(withoutWal(shown + name));
    if (walk.found.size >= enough) break;
  }
  const children = entries.filter((each) => each.isDirectory() && !isDisposableDirectory(shown + each.name));
  let used = 1;
  let withData = 0;
  for (const [index, { name }] of children.entries()) {
    if (used >= budget || withData >= ENOUGH_SIBLINGS) break;
    const before = walk.found.size;
    // A large tree must leave some of the budget to its siblings.
    const share = Math.ceil((budget - used) / (index === children.length - 1 ? 1 : 2));
    used += await within(at, [name], (child) => visit(child, `${shown}${name}/`, share, walk)).catch(() => 1);
    if (walk.found.size > before) withData++;
  }
  return used;
}

/** Whether a volume at this path would hide code, which later deploys could then no longer change. */
async function hidesCode(deployed: string, path: string): Promise<boolean> {
  const pending = [path.split('/').filter(Boolean)];
  for (const names of pending) {
    const entries = await within(deployed, names, list).catch(({ code }) => (code === 'ENOENT' ? [] : null));
    if (entries === null || entries.some((each) => !each.isDirectory() && !isSeed(each.name))) return true;
    pending.push(...entries.filter((each) => each.isDirectory()).map(({ name }) => [...names, name]));
    if (pending.length > MOST.deployedDirectories) return true;
  }
  return false;
}

async function chooseDirectory(file: string, target: ScanTarget): Promise<string | null> {
  const { imageDirectory, mounts, deployed, directory } = target;
  const place = { imageDirectory, taken: [dirname(directory)] };
  for (const path of mountCandidates(file)) {
    const isWritable = path === printable(path) && checkMounts([`name:${path}:1G`]).ok;
    if (!isWritable || pathProblem([...mounts, { name: '', path }], place) !== null) continue;
    if (!(await hidesCode(deployed, path))) return path;
  }
  return null;
}

/** Maps the writable parts of the run directory (workspace/layout.ts) to the prefixes of their files. */
function rootsOf({ imageDirectory, hasLayers }: ScanTarget): Record<string, string> {
  if (imageDirectory !== null && hasLayers) return { 'layers/root/upper': '/' };
  const code = hasLayers ? 'layers/code/upper' : 'work';
  return { ...(imageDirectory === null && { [code]: '' }), tmp: '~/', 'var-tmp': '/var/tmp/' };
}

/** Returns a sample of the data, databases first. Never rejects: it omits what it cannot read. */
export async function scanRun(target: ScanTarget): Promise<FoundFile[]> {
  const { directory, startedAtMs } = target;
  const walk = { sinceMs: startedAtMs, found: new Set<string>() };
  for (const [root, shown] of Object.entries(rootsOf(target)))
    await within(dirname(directory), join(basename(directory), root).split('/'), (at) =>
      visit(at, shown, MOST.directories, walk),
    ).catch(() => 0);
  const files: FoundFile[] = [];
  for (const path of [...walk.found].sort(databasesFirst)) {
    if (files.length >= EPHEMERAL_LIMITS.filesPerVersion) break;
    const beside = files.filter((each) => each.directory !== null && path.startsWith(`${each.directory}/`));
    if (beside.length >= MOST.reported) continue;
    files.push({
      path: printable(path),
      directory: beside[0]?.directory ?? (await chooseDirectory(path, target)),
    });
  }
  return files;
}
