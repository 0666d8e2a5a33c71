/**
 * Cleans up everything that runs leave under per-run users: processes, run directories, secrets, System V IPC objects,
 * and files in world-writable directories.
 */

import pMap from 'p-map';
import { succeeds } from '../../base/lib/or-null.ts';
import type { Clock, Logger } from '../../base/lib/ports.ts';
import { listProcesses, readOwner } from '../../base/os/procfs.ts';
import { SharedDirectories } from '../quota/shared-directories.ts';
import { removeDirectoryOf } from './aside.ts';
import { killUser } from './reaper.ts';
import { removeSecrets } from './secret-files.ts';
import type { Orphan, UidClaims } from './uid-claims.ts';

/**
 * Resolves with the users that are now clean. Never rejects.
 * @param shared whether the runs could write to the machine's world-writable directories
 * @param onScan called when only the search of those directories remains, which takes as long as they are large
 */
export type UserSweep = (
  orphans: readonly Orphan[],
  shared: boolean,
  onScan?: () => void,
) => Promise<readonly Orphan[]>;

const AT_A_TIME = 4;

export interface UserSweepDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Ends all sweeps early. Their users then do not count as clean. */
  readonly signal?: AbortSignal;
}

/**
 * Kills the processes that crashed daemons left under per-run users, and leaves their files and claims to a sweep. It
 * takes the lock only if there is something to kill. Never rejects.
 * @param isUrgent selects users to kill although a scan shows no process of theirs: one that keeps forking evades scans
 */
export async function killSurvivors(
  claims: UidClaims,
  isUrgent: (uid: number) => boolean,
  dependencies: UserSweepDependencies,
): Promise<void> {
  const owners = new Set((await listProcesses())?.entries.map(({ pid }) => readOwner(pid)));
  const kill = async (orphans: readonly Orphan[]): Promise<Orphan[]> => {
    await pMap(orphans, ({ uid }) => killUser({ uid, gid: uid }, dependencies), { concurrency: AT_A_TIME });
    return [];
  };
  await succeeds(claims.recover(kill, ({ uid }) => owners.has(uid) || isUrgent(uid)));
}

export function userSweep(dependencies: UserSweepDependencies): UserSweep {
  const { logger, signal } = dependencies;
  const places = new SharedDirectories({ signal });
  /** Returns the orphans for which `task` succeeds. */
  const each = async (orphans: readonly Orphan[], task: (orphan: Orphan) => Promise<boolean>) => {
    const done = new Set<Orphan>();
    await pMap(
      orphans,
      async (orphan) => {
        try {
          if (!signal?.aborted && (await task(orphan))) done.add(orphan);
        } catch (err) {
          if (!signal?.aborted) logger.warn({ err, ...orphan }, 'files of a run cannot be removed');
        }
      },
      { concurrency: AT_A_TIME },
    );
    return orphans.filter((orphan) => done.has(orphan));
  };
  return async (orphans, shared, onScan) => {
    // Kill all processes first, because a survivor could interfere with the removal of files.
    const dead = await each(
      orphans,
      async ({ uid, isGone }) => isGone === true || killUser({ uid, gid: uid }, dependencies),
    );
    const withoutDirectory = await each(dead, async ({ uid, directory, isGone }) => {
      if (isGone === true) return true;
      await removeSecrets(directory, uid);
      await removeDirectoryOf(uid, directory, signal);
      return true;
    });
    if (!shared || withoutDirectory.length === 0) return withoutDirectory;
    onScan?.();
    try {
      const stuck = await places.remove(withoutDirectory.map(({ uid }) => ({ uid, gid: uid })));
      if (stuck.size > 0)
        logger.warn({ uids: [...stuck] }, 'files of runs remain in world-writable directories');
      return withoutDirectory.filter(({ uid }) => !stuck.has(uid));
    } catch (err) {
      if (!signal?.aborted) logger.warn({ err }, 'world-writable files of runs could not be removed');
      return [];
    }
  };
}
