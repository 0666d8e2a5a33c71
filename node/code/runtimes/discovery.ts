/** Helpers that each language's runtime uses to find and examine the interpreters on this node. */
import { execFile } from 'node:child_process';
import { access, constants, readdir, readFile } from 'node:fs/promises';
import { homedir, machine } from 'node:os';
import { delimiter, isAbsolute, join } from 'node:path';
import { promisify } from 'node:util';
import { orNull, succeeds } from '../../base/lib/or-null.ts';
import { USUAL_PATH } from '../../base/os/search-path.ts';
import type { SearchPlaces } from './types.ts';

const PROBE_TIMEOUT_MS = 20_000;
const NEWEST_FIRST = new Intl.Collator('en', { numeric: true });

/**
 * Returns the last line that a program prints, or null if the program fails. Earlier lines may be notices from a
 * version manager.
 */
export async function lastLineOf(
  file: string,
  words: readonly string[],
  searchPath: string,
): Promise<string | null> {
  try {
    const { stdout } = await promisify(execFile)(file, words, {
      cwd: '/',
      env: { PATH: searchPath, HOME: orNull(homedir) ?? '/' },
      timeout: PROBE_TIMEOUT_MS,
      killSignal: 'SIGKILL',
    });
    return stdout.trim().split('\n').at(-1) ?? null;
  } catch {
    return null;
  }
}

export const pathDirectories = ({ searchPath }: SearchPlaces): string[] =>
  searchPath.split(delimiter).filter(isAbsolute);

/** Returns the directory that `variable` names, or else `usual` under HOME. Null if neither variable is set. */
export function managerDirectory(
  { environment }: SearchPlaces,
  variable: string,
  usual: string,
): string | null {
  return environment[variable] || (environment.HOME ? join(environment.HOME, usual) : null);
}

/** Returns the paths of the directory entries that match `pattern`, highest version first. */
export async function listVersions(directory: string | null, pattern: RegExp): Promise<string[]> {
  if (directory === null) return [];
  const names = await readdir(directory).catch(() => []);
  return names
    .filter((name) => pattern.test(name))
    .sort((a, b) => NEWEST_FIRST.compare(b, a))
    .map((name) => join(directory, name));
}

export async function executablesAmong(paths: readonly string[]): Promise<string[]> {
  const found = await Promise.all(paths.map((path) => succeeds(access(path, constants.X_OK))));
  return paths.filter((_, index) => found[index]);
}

/** Returns this machine's architecture and C library, formatted as the suffix of a platform name. */
export async function machinePlatform(): Promise<string> {
  const isMusl = (await readFile('/proc/self/maps', 'utf8').catch(() => '')).includes('/ld-musl-');
  const libc = isMusl ? 'musl' : ((await lastLineOf('getconf', ['GNU_LIBC_VERSION'], USUAL_PATH)) ?? 'glibc');
  return `${machine()}-${libc.replace(' ', '')}`;
}
