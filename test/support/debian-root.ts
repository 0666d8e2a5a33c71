/** A Debian root file system for the suite `external`, installed once into the user's cache with debootstrap. */
import { execFile, spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, mkdtempDisposable, readFile, rename } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';

const run = promisify(execFile);
const CACHE = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'fsched', 'debian');
const SUITE = 'bookworm';
const LEFT_OUT = ['./usr/share/doc', './usr/share/locale', './var/cache/apt', './var/lib/apt/lists'];

export const NO_DEBOOTSTRAP =
  (process.getuid?.() !== 0 || spawnSync('debootstrap', ['--version']).status !== 0) &&
  'it needs root and debootstrap';

/** Returns a tar archive of a minimal system with these packages, with the owners and modes that they set. */
export async function debianRoot(...packages: readonly string[]): Promise<Buffer> {
  const archive = join(CACHE, `${[SUITE, ...packages].join('+')}.tar`);
  if (existsSync(archive)) return readFile(archive);
  await mkdir(CACHE, { recursive: true });
  await using scratch = await mkdtempDisposable(join(CACHE, 'partial-'));
  const root = join(scratch.path, 'root');
  const partial = join(scratch.path, 'root.tar');
  // In its own namespace, an interrupted debootstrap leaves no mounts behind.
  const words = ['debootstrap', '--variant=minbase', `--include=${packages.join(',')}`, SUITE, root];
  await run('unshare', ['--mount', ...words]);
  await run('tar', ['-cf', partial, '-C', root, ...LEFT_OUT.map((path) => `--exclude=${path}`), '.']);
  await rename(partial, archive);
  return readFile(archive);
}
