/** Where the cluster stores its blobs. */
import Type from 'typebox';
import { listOf, name, nullable, type Value, whole } from './fields.ts';

/** The setting for the embedded store: a quorum of the voters' disks. */
export const QUORUM = 'quorum';
/**
 * The master starts no further migration once `BlobStorage.sources` has this many entries. The schema allows more
 * entries, because a cluster recovery also adds one.
 */
export const MAX_SOURCES = 16;
const MAX_RETIRED = 16;

/** `s3://BUCKET` or `s3://BUCKET/PREFIX`, without a trailing slash. */
export const BucketUrl = Type.String({
  maxLength: 256,
  pattern: '^s3://[a-z0-9][a-z0-9._-]{1,61}[a-z0-9](?:/(?!\\.\\.?(?:/|$))[A-Za-z0-9._=-]+)*$',
});

export const BucketLocation = Type.Object({
  url: BucketUrl,
  /**
   * The S3 endpoint for nodes that have no setting of their own for this bucket URL. Null selects the AWS SDK's
   * default. The endpoint never contains credentials.
   */
  endpoint: nullable(Type.String({ maxLength: 1024, pattern: '^https?://[^@?#\\s]+$' })),
  region: nullable(name(64)),
  /**
   * A random folder name below the prefix. Only one cluster ever writes to the folder, and the name is never reused.
   */
  namespace: Type.String({ pattern: '^[0-9a-z]{1,64}$' }),
  /** Set if the folder `namespace` was chosen offline, and the master has yet to create the folder in the bucket. */
  isPlanned: Type.Optional(Type.Literal(true)),
});
export type BucketLocation = Value<typeof BucketLocation>;

const BlobLocation = Type.Union([Type.Literal(QUORUM), BucketLocation]);
export type BlobLocation = Value<typeof BlobLocation>;

export const BlobStorage = Type.Object({
  /** Grows by one with each change, so that a change based on an older state is refused. */
  revision: whole(),
  /** Where new blobs are stored. */
  current: BlobLocation,
  /**
   * Earlier locations that may still have the only copy of a blob. The list is empty unless a migration is under way.
   */
  sources: listOf(BlobLocation, 2 * MAX_SOURCES),
  /** Earlier buckets that the cluster no longer reads. The operator can delete them. */
  retired: listOf(BucketLocation, MAX_RETIRED),
});
export type BlobStorage = Value<typeof BlobStorage>;

export const DEFAULT_STORAGE: BlobStorage = { revision: 0, current: QUORUM, sources: [], retired: [] };

export const BLOB_STORAGE_COMMANDS = [
  Type.Object({ type: Type.Literal('blob-storage-set'), storage: BlobStorage }),
] as const;

/** The value of `--blob-store` that selects the location. */
export const settingOf = (location: BlobLocation): string => (location === QUORUM ? QUORUM : location.url);

/** Identifies a location. For a bucket, it is the URL of the folder that holds the objects. */
export const addressOf = (location: BlobLocation): string =>
  location === QUORUM ? QUORUM : `${location.url}/${location.namespace}/`;

/** The buckets that may hold referenced blobs, the current one first. */
export const bucketsOf = ({ current, sources }: BlobStorage): readonly BucketLocation[] =>
  [current, ...sources].filter((location) => location !== QUORUM);

/** Whether a node's disk may hold the only copies of committed blobs. If not, the disk is only a cache. */
export const usesVoters = ({ current, sources }: BlobStorage): boolean =>
  current === QUORUM || sources.includes(QUORUM);

export function beginMigration(storage: BlobStorage, target: BlobLocation): BlobStorage {
  // Drop bucket folders that were only planned. They were never created, so they have no objects and would never pass
  // a check.
  const sources = [storage.current, ...storage.sources].filter(
    (source) => source !== target && (source === QUORUM || !source.isPlanned),
  );
  return { ...storage, revision: storage.revision + 1, current: target, sources };
}

export function finishMigration(storage: BlobStorage): BlobStorage {
  const drained = storage.sources.filter((source) => source !== QUORUM);
  const retired = [...storage.retired, ...drained].slice(-MAX_RETIRED);
  return { ...storage, revision: storage.revision + 1, sources: [], retired };
}

/**
 * Returns the storage settings for a cluster that is recovered from another cluster's log, or null if they need no
 * change. The original cluster may come back, so the recovered cluster only reads the old namespace, and copies the
 * blobs to a new namespace.
 */
export function afterRecovery(storage: BlobStorage, namespace: string): BlobStorage | null {
  const { current } = storage;
  return current === QUORUM ? null : beginMigration(storage, { ...current, namespace, isPlanned: true });
}

/**
 * Returns the storage settings for a cluster that is restored from a backup, or null if they need no change. The
 * backup contains the blobs, so the restored cluster does not use the original cluster's buckets.
 */
export const afterRestore = ({ revision }: BlobStorage): BlobStorage | null =>
  revision === 0 ? null : { ...DEFAULT_STORAGE, revision: revision + 1 };
