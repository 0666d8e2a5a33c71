/**
 * Repairs a damaged log while the rest of the cluster is available. The node continues with the intact part of its
 * log, and the leader replicates the missing entries. The node abstains from elections until it has those entries
 * again (`consensus/lost-log.ts`).
 */
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { peerIdFromPrivateKey } from '@libp2p/peer-id';
import { LogStoreError } from '../consensus/log-store.ts';
import { loadLost, saveLost } from '../consensus/lost-record.ts';
import { loadIdentity, saveIdentity } from '../membership/cluster-identity.ts';
import { loadKey } from '../mesh/key-file.ts';
import { openLevelLogStore } from '../store/level-log-store.ts';
import { type Salvage, salvageLog } from '../store/log-salvage.ts';
import { repairOnCopy } from './repair-on-copy.ts';

/** Suffix of the retained damaged log. The next repair overwrites the retained log. */
const BACKUP_SUFFIX = 'damage';

/**
 * Replaces the damaged log with its intact part. Returns null and changes nothing if no other node can lead, or if
 * this node's term and vote are unknown.
 * @param bootedAtMs the time at which this machine booted
 * @throws LogStoreError FULL, DISK
 */
export async function rebuild(
  dataDir: string,
  { bootedAtMs }: { readonly bootedAtMs: number },
): Promise<Salvage | null> {
  const log = join(dataDir, 'log');
  const self = peerIdFromPrivateKey(await loadKey(join(dataDir, 'peer-key'))).toString();
  const markedAtMs = await stat(`${log}.mark`).then(
    ({ mtimeMs }) => mtimeMs,
    () => 0,
  );
  return repairOnCopy(log, async (copy) => {
    const unchanged = { value: null, backupSuffix: null };
    const salvage = await salvageLog(copy).catch(unlessDamaged);
    if (salvage === null || salvage.promisedTerm === null) return unchanged;
    await using store = await openLevelLogStore({ directory: copy });
    const identity = await loadIdentity(store).catch(() => null);
    if (identity === null || identity.removed) return unchanged;
    // Take the voters from the Raft configuration. If no configuration survived the damage, treat all known peers as
    // voters.
    const known = salvage.voters.length > 0 ? salvage.voters : identity.peers.map(({ id }) => id);
    const voters = known.filter((id) => id !== self);
    if (voters.length === 0) return unchanged;
    // The mark file, next to the log, records the log's last index. That file is written immediately but synced later,
    // so the recorded index may be too low after a reboot.
    const isIndexKnown = salvage.hadIndex !== null && markedAtMs > bootedAtMs;
    const hadIndex = isIndexKnown ? salvage.hadIndex : Number.MAX_SAFE_INTEGER;
    const term = salvage.promisedTerm;
    // The node may still be missing entries from earlier damage.
    const before = await loadLost(store).catch(() => null);
    const index = Math.max(hadIndex, before?.term === term ? before.index : 0);
    await saveLost(store, { term, index, voters });
    // Clear `founder`, which marks the node that created the cluster. Otherwise that node would create the cluster
    // again if its log is now empty.
    await saveIdentity(store, { ...identity, founder: false });
    return { value: salvage, backupSuffix: BACKUP_SUFFIX };
  });
}

function unlessDamaged(error: unknown): null {
  if (error instanceof LogStoreError && error.code === 'DAMAGED') return null;
  throw error;
}
