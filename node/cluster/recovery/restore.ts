/** Restores a backup into an empty data directory, as the only node of a new cluster. */

import { createReadStream } from 'node:fs';
import { readdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { peerIdFromPrivateKey } from '@libp2p/peer-id';
import { afterRestore } from '../../../protocols/schema/blob-storage.ts';
import { renameDurably, syncDirectory } from '../../base/os/durable-file.ts';
import { makeDirectory } from '../../base/os/make-directory.ts';
import type { Checkpoint, NodeId } from '../consensus/types.ts';
import { loadKey } from '../mesh/key-file.ts';
import { openLevelLogStore } from '../store/level-log-store.ts';
import { type Backup, type BackupSummary, readBackup, summaryOf } from './backup-file.ts';
import { foundNewCluster } from './new-cluster.ts';
import { RecoveryError, type RecoveryPorts } from './recover.ts';

export interface Restored extends BackupSummary {
  readonly node: NodeId;
  readonly newClusterId: string;
}

/** The staging directory inside the data directory. */
const STAGING_DIRECTORY = 'restore.new';
/** A new file system already has this directory, so a data directory that contains it still counts as empty. */
const LOST_AND_FOUND = 'lost+found';
/**
 * The restored files, in the order in which they are moved into place. A node refuses to start while `log.mark` exists
 * without `log`, so the node cannot start from a partial restore.
 */
const PARTS = ['log.mark', 'blobs', 'peer-key', 'log'] as const;

/** @throws BackupError, RecoveryError, LogStoreError, or the system's error */
export async function restore(
  { file, dataDir }: { readonly file: string; readonly dataDir: string },
  ports: RecoveryPorts,
): Promise<Restored> {
  await assertEmpty(dataDir);
  // Verify the whole backup before writing anything.
  await readBackup(createReadStream(file));
  const staging = join(dataDir, STAGING_DIRECTORY);
  const blobs = join(staging, 'blobs');
  await rm(staging, { recursive: true, force: true });
  await makeDirectory(blobs);
  try {
    const backup = await readBackup(createReadStream(file), (sha256, content) =>
      writeFile(join(blobs, sha256), content, { mode: 0o400, flush: true }),
    );
    await syncDirectory(blobs);
    const founder = await writeLog(backup, staging, ports);
    for (const part of PARTS) await renameDurably(join(staging, part), join(dataDir, part));
    return { ...summaryOf(backup), ...founder };
  } finally {
    await rm(staging, { recursive: true, force: true });
  }
}

async function assertEmpty(dataDir: string): Promise<void> {
  const names = await readdir(dataDir).catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return [];
    throw error;
  });
  const found = names.find((name) => name !== STAGING_DIRECTORY && name !== LOST_AND_FOUND);
  if (found === undefined) return;
  throw new RecoveryError(
    `${dataDir} is not empty (it contains ${found}): choose another directory with --data-dir, or move its contents away`,
  );
}

/** Writes a log that begins with the backup's snapshot and continues as the log of a single-node cluster. */
async function writeLog(
  { head, chunks, stateStore }: Backup,
  directory: string,
  ports: RecoveryPorts,
): Promise<Pick<Restored, 'node' | 'newClusterId'>> {
  const { clusterId, index, term } = head;
  const node = peerIdFromPrivateKey(await loadKey(join(directory, 'peer-key'))).toString();
  const newClusterId = ports.random.id();
  const at: Checkpoint = {
    index,
    term,
    configuration: { kind: 'configuration', index, term, configuration: { voters: [node], learners: [] } },
  };
  await using store = await openLevelLogStore({ directory: join(directory, 'log') });
  for (const [number, chunk] of chunks.entries()) await store.writeChunk(index, number, chunk);
  const bytes = chunks.reduce((sum, chunk) => sum + chunk.length, 0);
  const hardState = { term, votedFor: node, commitIndex: index };
  await store.begin({ image: { at, chunks: chunks.length, bytes }, base: at, hardState });
  const founding = { node, clusterId, newClusterId, lastIndex: index, removed: stateStore.members() };
  const storage = afterRestore(stateStore.blobStorage);
  await foundNewCluster(
    store,
    { ...founding, storage, term: term + 1, action: 'restore' },
    ports.clock.nowMs(),
  );
  return { node, newClusterId };
}
