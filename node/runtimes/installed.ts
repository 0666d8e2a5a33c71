/** Finds the language runtimes of this node. */
import { execFile } from 'node:child_process';
import { access, constants, readFile } from 'node:fs/promises';
import { homedir, machine } from 'node:os';
import { delimiter, isAbsolute, join } from 'node:path';
import { promisify } from 'node:util';
import { orNull } from '../lib/or-null.ts';
import { USUAL_PATH } from '../os/search-path.ts';
import { programPath } from './programs.ts';
import type { InstalledRuntime, InstalledRuntimes } from './types.ts';

const PROBE_TIMEOUT_MS = 20_000;

/** The last line that a program prints, or null if it fails. Version managers may print notices before it. */
async function probe(file: string, words: readonly string[], searchPath: string): Promise<string | null> {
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

/** The first `python3` on the search path that starts and is recent enough. */
async function findPython(searchPath: string): Promise<InstalledRuntime | null> {
  for (const directory of searchPath.split(delimiter).filter(isAbsolute)) {
    const file = join(directory, 'python3');
    if ((await access(file, constants.X_OK).catch(() => null)) === null) continue;
    const line = await probe(file, ['-I', programPath('fsched_probe.py')], searchPath);
    const found: InstalledRuntime | null = orNull(() => JSON.parse(line ?? ''));
    if (typeof found?.executable === 'string') return found;
  }
  return null;
}

async function findNode(): Promise<InstalledRuntime> {
  const isMusl = (await readFile('/proc/self/maps', 'utf8').catch(() => '')).includes('/ld-musl-');
  const libc = isMusl ? 'musl' : ((await probe('getconf', ['GNU_LIBC_VERSION'], USUAL_PATH)) ?? 'glibc');
  return {
    executable: process.execPath,
    platform: `node-${Number.parseInt(process.versions.node, 10)}-${machine()}-${libc.replace(' ', '')}`,
  };
}

export async function findRuntimes({
  searchPath,
}: {
  readonly searchPath: string;
}): Promise<InstalledRuntimes> {
  const [python, node] = await Promise.all([findPython(searchPath), findNode()]);
  return python === null ? { node } : { python, node };
}
