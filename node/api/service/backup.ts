/** Streams a backup of this node's current view of the cluster, without pausing the cluster. */

import { Readable } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { BlobTransferStore } from '../../../protocols/blob/index.ts';
import type { Segment } from '../../../protocols/schema/archive.ts';
import { QUORUM } from '../../../protocols/schema/blob-storage.ts';
import { type Answer, fail, succeed } from '../../../protocols/schema/outcome.ts';
import type { NodeOptions } from '../../../protocols/schema/restoration.ts';
import type { Clock, Logger } from '../../base/lib/ports.ts';
import { VERSION } from '../../base/lib/version.ts';
import type { Consensus } from '../../cluster/consensus/types.ts';
import type { NodeStatusCache } from '../../cluster/membership/node-status-cache.ts';
import { type BackupFile, writeBackup } from '../../cluster/recovery/backup-file.ts';
import { missingImages } from '../../cluster/recovery/missing-images.ts';
import { inferOptions, mergeOptions } from '../../cluster/recovery/node-options.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { BlobSync } from '../../cluster/store/blobs/blob-sync.ts';

export interface BackupDependencies {
  readonly consensus: Pick<Consensus<unknown>, 'status'>;
  readonly stateStore: StateStore;
  readonly statusCache: Pick<NodeStatusCache, 'get'>;
  readonly blobSync: Pick<BlobSync, 'named' | 'fetch' | 'blobsIn' | 'whyUnavailable' | 'outage'>;
  readonly blobStore: Pick<BlobTransferStore, 'open'>;
  readonly clusterId: () => string | null;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface BackupOptions {
  /** Called for each file that no member has. */
  readonly onMissing?: (sha256: string) => void;
}

export async function openBackup(
  { onMissing }: BackupOptions,
  dependencies: BackupDependencies,
): Promise<Answer<Readable>> {
  const { consensus, stateStore, blobSync, clusterId, clock, logger } = dependencies;
  const outage = await blobSync.outage();
  if (outage !== null)
    return fail({
      code: 'UNAVAILABLE',
      message: `the backup would be incomplete: ${outage}`,
      retryAfterSeconds: 30,
    });
  const { appliedIndex: index, term } = consensus.status();
  const { featureLevel } = stateStore;
  const { current } = stateStore.blobStorage;
  const head = {
    clusterId: clusterId(),
    version: VERSION,
    featureLevel,
    index,
    term,
    takenAtMs: clock.nowMs(),
    nodeOptions: nodeOptionsOf(dependencies),
    ...(current !== QUORUM && { blobStore: current.url }),
  };
  // Capture the blob names and the snapshot together, so that they match even though they are read later.
  const names = withArchived(blobSync.named(), stateStore.archive.segments, blobSync);
  const { withoutImage } = missingImages(stateStore.tasks(), blobSync.named());
  if (withoutImage.length > 0)
    logger.warn({ versions: withoutImage }, 'backup lacks images that are not stored');
  const content = writeBackup(
    head,
    yieldBetween(stateStore.snapshot()),
    filesOf(names, onMissing, dependencies),
  );
  const backup = Readable.from(content);
  // Log the cause, because the client sees only a truncated stream.
  backup.on('error', (err) => logger.error({ err }, 'backup failed'));
  return succeed(backup);
}

/** If a member has not reported its options, because it is down, the state stands in for it. */
function nodeOptionsOf({ consensus, stateStore, statusCache }: BackupDependencies): NodeOptions {
  const ids = new Set([consensus.status().id, ...stateStore.members().map(({ id }) => id)]);
  const reported = [...ids].flatMap((id) => statusCache.get(id)?.notice.nodeOptions ?? []);
  return mergeOptions(reported.length < ids.size ? [...reported, inferOptions(stateStore)] : reported);
}

/** Yields to the event loop between chunks, because each takes several milliseconds to produce. */
async function* yieldBetween(chunks: Iterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  for (const chunk of chunks) {
    yield chunk;
    await nextTurn();
  }
}

/**
 * Yields `names`, then the blobs of archived runs, without duplicates. The backup's summary reports a missing segment.
 */
async function* withArchived(
  names: Set<string>,
  segments: readonly Segment[],
  blobSync: BackupDependencies['blobSync'],
): AsyncGenerator<string> {
  yield* names;
  for (const segment of segments) {
    const blobs = await blobSync.blobsIn(segment);
    // If the segment is unreadable because of a storage outage, fail the backup. The segment itself may already be in
    // the backup, in which case the summary would not report that its runs' blobs are missing.
    const outage = blobs === null ? await blobSync.outage() : null;
    if (outage !== null) throw new Error(outage);
    for (const { sha256 } of blobs ?? []) {
      if (!names.has(sha256)) yield sha256;
      names.add(sha256);
    }
  }
}

/**
 * Opens each blob, fetching it if necessary. A blob that no member has is skipped, but this throws if a bucket may
 * have the blob.
 */
async function* filesOf(
  names: AsyncIterable<string>,
  onMissing: BackupOptions['onMissing'],
  { stateStore, blobSync, blobStore, logger }: BackupDependencies,
): AsyncGenerator<BackupFile> {
  for await (const sha256 of names) {
    const fetched = await blobSync.fetch(sha256);
    const file = fetched === 'fetched' ? await blobStore.open(sha256) : null;
    if (file === null && fetched !== 'missing' && stateStore.blobStorage.current !== QUORUM)
      throw new Error(blobSync.whyUnavailable(sha256));
    if (file === null) {
      logger.warn({ sha256 }, 'backup lacks a file that no member has');
      onMissing?.(sha256);
      continue;
    }
    try {
      yield { sha256, ...file };
    } finally {
      file.content.destroy();
    }
  }
}
