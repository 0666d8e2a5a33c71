/** The requests and responses of the routes for scheduled backups. */
import Type, { type Static } from 'typebox';
import {
  type BackupPlan,
  DEFAULT_BACKUP_CRON,
  DEFAULT_KEEP_SECONDS,
  KeepSeconds,
  RepositoryAddress,
  RepositoryCredentials,
} from '../../../../protocols/schema/backup-plan.ts';
import { nullable, oneOf } from '../../../../protocols/schema/fields.ts';
import { Schedule } from '../../../../protocols/schema/schedule.ts';
import { TenantName } from '../../../../protocols/schema/tenant.ts';
import { VolumeName } from '../../../../protocols/schema/volume.ts';
import { formatIso } from '../../../base/lib/format.ts';
import type { BackupService } from '../../../master/backups/backup-service.ts';
import { documented } from './fields.ts';
import { VolumeAnswer } from './volumes.ts';

const time = (description: string) => Type.String({ format: 'date-time', description });
const { cron, timezone } = Schedule.properties;
const ADDRESS = 's3:https://s3.example.org/backups/fsched';
const AT = '2026-01-01T03:00:20.000Z';

export const PlanBody = documented('BackupSettings', {
  properties: {
    repository: RepositoryAddress,
    ...RepositoryCredentials.properties,
    cron: Type.Optional({
      ...cron,
      description: `When to back up. Default: unchanged, and at first \`${DEFAULT_BACKUP_CRON}\`.`,
    }),
    timezone: Type.Optional({
      ...timezone,
      description: 'The time zone of `cron`. Default: unchanged, and at first UTC.',
    }),
    keep_seconds: Type.Optional({
      ...KeepSeconds,
      description: 'How long a backup is kept. Default: unchanged, and at first 30 days.',
    }),
  },
  examples: [{ repository: '/mnt/backups/fsched', password: 'a long random password' }],
});

export const PlanPreview = documented('BackupSettingsPreview', {
  description: 'What other settings would cost.',
  properties: {
    deleted: Type.Array(time('When the backup was finished.'), {
      description: 'The backups that these settings would delete, and the present ones keep. Newest first.',
    }),
  },
  examples: [{ deleted: [AT] }],
});

export const PromotionAnswer = documented('Promotion', {
  description: 'The cluster is the real one.',
  properties: {
    backups_resumed: Type.Boolean({ description: 'Whether backups were paused. If so, one has begun.' }),
  },
  examples: [{ backups_resumed: true }],
});

export const PlanAnswer = documented('BackupPlan', {
  description: 'The settings and the state of scheduled backups, without credentials.',
  properties: {
    repository: RepositoryAddress,
    cron: nullable(cron),
    timezone,
    keep_seconds: KeepSeconds,
    state: oneOf(['off', 'paused', 'running', 'waiting'], {
      description: 'A restored or recovered cluster is paused until it is promoted.',
    }),
    next_at: nullable(time('When the next backup is due.')),
    complete_at: nullable(time('When the last backup began that had everything.')),
    problem: nullable(Type.String({ description: 'Why the last backup failed, or what it lacks.' })),
    warning: nullable(Type.String({ description: "The cluster's health warning. A volume has its own." })),
  },
  examples: [
    {
      repository: ADDRESS,
      cron: DEFAULT_BACKUP_CRON,
      timezone: 'UTC',
      keep_seconds: DEFAULT_KEEP_SECONDS,
      state: 'waiting',
      next_at: '2026-01-02T03:00:00.000Z',
      complete_at: '2026-01-01T03:00:00.000Z',
      problem: null,
      warning: null,
    },
  ],
});

export const presentPlan = (
  plan: BackupPlan,
  { state, problem, healthWarning }: Pick<BackupService, 'state' | 'problem' | 'healthWarning'>,
): Static<typeof PlanAnswer> => ({
  repository: plan.address,
  cron: plan.cron,
  timezone: plan.timezone,
  keep_seconds: plan.keepSeconds,
  state,
  next_at: plan.dueAtMs === null || state === 'paused' ? null : formatIso(plan.dueAtMs),
  complete_at: plan.complete && formatIso(plan.complete.startedAtMs),
  problem,
  warning: healthWarning,
});

export const BackupList = documented('BackupList', {
  description: 'The backups in the repository.',
  properties: {
    backups: Type.Array(
      Type.Object({
        finished_at: time('A restore with this time selects the backup.'),
        complete: nullable(
          Type.Boolean({ description: 'Whether it has everything. Null if 0.6.0 made it.' }),
        ),
        has_state: Type.Optional(
          Type.Boolean({ description: "Whether it has the cluster's complete state." }),
        ),
        volumes: Type.Array(
          Type.Object({
            name: VolumeName,
            tenant: TenantName,
            complete: Type.Optional(
              Type.Boolean({
                description:
                  "Whether it has all volumes of that volume's function, as of one moment. Absent if unknown.",
              }),
            ),
          }),
          { description: 'Its volumes that the caller may see.' },
        ),
      }),
      { description: 'Newest first.' },
    ),
  },
  examples: [
    { backups: [{ finished_at: AT, complete: true, volumes: [{ name: 'shop-data', tenant: 'default' }] }] },
  ],
});

export const RestoreBody = documented('VolumeRestore', {
  properties: {
    at: Type.Optional(time('Use the newest backup that was finished by then. Default: the newest.')),
    as: Type.Optional({
      ...VolumeName,
      description:
        "The only volume that gets files, which may be the same. Default: the volume and its function's others.",
    }),
    force: Type.Optional(Type.Boolean({ description: 'Replace all files of an existing volume.' })),
  },
  examples: [{ at: AT, as: 'shop-data-old' }],
});

export const RestoreAnswer = documented('RestoredVolume', {
  description: 'A volume, and the backup that its files are from.',
  properties: {
    ...VolumeAnswer.properties,
    backup_finished_at: time('When that backup was finished.'),
    restored_with: Type.Optional(
      Type.Array(VolumeName, { description: "The function's other volumes that were restored." }),
    ),
  },
  examples: (VolumeAnswer as { examples?: object[] }).examples?.map((each) => ({
    ...each,
    backup_finished_at: AT,
  })),
});
