/** Reads each backup back, checks the repository, and removes old backups. */
import type { BackupPlan } from '../../../protocols/schema/backup-plan.ts';
import { messageOf } from '../../../protocols/schema/outcome.ts';
import type { Volume } from '../../../protocols/schema/volume.ts';
import type { Clock } from '../../base/lib/ports.ts';
import {
  expiredIn,
  type Retention,
  type SavedFile,
  type VolumeKey,
  volumeKeyOf,
} from '../../cluster/recovery/repository/catalog.ts';
import type { BackupRepository } from '../../cluster/recovery/repository/repository.ts';
import { damageOf, withRemedy } from '../../cluster/recovery/repository/restic-error.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { volumeGroups } from '../volumes/groups.ts';
import { SUSPECT } from './plan.ts';
import type { PlanStore } from './plan-store.ts';
import type { VolumeRestores } from './volume-restores.ts';

export const MAX_UNCHECKED = 5;
/** Later backups would share the damaged data. */
export const REPLACE = 'keep it, and give "fsched backups setup" another one';

export interface UpkeepDependencies {
  readonly stateStore: Pick<StateStore, 'volumes' | 'tenants' | 'tasks' | 'taskNamed'>;
  readonly plans: PlanStore;
  readonly restores: Pick<VolumeRestores, 'unlessInUse'>;
  readonly clock: Pick<Clock, 'nowMs'>;
}

export interface NewBackup extends Pick<BackupPlan, 'repositoryId'> {
  readonly number: number;
  readonly isStateComplete: boolean;
}

export function retentionOf(
  { keepSeconds, restoring }: Pick<BackupPlan, 'keepSeconds'> & Partial<Pick<BackupPlan, 'restoring'>>,
  { stateStore, clock }: Pick<UpkeepDependencies, 'stateStore' | 'clock'>,
): Retention {
  const groups = volumeGroups(stateStore);
  const keysOf = (group: readonly Volume[]): VolumeKey[] =>
    group.map((each) => volumeKeyOf(each, stateStore.tenants));
  const waiting = groups.filter((group) => group.some(({ node }) => restoring?.nodes.includes(node)));
  return {
    keepMs: 1000 * keepSeconds,
    nowMs: clock.nowMs(),
    groups: groups.map(keysOf),
    ...(restoring && { restoring: { backup: restoring.backup, groups: waiting.map(keysOf) } }),
  };
}

export class Upkeep {
  readonly #signal: AbortSignal;
  readonly #deps: UpkeepDependencies;
  #unchecked = 0;
  /** The backup after which the repository was in use by this master. */
  postponed: NewBackup | null = null;

  constructor({ signal }: { readonly signal: AbortSignal }, dependencies: UpkeepDependencies) {
    this.#signal = signal;
    this.#deps = dependencies;
  }

  /**
   * A backup reuses the data that the index lists, so it succeeds although that data may be gone or damaged. Resolves
   * with the problem, if there is one.
   */
  async readBack(
    { repositoryId }: Pick<NewBackup, 'repositoryId'>,
    repository: BackupRepository,
    part: SavedFile,
  ): Promise<string[]> {
    try {
      await repository.verify(part);
      return [];
    } catch (error) {
      if (damageOf(error) !== null) await this.#deps.plans.setSuspect(repositoryId, true);
      return [`it cannot be read back: ${withRemedy(error, REPLACE)}`];
    }
  }

  /**
   * Follows a backup that has been read back. Resolves with the problems that it has found.
   * @param open see `Retention`
   */
  async after(backup: NewBackup, repository: BackupRepository, open: ReadonlySet<string>): Promise<string[]> {
    const { plans, restores } = this.#deps;
    this.postponed = backup;
    const problems = await restores.unlessInUse(() => {
      this.postponed = null;
      return this.#checkAndPrune(backup, repository, open);
    });
    this.#unchecked = problems === null ? this.#unchecked + 1 : 0;
    if (problems !== null) return problems;
    if (plans.plan?.isSuspect) return [SUSPECT];
    return this.#unchecked < MAX_UNCHECKED
      ? []
      : [
          `the repository was in use after the last ${this.#unchecked} backups, so it was neither checked nor pruned`,
        ];
  }

  /**
   * Nothing is removed from a damaged repository, or for the sake of an incomplete state. Resolves with null if another
   * process has locked the repository.
   */
  async #checkAndPrune(
    { repositoryId, number, isStateComplete }: NewBackup,
    repository: BackupRepository,
    open: ReadonlySet<string>,
  ): Promise<string[] | null> {
    const { plans } = this.#deps;
    let isChecked = false;
    try {
      await repository.check(plans.plan?.isSuspect ? 'all' : number);
      isChecked = true;
      await plans.setSuspect(repositoryId, false);
      const catalog = isStateComplete ? await repository.catalog() : null;
      // Since the backup began, the retention may have been raised, and another cluster may have replaced this one.
      if (catalog?.backups[0]?.number === number && plans.plan?.repositoryId === repositoryId)
        await repository.remove(expiredIn(catalog, { ...retentionOf(plans.plan, this.#deps), open }));
      return [];
    } catch (error) {
      // biome-ignore lint/plugin: The message is restic's.
      if (/already locked/.test(messageOf(error))) return null;
      if (isChecked) return [`old backups cannot be removed (${messageOf(error)})`];
      if (!this.#signal.aborted) await plans.setSuspect(repositoryId, true);
      return [`"restic check" fails, so backups may be damaged: ${withRemedy(error, REPLACE)}`];
    }
  }
}
