/** Builds the services that keep this node's blobs, model and keys in step with the replicated state. */

import { MAX_WEIGHTS_BYTES } from '../../predictor/model/weights-file.ts';
import { MAX_OUTPUT_BYTES } from '../../protocols/schema/fields.ts';
import { KeySync } from '../api/service/sync/key-sync.ts';
import { ModelSync } from '../api/service/sync/model-sync.ts';
import { RunHistory } from '../cluster/store/history/run-history.ts';
import { openBlobs } from './blobs.ts';
import type { ClusterParts } from './cluster.ts';
import type { Context } from './context.ts';
import type { StorageParts } from './storage.ts';

export type SyncParts = Awaited<ReturnType<typeof openSync>>;

export async function openSync(context: Context, parts: StorageParts & ClusterParts) {
  const { config, stack, clock, log, health, onChange } = context;
  const { blobStore, keys } = parts;
  const { common, stateStore } = parts;

  const maxBytes = Math.max(config.maxUploadBytes, config.maxFileBytes, MAX_OUTPUT_BYTES, MAX_WEIGHTS_BYTES);
  const { blobSync, ...blobs } = openBlobs(context, parts, maxBytes);
  const history = new RunHistory({
    stateStore,
    blobStore,
    ensureBlob: (sha256) => blobSync.ensure(sha256),
  });
  const host = stack.adopt(await context.system.openModel(), (model) => model.stop());
  const modelSync = new ModelSync({
    stateStore,
    blobSync,
    blobStore,
    host,
    onChange,
    clock,
    logger: log('model'),
  });

  const keySync = new KeySync({ ...common, keys, logger: log('master') });

  health.add('key-missing', () => keySync.healthWarning);
  return { ...blobs, host, history, blobSync, modelSync, keySync, maxBytes };
}
