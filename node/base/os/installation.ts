/**
 * Finds the installation directories that a program outside the system directories needs. The sandbox exposes whole
 * directories, but never a home directory, the node's data, or an ancestor of either. Pure.
 */
import { basename, dirname, join } from 'node:path';

/** The system directories, which the sandbox always exposes. */
const SYSTEM = ['/usr', '/bin', '/sbin', '/lib', '/lib32', '/lib64', '/libx32', '/nix/store', '/gnu/store'];
/** The subdirectories to expose if an installation prefix also holds other files. */
const PARTS = ['bin', 'sbin', 'lib', 'lib64', 'libexec'];

export function isInside(path: string, directory: string): boolean {
  return path === directory || path.startsWith(directory === '/' ? '/' : `${directory}/`);
}

export function isSystemPath(path: string): boolean {
  return SYSTEM.some((directory) => isInside(path, directory));
}

export interface PrivatePaths {
  readonly homes: readonly string[];
  /** Paths that no program may see: the data directory and the run directories. */
  readonly hidden: readonly string[];
}

/**
 * Returns the directories to expose for programs in `directory`, which is absolute and has no symbolic links. The
 * result is empty for a system directory, or if exposing the directory would reveal private files.
 */
export function installationOf(directory: string, places: PrivatePaths): string[] {
  if (isSystemPath(directory)) return [];
  const prefix = dirname(directory);
  const name = basename(directory);
  const holdsPrograms = ['bin', 'sbin', '.bin', 'shims'].includes(name);
  if (holdsPrograms && !isPrivate(prefix, places)) {
    // ~/.local, ~/.cargo and the like hold settings and secrets as well as programs.
    if (name === 'shims' || !isDotDirectoryOfHome(prefix, places)) return [prefix];
  }
  if (name === 'bin' || name === 'sbin') {
    return PARTS.map((part) => join(prefix, part)).filter((part) => !isPrivate(part, places));
  }
  return isPrivate(directory, places) ? [] : [directory];
}

function isPrivate(directory: string, { homes, hidden }: PrivatePaths): boolean {
  if (directory === '/' || (dirname(directory) === '/' && directory !== '/opt')) return true;
  // Any directory in /home is private, even if /etc/passwd does not list it.
  if (dirname(directory) === '/home') return true;
  if (homes.some((home) => isInside(home, directory))) return true;
  return hidden.some((place) => isInside(place, directory) || isInside(directory, place));
}

function isDotDirectoryOfHome(directory: string, { homes }: PrivatePaths): boolean {
  return homes.includes(dirname(directory)) && basename(directory).startsWith('.');
}
