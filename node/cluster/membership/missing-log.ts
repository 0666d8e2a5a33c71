/**
 * Keeps a node whose log was removed from founding a second cluster under its old peer id. The log is created before
 * the peer key, so a key without a log means that the log was lost.
 */

import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { MOVE_AWAY } from '../../../protocols/schema/volume-advice.ts';
import { writeDurably } from '../../base/os/durable-file.ts';

/**
 * The path of the file that records the loss of the log. The file is needed because a failed startup leaves a new,
 * empty log behind.
 */
const markerIn = (dataDir: string): string => join(dataDir, 'missing-log');

/**
 * Records a lost log. Call it before the log is opened. Returns true if both the log and its `log.mark` file are gone.
 */
export async function detectMissingLog(dataDir: string): Promise<boolean> {
  const has = (name: string): boolean => existsSync(join(dataDir, name));
  if (!has('peer-key')) {
    await clearMissingLog(dataDir);
    return false;
  }
  if (has('log/CURRENT')) return false;
  await writeDurably(markerIn(dataDir), `${describeMissingLog(dataDir)}\n`);
  return !has('log.mark');
}

export const wasLogMissing = (dataDir: string): boolean => existsSync(markerIn(dataDir));

export const clearMissingLog = (dataDir: string): Promise<void> => rm(markerIn(dataDir), { force: true });

export const describeMissingLog = (dataDir: string): string =>
  `the log in ${dataDir} is missing but its peer-key is still there, so this node would found a second cluster under its old identity; ` +
  `${MOVE_AWAY}, then rejoin ("fsched node remove ID" and "fsched join-command" on a member), ` +
  'restore a backup ("fsched restore FILE"), or start a new cluster';
