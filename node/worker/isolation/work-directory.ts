/** Run directories are named `ROOT/<run>-<attempt>`. */
import { createHash } from 'node:crypto';
import { chown, mkdir, readdir, realpath } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { removeTree } from '../../base/os/remove-tree.ts';
import type { AttemptMarks } from './reaper.ts';

/** A short id for one node on this machine, stable across restarts. */
export function tagOf(directory: string): string {
  return createHash('sha256').update(resolve(directory)).digest('hex').slice(0, 12);
}

/** The parent of the run directories if programs run as another user, who cannot reach the node's own `directory`. */
export function openWorkDirectory(directory: string): string {
  return join('/var/lib/fsched', `work-${tagOf(directory)}`);
}

/** The owner of a program's files. Null leaves them with the daemon's user. */
export type Owner = { readonly uid: number; readonly gid: number } | null;

/**
 * Returns the path of an attempt's run directory.
 * @param root the parent directory, without symbolic links
 */
export function workDirectoryOf(root: string, runId: string, attempt: number): string {
  if (!/^[\w.-]{1,128}$/.test(runId)) throw new Error('the name of the run is not usable as a file name');
  return join(root, `${runId}-${attempt}`);
}

/**
 * Creates an empty run directory with mode 0700, replacing any old one. `root` must have no symbolic links. The daemon
 * owns the directory while it fills it, and then transfers it with `giveTo`. After that, the daemon must not access
 * its contents by path.
 */
export async function makeWorkDirectory(root: string, runId: string, attempt: number): Promise<string> {
  const directory = workDirectoryOf(root, runId, attempt);
  try {
    await mkdir(directory, { mode: 0o700 });
  } catch {
    await removeTree(directory);
    await mkdir(directory, { mode: 0o700 });
  }
  return directory;
}

export async function giveTo(owner: Owner, directory: string): Promise<void> {
  if (owner !== null) await chown(directory, owner.uid, owner.gid);
}

/** The file for a profiler's counts. It is beside the run directory, where the program cannot open it. */
export const countsFileOf = (directory: string): string => `${directory}.counts`;

/** The Unix socket of a web server's dialer. It is beside the run directory, where the program cannot replace it. */
export const dialerPathOf = (directory: string): string => `${directory}.sock`;

/** The Unix socket at which the daemon fetches the listener for a function's calls. */
export const apiPathOf = (directory: string): string => `${directory}.api`;

/** Lists the attempts whose directories or files the previous daemon process left in `root`. */
export async function findLeftovers(root: string): Promise<AttemptMarks[]> {
  const base = await realpath(root);
  const names = new Set((await readdir(base)).map((name) => name.replace(/\.(?:counts|sock|api)$/, '')));
  return [...names].flatMap((name) => {
    const [, runId, attempt] = /^(.+)-(\d+)$/.exec(name) ?? [];
    return runId === undefined
      ? []
      : { runId, attempt: Number(attempt), directory: join(base, name), user: null };
  });
}

export async function makeDirectory(path: string, owner: Owner): Promise<void> {
  await mkdir(path, { mode: 0o700 });
  await giveTo(owner, path);
}
