/**
 * The route that shows where the cluster stores its files. The location is set with each node's `--blob-store` option.
 */
import Type, { type Static } from 'typebox';
import { addressOf, QUORUM, settingOf } from '../../../../protocols/schema/blob-storage.ts';
import { nullable, whole } from '../../../../protocols/schema/fields.ts';
import type { BlobStorageView } from '../../service/cluster-service.ts';
import { toJson } from '../json.ts';
import { documented, masterErrors, text } from '../schemas/fields.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';

const Migration = Type.Object({
  files: whole({ description: 'Referenced files. Zero until they have been listed.' }),
  bytes: whole(),
  copied_files: whole(),
  copied_bytes: whole(),
  lost_files: whole({ description: 'Referenced files that exist nowhere, and are left out.' }),
  problem: nullable(text('Why the migration is stalled. It keeps trying.')),
});

const BlobStoreStatus = documented('BlobStoreStatus', {
  description: 'Where the cluster stores its files.',
  properties: {
    store: text("Where new files go: `quorum` for the voters' disks, or the URL of a bucket."),
    folder: nullable(text("The URL of the folder with this cluster's objects.")),
    endpoint: nullable(text('The endpoint for nodes without a setting of their own.')),
    sources: Type.Array(text('An earlier location that files are being copied from.')),
    migration: nullable(Migration),
    obstacle: nullable(text('Why the cluster cannot move to the store that all voters are set to.')),
    retired: Type.Array(text('A folder that the cluster no longer uses.')),
    members: Type.Array(
      Type.Object({
        name: Type.String(),
        voter: Type.Boolean(),
        setting: nullable(text('Its `--blob-store`, as last reported.')),
      }),
    ),
  },
  examples: [
    {
      store: 's3://files/fsched',
      folder: 's3://files/fsched/5f0c2a7d9b3e41c8a6d1e0f4b7c39a52/',
      endpoint: null,
      sources: [],
      migration: null,
      obstacle: null,
      retired: [],
      members: [{ name: 'n1', voter: true, setting: 's3://files/fsched' }],
    },
  ],
});

function present({ storage, migration, obstacle, members }: BlobStorageView): Static<typeof BlobStoreStatus> {
  const { current, sources, retired } = storage;
  return {
    store: settingOf(current),
    folder: current === QUORUM ? null : addressOf(current),
    endpoint: current === QUORUM ? null : current.endpoint,
    sources: sources.map(addressOf),
    migration: toJson(migration),
    obstacle,
    retired: retired.map(addressOf),
    members: [...members],
  };
}

export function blobStoreRoutes(app: App, { cluster }: RouteContext): void {
  const route = routeGroup(app, 'cluster');

  route('GET', '/cluster/blob-store', {
    operationId: 'getBlobStore',
    summary: 'Show where files are stored, and the progress of a migration',
    config: { scope: 'operate' },
    response: { 200: BlobStoreStatus, ...masterErrors() },
    handler: async () => present(cluster.blobStorage()),
  });
}
