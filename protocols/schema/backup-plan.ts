/** Where and when the master backs up the cluster and its volumes. */
import Type from 'typebox';
import { ClusterId, listOf, moment, NodeId, name, nullable, type Value, whole } from './fields.ts';
import { Schedule } from './schedule.ts';
import { SealedSecrets } from './secret.ts';
import { VolumeId } from './volume.ts';

const MAX_UNSAVED = 1000;
export const MAX_PROBLEM_LENGTH = 2000;
export const DEFAULT_BACKUP_CRON = '0 3 * * *';
export const DEFAULT_KEEP_SECONDS = 30 * 86_400;

/** restic has more kinds of address, but some of them run a program, and it takes `s3://bucket` for a host. */
export const RepositoryAddress = Type.String({
  maxLength: 512,
  pattern: '^(/[^\\x00-\\x1f]*|s3:https?://[^/@\\s]+/[^/\\s]\\S*)$',
  description: 'A restic repository: an absolute path on the voters, or `s3:https://HOST/BUCKET/PREFIX`.',
  'x-expected':
    'an absolute path, or s3:https://HOST/BUCKET/PREFIX, such as s3:https://s3.amazonaws.com/backups/fsched',
});

export const isInBucket = (address: string): boolean => address.startsWith('s3:');

const credential = (description: string) =>
  Type.String({ minLength: 1, maxLength: 1024, pattern: '^[^\\x00]*$', description });

/** Decrypted credentials, which are never written to the log or to disk. */
export const RepositoryCredentials = Type.Object({
  password: credential(
    'The password that encrypts the repository. It is stored encrypted and never returned.',
  ),
  access_key_id: Type.Optional(credential('Required for S3.')),
  secret_access_key: Type.Optional(credential('Required for S3.')),
  region: Type.Optional(credential('The region of the bucket, if the server cannot be asked for it.')),
});
export type RepositoryCredentials = Value<typeof RepositoryCredentials>;

export const KeepSeconds = whole({
  minimum: 3600,
  maximum: 100 * 366 * 86_400,
  description: 'How long a backup is kept.',
});

export const BackupPlan = Type.Object({
  address: RepositoryAddress,
  /** restic's id. It shows if a new master finds another repository under the same path. */
  repositoryId: name(64),
  /** The `RepositoryCredentials`. */
  secrets: SealedSecrets,
  /** Null while backups are turned off. */
  cron: nullable(Schedule.properties.cron),
  /** The schedule from before backups were turned off. */
  lastCron: Type.Optional(Schedule.properties.cron),
  timezone: Schedule.properties.timezone,
  keepSeconds: KeepSeconds,
  /** A restored or recovered cluster has another id, and makes no backups, because the original may still run. */
  clusterId: ClusterId,
  /** When a restored or recovered cluster first ran. A later backup shows that the original outlived that. */
  pausedAtMs: Type.Optional(moment()),
  /** The cluster that began these backups. A restored cluster inherits it. */
  series: ClusterId,
  /** The number of the repository's newest backup when this plan was set up. */
  inherited: whole(),
  /** Null if no backup is scheduled or requested. It changes only after a backup, so the next master repeats one. */
  dueAtMs: nullable(moment()),
  /** The last backup that had everything. */
  complete: nullable(Type.Object({ startedAtMs: moment(), endedAtMs: moment() })),
  /** The backups in a row that have failed, for the cluster or for a function. */
  failures: whole(),
  /** Why the last backup failed for the cluster. */
  problem: nullable(Type.String({ maxLength: MAX_PROBLEM_LENGTH })),
  /** Only logs before the feature `partialBackups` have entries. See `Volume.unsaved`. */
  unsaved: listOf(VolumeId, MAX_UNSAVED),
  /** Set after a check or a restore could not read the repository, until a check has read all of its data. */
  isSuspect: Type.Optional(Type.Boolean()),
  /** Set by `fsched restore`, until the volumes that were on these nodes are back. */
  restoring: nullable(Type.Object({ backup: name(64), nodes: listOf(NodeId, 4096) })),
  /** Each change adds one. */
  revision: whole({ minimum: 1 }),
});
export type BackupPlan = Value<typeof BackupPlan>;
