/** A `BlobSync` that uses only the embedded blob store, without an S3 bucket. */
import { BlobSync, type BlobSyncDependencies } from '../../node/cluster/store/blobs/blob-sync.ts';
import {
  QuorumBackend,
  type QuorumBackendDependencies,
  type QuorumBackendOptions,
} from '../../node/cluster/store/blobs/quorum-backend.ts';

type Dependencies = Omit<BlobSyncDependencies, 'blobStore' | 'quorum' | 'buckets' | 'held'> & {
  readonly blobStore: BlobSyncDependencies['blobStore'] & QuorumBackendDependencies['blobStore'];
  readonly mesh: Omit<QuorumBackendDependencies['mesh'], 'pushBlob'>;
};

export function quorumSync(
  options: QuorumBackendOptions,
  { blobStore, mesh, ...rest }: Dependencies,
): BlobSync {
  const dependencies = { ...rest, blobStore };
  const quorum = new QuorumBackend(options, {
    ...dependencies,
    mesh: {
      peers: () => mesh.peers(),
      fetchBlob: (...request) => mesh.fetchBlob(...request),
      pushBlob: () => Promise.reject(new Error('only a master pushes')),
    },
  });
  const buckets = { all: () => [], current: () => null, isDown: false };
  return new BlobSync({ ...dependencies, quorum, buckets, held: () => [] });
}
