/** Describes where the cluster stores its blobs, and each member's blob storage setting. */
import type { BlobStorageView } from '../rest/backend.ts';
import type { BackendDependencies } from './backend/dependencies.ts';

export function viewBlobStorage({
  stateStore,
  statusCache,
  consensus,
  master,
}: BackendDependencies): BlobStorageView {
  const { voters } = consensus.status().configuration;
  const blobs = master()?.blobs;
  return {
    storage: stateStore.blobStorage,
    migration: blobs?.progress ?? null,
    obstacle: blobs?.obstacle ?? null,
    members: stateStore.members().map(({ id, name }) => ({
      name,
      voter: voters.includes(id),
      setting: statusCache.get(id)?.notice.blobStore ?? null,
    })),
  };
}
