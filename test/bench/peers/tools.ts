/** Finds the programs of the compared schedulers on PATH, or in the user's cache that `--install` fills. */
import { type ExecFileSyncOptions, execFileSync } from 'node:child_process';
import { accessSync, constants } from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, join } from 'node:path';

export const CACHE = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'fsched', 'bench');

/** These directories hold server programs, and may be missing from the PATH of users other than root. */
const SERVERS = ['/usr/local/sbin', '/usr/sbin'];

/**
 * Returns the program's path, or null if it is not found.
 * @param more additional directories to search
 */
export function findProgram(name: string, more: readonly string[] = []): string | null {
  const directories = [...(process.env.PATH ?? '').split(delimiter), ...SERVERS, ...more];
  return directories.map((directory) => join(directory, name)).find(isProgram) ?? null;
}

export function isProgram(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

/** Runs a program with its output sent to standard error, because standard output is reserved for the result table. */
export function runStep([program = '', ...args]: readonly string[], options: ExecFileSyncOptions = {}): void {
  execFileSync(program, args, { stdio: ['ignore', 2, 2], ...options });
}
