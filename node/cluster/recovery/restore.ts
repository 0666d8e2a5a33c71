/** Restores a backup into an empty data directory, as the only node of a new cluster. */

import { createReadStream } from 'node:fs';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { peerIdFromPrivateKey } from '@libp2p/peer-id';
import type { BackupPlan } from '../../../protocols/schema/backup-plan.ts';
import { afterRestore } from '../../../protocols/schema/blob-storage.ts';
import type { Command } from '../../../protocols/schema/command.ts';
import type { NodeOptions } from '../../../protocols/schema/restoration.ts';
import { DEFAULT_TENANT, lineageOf, NO_LIMITS } from '../../../protocols/schema/tenant.ts';
import type { Volume } from '../../../protocols/schema/volume.ts';
import { renameDurably, syncDirectory } from '../../base/os/durable-file.ts';
import { makeDirectory } from '../../base/os/make-directory.ts';
import type { Checkpoint, NodeId } from '../consensus/types.ts';
import { loadKey } from '../mesh/key-file.ts';
import type { StateStore } from '../state/state-store.ts';
import { openLevelLogStore } from '../store/level-log-store.ts';
import { type Backup, type BackupSummary, readBackup, summaryOf } from './backup-file.ts';
import { foundNewCluster } from './new-cluster.ts';
import { inferOptions } from './node-options.ts';
import type { RecoveryPorts } from './recover.ts';
import { assertRestorable, STAGING_DIRECTORY, setAside } from './restore-target.ts';

/** What a repository says about the backup that was chosen. */
export interface Choice {
  /** False if its state failed when it was made. Volumes are judged on their own. */
  readonly isComplete: boolean;
  /** When each later backup was finished that was not chosen because it had failed. Newest first. */
  readonly passedOverAtMs: readonly number[];
  /** When the backup with the complete state before it was finished, if there is one. */
  readonly earlierAtMs: number | null;
  /** Whether a later backup may have been complete, but cannot be read. */
  readonly hidesLater: boolean;
}

export interface Restored extends BackupSummary, Partial<Choice> {
  readonly nodeOptions: NodeOptions;
  /** The directory with the files of the unused node that was replaced. */
  readonly setAside?: string;
  readonly node: NodeId;
  readonly newClusterId: string;
  readonly volumes: readonly PlannedVolume[];
}

export interface PlannedVolume extends Pick<Volume, 'tenant' | 'name' | 'sizeBytes'> {
  /** The function that mounts it. */
  readonly functionName?: string;
  /** When the backup with its files was finished. Null if no backup has them. */
  readonly savedAtMs: number | null;
  /** Whether the restored backup itself has no complete copy of it. Its function then waits for `volume accept`. */
  readonly isOlder: boolean;
  /** Why those files cannot be read, if they cannot. */
  readonly problem?: string;
}

export interface RestoreSource {
  readonly choice?: Choice;
  /** Reads the backup from its start. */
  open(): AsyncIterable<Uint8Array>;
  /** Writes the keys of the secrets, and returns the plan by which the new master restores the volumes. */
  complete?(
    backup: Backup,
    keyFile: string,
  ): Promise<{ readonly plan: BackupPlan; readonly volumes: readonly PlannedVolume[] }>;
}

export interface RestoreOptions {
  readonly file: string | RestoreSource;
  readonly dataDir: string;
  readonly isRehearsal?: boolean;
}

interface RestorePorts extends RecoveryPorts {
  readonly openLogStore?: typeof openLevelLogStore;
}

/**
 * The restored files, in the order in which they are moved into place. A node refuses to start while `log.mark` exists
 * without `log`, so the node cannot start from a partial restore.
 */
const PARTS = ['log.mark', 'blobs', 'peer-key', 'cluster-key', 'log'] as const;

/** @throws BackupError, RecoveryError, LogStoreError, or the system's error */
export async function restore(
  { file, dataDir, isRehearsal = false }: RestoreOptions,
  ports: RestorePorts,
): Promise<Restored> {
  await assertRestorable(dataDir);
  const source: RestoreSource = typeof file === 'string' ? { open: () => createReadStream(file) } : file;
  // Verify the whole file before writing anything. A repository is not downloaded twice.
  if (typeof file === 'string') await readBackup(source.open());
  const staging = join(dataDir, STAGING_DIRECTORY);
  const blobs = join(staging, 'blobs');
  await rm(staging, { recursive: true, force: true });
  await makeDirectory(blobs);
  try {
    const backup = await readBackup(source.open(), (sha256, content) =>
      writeFile(join(blobs, sha256), content, { mode: 0o400, flush: true }),
    );
    await syncDirectory(blobs);
    const completed = await source.complete?.(backup, join(staging, 'cluster-key'));
    const { takenAtMs, nodeOptions = inferOptions(backup.stateStore) } = backup.head;
    const newClusterId = ports.random.id();
    const role = isRehearsal ? 'rehearsal' : 'copy';
    const commands: Command[] = [
      {
        type: 'restoration-put',
        restoration: { role, clusterId: newClusterId, takenAtMs, nodeOptions, holdsTriggers: true },
      },
      ...(completed ? [{ type: 'backup-plan-put', plan: completed.plan } as const] : []),
      ...(isRehearsal ? closingNetworks(backup.stateStore, ports.clock.nowMs()) : []),
    ];
    const node = await writeLog(backup, { newClusterId, commands }, staging, ports);
    const aside = await setAside(dataDir);
    for (const part of PARTS.filter((each) => each !== 'cluster-key' || completed))
      await renameDurably(join(staging, part), join(dataDir, part));
    const unsaved = ({ tenant, name, sizeBytes }: Volume): PlannedVolume => ({
      tenant,
      name,
      sizeBytes,
      savedAtMs: null,
      isOlder: true,
    });
    const volumes = completed?.volumes ?? backup.stateStore.volumes.ready().map(unsaved);
    return {
      ...summaryOf(backup),
      ...(completed && { withSecrets: [] }),
      ...source.choice,
      ...(aside !== null && { setAside: aside }),
      node,
      newClusterId,
      nodeOptions,
      volumes,
    };
  } finally {
    await rm(staging, { recursive: true, force: true });
  }
}

/**
 * The workers and queued runs of a rehearsal would otherwise use the original's databases and queues. The rules of a
 * top-level tenant also bind its sub-tenants.
 */
function closingNetworks({ tenants }: StateStore, createdAtMs: number): Command[] {
  const tops = tenants.all().filter(({ name }) => lineageOf(name).length === 1);
  const unrecorded = tenants.get(DEFAULT_TENANT)
    ? []
    : [{ name: DEFAULT_TENANT, weight: 1, limits: NO_LIMITS, createdAtMs }];
  return [...tops, ...unrecorded].map((tenant) => ({
    type: 'tenant-put',
    tenant: { ...tenant, network: [] },
  }));
}

/** Writes a log that begins with the backup's snapshot and continues as that of a single node, whose id it returns. */
async function writeLog(
  { head, chunks, stateStore }: Backup,
  { newClusterId, commands }: { readonly newClusterId: string; readonly commands: readonly Command[] },
  directory: string,
  { clock, openLogStore = openLevelLogStore }: RestorePorts,
): Promise<NodeId> {
  const { clusterId, index, term } = head;
  const node = peerIdFromPrivateKey(await loadKey(join(directory, 'peer-key'))).toString();
  const at: Checkpoint = {
    index,
    term,
    configuration: { kind: 'configuration', index, term, configuration: { voters: [node], learners: [] } },
  };
  await using store = await openLogStore({ directory: join(directory, 'log') });
  for (const [number, chunk] of chunks.entries()) await store.writeChunk(index, number, chunk);
  const bytes = chunks.reduce((sum, chunk) => sum + chunk.length, 0);
  const hardState = { term, votedFor: node, commitIndex: index };
  await store.begin({ image: { at, chunks: chunks.length, bytes }, base: at, hardState });
  const founding = { node, clusterId, newClusterId, lastIndex: index, removed: stateStore.members() };
  const storage = afterRestore(stateStore.blobStorage);
  await foundNewCluster(
    store,
    { ...founding, storage, commands, term: term + 1, action: 'restore' },
    clock.nowMs(),
  );
  return node;
}
