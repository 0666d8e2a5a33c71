/**
 * Checks which paths a user could reach without the daemon's help. The daemon may be root, which can enter any
 * directory. A file in a directory that the user cannot enter must not be exposed, and must look the same as a missing
 * file.
 */
import { realpathSync, type Stats, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { orNull } from '../../base/lib/or-null.ts';
import { isInside } from '../../base/os/installation.ts';

export interface Ids {
  readonly uid: number;
  readonly gid: number;
}

/** Ids that match no user or group, so that only the permissions for "others" apply. */
export const ANYBODY: Ids = { uid: -1, gid: -1 };

/**
 * Resolves an absolute path. Returns null if the path does not exist, or if the user cannot search a parent directory
 * of the path or of its target. Paths in /proc are always refused, because its links bypass directory permissions.
 */
export function reach(path: string, user: Ids): string | null {
  return orNull(() => {
    const real = realpathSync(path);
    const places = [path, real];
    const open = places.every((place) => !isInside(place, '/proc') && isOpen(place, user));
    return open ? real : null;
  });
}

/** Returns the ancestors of a path, starting with the root. */
export function parentsOf(path: string): string[] {
  const parents: string[] = [];
  for (let parent = dirname(path); parents[0] !== parent; parent = dirname(parent)) parents.unshift(parent);
  return parents;
}

const isOpen = (path: string, user: Ids): boolean =>
  parentsOf(path).every((parent) => maySearch(statSync(parent), user));

/**
 * Follows the kernel's rule (path_resolution(7)): only the first matching class of owner, group and others applies.
 */
function maySearch({ mode, uid, gid }: Stats, user: Ids): boolean {
  if (user.uid === 0) return true;
  if (user.uid === uid) return (mode & 0o100) !== 0;
  if (user.gid === gid) return (mode & 0o010) !== 0;
  return (mode & 0o001) !== 0;
}
