/** A backup in a repository, as the source of `restore`. The new master imports its volumes. */

import { writeFile } from 'node:fs/promises';
import { buffer } from 'node:stream/consumers';
import type { BackupPlan, RepositoryCredentials } from '../../../../protocols/schema/backup-plan.ts';
import { messageOf } from '../../../../protocols/schema/outcome.ts';
import type { Volume } from '../../../../protocols/schema/volume.ts';
import { formatIso } from '../../../base/lib/format.ts';
import { KeyRing } from '../../../base/secrets/key-ring.ts';
import { BACKUP_OWNER, seal } from '../../../base/secrets/sealing.ts';
import { mountedWith, userOf } from '../../state/volumes.ts';
import { readBackup } from '../backup-file.ts';
import { RecoveryError } from '../recover.ts';
import type { PlannedVolume, RestoreSource } from '../restore.ts';
import {
  archiveOf,
  chooseBackup,
  finishedBy,
  fittingCopies,
  isCurrent,
  KEY_FILE,
  type RestorableBackup,
  type SavedBackup,
  type SavedVolume,
  STATE_FILE,
  volumeKeyOf,
} from './catalog.ts';
import { type BackupRepository, secretsOf } from './repository.ts';

/** Passing over failed backups for longer than this is the operator's decision. */
export const MAX_PASSED_OVER_MS = 2 * 86_400_000;

export interface RepositoryChoice {
  readonly address: string;
  readonly credentials: RepositoryCredentials;
  readonly atMs: number | undefined;
}

const problemOf = (repository: BackupRepository, copy: SavedVolume): Promise<string | undefined> =>
  repository.verify({ snapshot: copy.snapshot, file: archiveOf(copy) }).then(() => undefined, messageOf);

/**
 * A backup of 0.6.0 has no verdict. It has failed if it lacks a volume of its own state, and so have those before it,
 * back to the one that this state calls complete.
 */
async function withVerdicts(
  backups: readonly SavedBackup[],
  chosen: RestorableBackup | undefined,
  repository: BackupRepository,
): Promise<readonly SavedBackup[]> {
  if (chosen === undefined || chosen.isComplete !== undefined) return backups;
  const { stateStore } = await readBackup(repository.read(chosen.state, STATE_FILE));
  const keys = stateStore.volumes.ready().map((each) => volumeKeyOf(each, stateStore.tenants));
  if (fittingCopies([chosen], keys).length === keys.length) return backups;
  const completeMs = stateStore.backupPlan?.complete?.endedAtMs ?? 0;
  const hasFailed = (each: SavedBackup): boolean =>
    each === chosen ||
    (each.isComplete === undefined && each.number < chosen.number && each.atMs > completeMs);
  return backups.map((each) =>
    hasFailed(each) ? { ...each, isComplete: false, isStateComplete: false } : each,
  );
}

export async function sourceIn(
  repository: BackupRepository,
  { address, credentials, atMs }: RepositoryChoice,
): Promise<RestoreSource> {
  const repositoryId = await repository.id();
  if (repositoryId === null) throw new RecoveryError(`there is no repository at ${address}`);
  const { backups: listed, unfinished } = await repository.catalog();
  const all = await withVerdicts(listed, chooseBackup(listed, atMs), repository);
  const backup = chooseBackup(all, atMs);
  const oldest = all.findLast(({ state }) => state !== null);
  if (backup === undefined)
    throw new RecoveryError(
      oldest
        ? `the oldest backup was finished at ${formatIso(oldest.atMs)}: give a later --at`
        : `${address} has no finished backup`,
    );
  const backups = all.slice(all.indexOf(backup));
  const after = finishedBy(all.slice(0, all.indexOf(backup)), atMs);
  const later = after.filter(({ state }) => state !== null);
  const [newest = backup] = later;
  if (atMs === undefined && newest.atMs - backup.atMs > MAX_PASSED_OVER_MS)
    throw new RecoveryError(
      `all backups after the last complete one have failed, and are much newer: choose the complete one with --at ${formatIso(backup.atMs)}, or the newest with --at ${formatIso(newest.atMs)}`,
    );
  // A backup whose state or keys cannot be listed looks like one that a crash has interrupted.
  const hasLaterParts =
    after.length > later.length || finishedBy(unfinished, atMs).some((part) => part.atMs > backup.atMs);
  return {
    choice: {
      isComplete: backup.isStateComplete !== false,
      passedOverAtMs: later.map((each) => each.atMs),
      earlierAtMs: backups.slice(1).find((each) => each.isStateComplete !== false)?.atMs ?? null,
      hidesLater: hasLaterParts && (await repository.hasUnreadableSnapshot()),
    },
    open: () => repository.read(backup.state, STATE_FILE),
    async complete({ stateStore, head }, keyFile) {
      await writeFile(keyFile, await buffer(repository.read(backup.keys, KEY_FILE)), {
        mode: 0o600,
        flush: true,
      });
      const key = (await KeyRing.open(keyFile)).key(stateStore.clusterKey.current ?? '');
      const old = stateStore.backupPlan;
      if (key === null || old === null)
        throw new RecoveryError('the backup lacks its key or its settings: give an earlier --at');
      const volumes = stateStore.volumes.ready();
      // The repository may have been moved, or have got new credentials, since the backup.
      const plan: BackupPlan = {
        ...old,
        address,
        repositoryId,
        secrets: secretsOf(credentials).map((secret) => seal(key, BACKUP_OWNER, secret)),
        restoring: { backup: backup.id, nodes: [...new Set(volumes.map(({ node }) => node))] },
        ...(backup.isComplete && { complete: { startedAtMs: head.takenAtMs, endedAtMs: backup.atMs } }),
        inherited: Math.max(old.inherited, backup.number),
        revision: old.revision + 1,
      };
      const planned = async ({ tenant, name, sizeBytes }: Volume): Promise<PlannedVolume> => {
        const keys = mountedWith({ tenant, name }, stateStore).map((each) =>
          volumeKeyOf(each, stateStore.tenants),
        );
        const copy = fittingCopies(backups, keys).find((each) => each.name === name);
        // The operator may give up other copies once a restore succeeds, so the first read is not left to the node.
        const problem = copy && (await problemOf(repository, copy));
        const user = userOf({ tenant, name }, stateStore.tasks(), (task) =>
          stateStore.taskNamed(task.name, tenant),
        );
        return {
          ...(user && { functionName: user.name }),
          tenant,
          name,
          sizeBytes,
          savedAtMs: copy?.atMs ?? null,
          isOlder: copy === undefined || !isCurrent(copy, backup),
          ...(problem !== undefined && { problem }),
        };
      };
      return { plan, volumes: await Array.fromAsync(volumes, planned) };
    },
  };
}
