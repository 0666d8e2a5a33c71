/** The data directory of a restore: an empty one, or that of a node which has only ever been started. */
import { mkdtemp, readdir, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { openLevelLogStore } from '../store/level-log-store.ts';
import { RecoveryError, replayLog } from './recover.ts';

export const STAGING_DIRECTORY = 'restore.new';
const SET_ASIDE = 'before-restore-';
/** A new file system already has the first, and a node that is stopped before it has a log leaves the next two. */
const IGNORED = ['lost+found', 'ballast', 'clock', STAGING_DIRECTORY];

const namesIn = (directory: string): Promise<string[]> =>
  readdir(directory).catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return [];
    throw error;
  });

const contentsOf = async (dataDir: string): Promise<string[]> =>
  (await namesIn(dataDir)).filter((name) => !IGNORED.includes(name) && !name.startsWith(SET_ASIDE));

async function isUnused(dataDir: string): Promise<boolean> {
  // The log of a cluster that is plainly in use is not even opened.
  for (const name of ['blobs', 'volumes']) if ((await namesIn(join(dataDir, name))).length > 0) return false;
  if ((await namesIn(join(dataDir, 'log'))).length === 0) return false;
  await using store = await openLevelLogStore({ directory: join(dataDir, 'log') });
  const { image, entries } = await store.load();
  return (await replayLog(store, image, entries)).isEmpty;
}

/**
 * The package starts a node when it is installed, so a new machine has the data of a cluster without content.
 * @throws RecoveryError, or LogStoreError LOCKED if that node is running
 */
export async function assertRestorable(dataDir: string): Promise<void> {
  const [found] = await contentsOf(dataDir);
  if (found !== undefined && !(await isUnused(dataDir)))
    throw new RecoveryError(
      `${dataDir} is not empty (it contains ${found}): choose another directory with --data-dir, or move its contents away`,
    );
}

/** Moves the files of an unused node into a subdirectory. Resolves with that, or with null if there are none. */
export async function setAside(dataDir: string): Promise<string | null> {
  // The node may have been started during the download.
  await assertRestorable(dataDir);
  const names = await contentsOf(dataDir);
  if (names.length === 0) return null;
  const directory = await mkdtemp(join(dataDir, SET_ASIDE));
  for (const name of names) await rename(join(dataDir, name), join(directory, name));
  return directory;
}
