/** The command that changes where blobs are stored. */
import { STALE } from '../results.ts';
import { changed, type Handlers } from './handler.ts';

export const BLOB_STORAGE_HANDLERS = {
  'blob-storage-set': (state, { storage }) => {
    const isNext = storage.revision === state.blobStorage.value.revision + 1;
    if (!state.versions.supports('blobStores') || !isNext) return STALE;
    state.blobStorage.value = storage;
    return changed(state, 'members');
  },
} satisfies Partial<Handlers>;
