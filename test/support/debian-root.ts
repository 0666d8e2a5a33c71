/** A Debian root file system for the suite `external`, installed once into the user's cache with mmdebstrap. */
import { execFile, spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, mkdtempDisposable, rename } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';

const run = promisify(execFile);
const CACHE = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'fsched', 'debian');
const SUITE = 'bookworm';
const LEFT_OUT = ['/usr/share/doc/*', '/usr/share/locale/*', '/usr/share/man/*'];

export const NO_MMDEBSTRAP =
  (process.getuid?.() !== 0 || spawnSync('mmdebstrap', ['--version']).status !== 0) &&
  'it needs root and mmdebstrap';

/**
 * Returns the path of a tar archive of a minimal system with these packages, with the owners and modes that they set.
 * The variable `DEBIAN_MIRROR` replaces the default mirror.
 */
export async function debianRoot(...packages: readonly string[]): Promise<string> {
  const archive = join(CACHE, `${[SUITE, ...packages].join('+')}.tar`);
  if (existsSync(archive)) return archive;
  await mkdir(CACHE, { recursive: true });
  await using scratch = await mkdtempDisposable(join(CACHE, 'partial-'));
  const partial = join(scratch.path, 'root.tar');
  const options = [
    '--variant=minbase',
    ...packages.map((name) => `--include=${name}`),
    ...LEFT_OUT.map((pattern) => `--dpkgopt=path-exclude=${pattern}`),
    // mmdebstrap copies these two files from the host.
    '--customize-hook=rm -f "$1/etc/resolv.conf" "$1/etc/hostname"',
  ];
  const mirror = process.env.DEBIAN_MIRROR;
  // In its own namespace, an interrupted mmdebstrap leaves no mounts behind.
  await run('unshare', ['--mount', 'mmdebstrap', ...options, SUITE, partial, ...(mirror ? [mirror] : [])]);
  await rename(partial, archive);
  return archive;
}
