/**
 * Disaster recovery for a cluster that has permanently lost its quorum. Turns a surviving member into a new cluster
 * with all of that member's state. Operates on the data directory of a stopped node.
 */

import { access } from 'node:fs/promises';
import { join } from 'node:path';
import { peerIdFromPrivateKey } from '@libp2p/peer-id';
import { afterRecovery, bucketsOf } from '../../../protocols/schema/blob-storage.ts';
import type { Volume } from '../../../protocols/schema/volume.ts';
import { MOVE_AWAY } from '../../../protocols/schema/volume-advice.ts';
import type { Clock, Random } from '../../base/lib/ports.ts';
import type { LogStore } from '../consensus/log-store.ts';
import { saveLost } from '../consensus/lost-record.ts';
import type { Entry, NodeId, Snapshot } from '../consensus/types.ts';
import { loadIdentity } from '../membership/cluster-identity.ts';
import { loadKey } from '../mesh/key-file.ts';
import { dependencyBlobs } from '../state/blobs.ts';
import { StateStore } from '../state/state-store.ts';
import { openLevelLogStore } from '../store/level-log-store.ts';
import { assertUnused, type Salvage, salvageLog } from '../store/log-salvage.ts';
import { foundNewCluster } from './new-cluster.ts';
import { repairOnCopy } from './repair-on-copy.ts';

export class RecoveryError extends Error {
  override readonly name = 'RecoveryError';
}

export interface RecoveryPorts {
  readonly clock: Clock;
  readonly random: Random;
}

export interface Recovery {
  readonly node: NodeId;
  /** The id of the previous cluster, or null if unknown. */
  readonly clusterId: string | null;
  readonly newClusterId: string;
  /** All entries up to this index are treated as committed, even those that may not have been. */
  readonly lastIndex: number;
  readonly uncommitted: number;
  readonly tasks: number;
  readonly runs: number;
  /** The members that are left out of the new cluster. */
  readonly removed: readonly { readonly id: NodeId; readonly name: string }[];
  /** Names of tasks whose file isn't on this node. */
  readonly withoutFile: readonly string[];
  /** The volumes whose files are on other nodes. */
  readonly strandedVolumes: readonly Pick<Volume, 'id' | 'tenant' | 'name' | 'nodeName'>[];
  /** What the log lost to damage, or null if it is intact. */
  readonly salvage: Salvage | null;
}

/**
 * Turns this member into a new single-node cluster. Works on a copy of the log, which replaces the original at the
 * end. The original is retained as `log.before-` plus the new cluster's id.
 * @param isDone false for a dry run
 * @throws RecoveryError, LogStoreError
 */
export async function recover(
  { dataDir, isDone }: { readonly dataDir: string; readonly isDone: boolean },
  ports: RecoveryPorts,
): Promise<Recovery> {
  const log = join(dataDir, 'log');
  for (const path of [log, join(dataDir, 'peer-key')]) {
    await access(path).catch(() => {
      throw new RecoveryError(`${dataDir} is not a node's data directory: there is no ${path}`);
    });
  }
  await assertUnused(log);
  return repairOnCopy(log, async (copy) => {
    const recovery = await recoverLog(dataDir, copy, ports);
    return { value: recovery, backupSuffix: isDone ? recovery.newClusterId : null };
  });
}

async function recoverLog(dataDir: string, directory: string, ports: RecoveryPorts): Promise<Recovery> {
  const node = peerIdFromPrivateKey(await loadKey(join(dataDir, 'peer-key'))).toString();
  const salvage = await salvageLog(directory);
  if (salvage?.lastIndex === 0) throw new RecoveryError(`nothing is left of the log: ${salvage.why}`);
  await using store = await openLevelLogStore({ directory });
  const { hardState, base, entries, image: snapshot } = await store.load();
  const stateStore = await replayLog(store, snapshot, entries);
  const lastIndex = entries.at(-1)?.index ?? base.index;
  if (stateStore.member(node) === undefined) {
    const advice = `recover another one that was a member, or ${MOVE_AWAY} and start a new cluster`;
    throw new RecoveryError(`this node is not a member of the cluster in its log; ${advice}`);
  }
  const withoutFile: string[] = [];
  // If the cluster stores blobs in a bucket, a task file that this node lacks is not lost.
  for (const task of bucketsOf(stateStore.blobStorage).length > 0 ? [] : stateStore.tasks()) {
    const paths = [task, ...dependencyBlobs(task)].map(({ sha256 }) => join(dataDir, 'blobs', sha256));
    await Promise.all(paths.map((path) => access(path))).catch(() => void withoutFile.push(task.name));
  }
  const others = stateStore.members().filter(({ id }) => id !== node);
  const recovery: Recovery = {
    node,
    clusterId: (await loadIdentity(store).catch(() => null))?.clusterId ?? null,
    newClusterId: ports.random.id(),
    lastIndex,
    uncommitted: Math.max(0, lastIndex - Math.max(hardState.commitIndex, snapshot?.at.index ?? 0)),
    tasks: stateStore.tasks().length,
    runs: [...stateStore.runs()].length + stateStore.archive.runCount,
    removed: others.map(({ id, name }) => ({ id, name })),
    withoutFile,
    strandedVolumes: stateStore.volumes
      .ready()
      .filter((volume) => volume.node !== node)
      .map(({ id, tenant, name, nodeName }) => ({ id, tenant, name, nodeName })),
    salvage,
  };
  await saveLost(store, null);
  const storage = afterRecovery(stateStore.blobStorage, ports.random.id());
  const founding = { ...recovery, storage, action: 'recover', term: hardState.term + 1 } as const;
  await foundNewCluster(store, founding, ports.clock.nowMs());
  return recovery;
}

/** Applies every entry, committed or not, because it is no longer known which entries were acknowledged to clients. */
export async function replayLog(
  store: Pick<LogStore, 'readChunk'>,
  snapshot: Snapshot | null,
  entries: readonly Entry[],
): Promise<StateStore> {
  const stateStore = new StateStore();
  const restoration = stateStore.restore();
  for (let number = 0; snapshot !== null && number < snapshot.chunks; number += 1) {
    const chunk = await store.readChunk(snapshot.at.index, number);
    if (chunk === null) throw new RecoveryError("the log's snapshot is incomplete");
    restoration.take(chunk);
  }
  restoration.finish();
  for (const entry of entries) {
    const isAfterSnapshot = entry.index > (snapshot?.at.index ?? 0);
    if (entry.kind === 'command' && isAfterSnapshot) stateStore.apply(entry.data, entry.index);
  }
  return stateStore;
}
