/**
 * Cleans up everything that runs leave under per-run users: processes, run directories, secrets, System V IPC objects,
 * and files in world-writable directories.
 */

import pMap from 'p-map';
import type { Clock, Logger } from '../../base/lib/ports.ts';
import { removeTree } from '../../base/os/remove-tree.ts';
import { SharedDirectories } from '../quota/shared-directories.ts';
import { killUser } from './reaper.ts';
import { removeSecrets } from './secret-files.ts';
import type { Orphan } from './uid-claims.ts';

/**
 * Resolves with the users that are now clean. Never rejects.
 * @param shared whether the runs could write to the machine's world-writable directories
 */
export type UserSweep = (orphans: readonly Orphan[], shared: boolean) => Promise<readonly Orphan[]>;

const AT_A_TIME = 4;

export function userSweep(dependencies: { readonly clock: Clock; readonly logger: Logger }): UserSweep {
  const { logger } = dependencies;
  const places = new SharedDirectories();
  /** Returns the orphans for which `task` succeeds. */
  const each = async (orphans: readonly Orphan[], task: (orphan: Orphan) => Promise<boolean>) => {
    const done = new Set<Orphan>();
    await pMap(
      orphans,
      async (orphan) => {
        try {
          if (await task(orphan)) done.add(orphan);
        } catch (err) {
          logger.warn({ err, ...orphan }, 'files of a run cannot be removed');
        }
      },
      { concurrency: AT_A_TIME },
    );
    return orphans.filter((orphan) => done.has(orphan));
  };
  return async (orphans, shared) => {
    // Kill all processes first, because a survivor could interfere with the removal of files.
    const dead = await each(
      orphans,
      async ({ uid, isGone }) => isGone === true || killUser({ uid, gid: uid }, dependencies),
    );
    const withoutDirectory = await each(dead, async ({ directory, isGone }) => {
      if (isGone === true) return true;
      await removeSecrets(directory);
      await removeTree(directory);
      return true;
    });
    if (!shared || withoutDirectory.length === 0) return withoutDirectory;
    try {
      const stuck = await places.remove(withoutDirectory.map(({ uid }) => ({ uid, gid: uid })));
      if (stuck.size > 0)
        logger.warn({ uids: [...stuck] }, 'files of runs remain in world-writable directories');
      return withoutDirectory.filter(({ uid }) => !stuck.has(uid));
    } catch (err) {
      logger.warn({ err }, 'world-writable files of runs could not be removed');
      return [];
    }
  };
}
