/** Builds this node's blob storage: the backends, blob fetching and the size limit of the blob cache. */

import { QUORUM, settingOf } from '../../protocols/schema/blob-storage.ts';
import { BlobCache } from '../cluster/store/blobs/blob-cache.ts';
import { BlobSync } from '../cluster/store/blobs/blob-sync.ts';
import { Buckets } from '../cluster/store/blobs/buckets.ts';
import { connectS3 } from '../cluster/store/blobs/connect-s3.ts';
import { PendingOutputs } from '../cluster/store/blobs/pending-outputs.ts';
import { QuorumBackend } from '../cluster/store/blobs/quorum-backend.ts';
import type { BlobStatistics } from '../cluster/store/blobs/statistics.ts';
import { BlobService, type BlobServiceDependencies } from '../master/files/blob-service.ts';
import type { ClusterParts } from './cluster.ts';
import type { Context } from './context.ts';
import type { StorageParts } from './storage.ts';

/** Builds blob storage. `maxBytes` is the size of the largest blob that this node accepts. */
export function openBlobs(context: Context, parts: StorageParts & ClusterParts, maxBytes: number) {
  const { config, ports, log, health, startServices } = context;
  const { common, stateStore, mesh, consensus, caughtUp, reserve } = parts;

  const base = {
    ...common,
    ...ports,
    self: mesh.id,
    blobStore: parts.blobStore,
    configuration: () => consensus.status().configuration,
    caughtUp,
    logger: log('blobs'),
  };
  const pendingOutputs = new PendingOutputs(base);
  const quorum = new QuorumBackend({ maxBytes }, base);
  const buckets = new Buckets(config, { ...base, connect: connectS3 });
  const backends = { ...base, quorum, buckets, held: () => pendingOutputs.held() };
  const blobSync = new BlobSync(backends);
  const cache = new BlobCache(config, { ...backends, isDiskShort: () => reserve.shortage !== null });
  startServices(buckets, cache);

  health.add('bucket-failing', () => buckets.healthWarning);
  health.add('blob-setting', () => {
    const used = settingOf(stateStore.blobStorage.current);
    if (config.blobStore === null || config.blobStore === used || !caughtUp()) return null;
    const place = used === QUORUM ? "on the voters' disks" : `in ${used}`;
    return `--blob-store is ${config.blobStore}, but this node follows the cluster, which stores its files ${place}: give all voters the same setting, and see "fsched blob-store"`;
  });

  return {
    blobSync,
    pendingOutputs,
    createBlobService: (master: Pick<BlobServiceDependencies, 'term' | 'propose'>) =>
      new BlobService(config, { ...backends, ...master, blobSync }),
    blobStatistics: (): BlobStatistics => ({
      localBytes: base.blobStore.bytes,
      evictions: cache.evictions,
      isStoreUp: buckets.all().length === 0 ? null : !buckets.isDown,
      counters: buckets.counters,
    }),
  };
}
