/**
 * Makes backups when they are due. Only the master talks to the repository, so the nodes that have volumes need no
 * credentials. A backup that this master leaves unfinished is still due under the next.
 */

import { type BackupPlan, isInBucket } from '../../../protocols/schema/backup-plan.ts';
import { type Answer, conflict, fail, succeed } from '../../../protocols/schema/outcome.ts';
import { isRehearsal } from '../../../protocols/schema/restoration.ts';
import type { Volume } from '../../../protocols/schema/volume.ts';
import { PeriodicService } from '../../base/lib/periodic.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { isOwn, type SavedBackup } from '../../cluster/recovery/repository/catalog.ts';
import { withRemedy } from '../../cluster/recovery/repository/restic-error.ts';
import { BackupSetup, type BackupSetupDependencies, type SetUpRequest } from './backup-setup.ts';
import { afterBackup, backupWarning, isDue, isPaused, replacedBy } from './plan.ts';
import { NO_PLAN } from './plan-store.ts';
import { endSilence, REHEARSAL, type RestorationDependencies } from './restoration.ts';
import { joinProblems, type TakeBackupDependencies, takeBackup } from './take-backup.ts';
import { REPLACE, Upkeep } from './upkeep.ts';
import type { VolumeRestores } from './volume-restores.ts';

export const TICK_MS = 5000;

export type BackupServiceDependencies = TakeBackupDependencies &
  BackupSetupDependencies &
  RestorationDependencies & {
    readonly restores: Pick<VolumeRestores, 'unlessRestoring' | 'forgetCatalog' | 'isImporting'>;
    readonly clock: Clock;
  };

export class BackupService extends PeriodicService {
  readonly #deps: BackupServiceDependencies;
  readonly #stopped = new AbortController();
  readonly #setup: BackupSetup;
  readonly #upkeep: Upkeep;
  #isRunning = false;

  constructor(dependencies: BackupServiceDependencies) {
    super(dependencies.clock, TICK_MS);
    this.#deps = dependencies;
    this.#setup = new BackupSetup(this.#stopped, dependencies);
    this.#upkeep = new Upkeep(this.#stopped, dependencies);
  }

  override stop(): void {
    super.stop();
    this.#stopped.abort(new Error('the master has stopped'));
  }

  get healthWarning(): string | null {
    const { stateStore, plans, clusterId, clock } = this.#deps;
    return isRehearsal(stateStore) ? null : backupWarning(plans.plan, clusterId(), clock.nowMs());
  }

  get state(): 'off' | 'paused' | 'running' | 'waiting' {
    const { plans, clusterId, clock } = this.#deps;
    const { plan } = plans;
    if (plan !== null && isPaused(plan, clusterId())) return plan.cron === null ? 'off' : 'paused';
    if (plan !== null && (this.#isRunning || isDue(plan, clock.nowMs()))) return 'running';
    return plan?.cron ? 'waiting' : 'off';
  }

  plan(): Answer<BackupPlan> {
    const { plan } = this.#deps.plans;
    return plan === null ? NO_PLAN : succeed(plan);
  }

  /** A restored cluster that takes over the original's repository thereby says that it replaces the original. */
  async setUp(request: SetUpRequest): Promise<Answer<BackupPlan>> {
    const old = this.#deps.plans.plan;
    const put = await this.#setup.setUp(request);
    if (!put.ok) return put;
    this.#beginSoon();
    const takesOver = old?.repositoryId === put.value.repositoryId && isPaused(old, put.value.clusterId);
    const ended = takesOver ? await endSilence(this.#deps) : put;
    return ended.ok ? put : ended;
  }

  preview(request: SetUpRequest): Promise<Answer<SavedBackup[]>> {
    return this.#setup.preview(request);
  }

  turnOff(): Promise<Answer<BackupPlan>> {
    return this.#setup.turnOff();
  }

  /** Makes a restored cluster the real one: its backups and its messages to monitors resume. */
  async promote(): Promise<Answer<void>> {
    const { stateStore, plans } = this.#deps;
    if (isRehearsal(stateStore)) return conflict(REHEARSAL);
    if (plans.plan !== null && this.state === 'paused') {
      const resumed = await this.#setup.resume(plans.plan);
      if (!resumed.ok) {
        const message = `backups cannot resume: ${resumed.error.message}; to promote this cluster all the same, first give "fsched backups setup" another repository`;
        return fail({ ...resumed.error, message });
      }
      this.#beginSoon();
    }
    return endSilence(this.#deps);
  }

  async requestBackup(): Promise<Answer<BackupPlan>> {
    const { stateStore, plans, clusterId, clock } = this.#deps;
    if (isRehearsal(stateStore)) return conflict(REHEARSAL);
    const requested = await plans.put((plan) => {
      if (plan === null) return NO_PLAN;
      if (isPaused(plan, clusterId()))
        return conflict(
          `the repository belongs to the cluster that this one was made from; see "fsched ${plan.cron === null ? 'backups setup' : 'promote'} --help"`,
        );
      return succeed({ ...plan, dueAtMs: clock.nowMs() });
    });
    void this.tick();
    return requested;
  }

  #beginSoon(): void {
    this.#deps.restores.forgetCatalog();
    void this.tick();
  }

  protected async tick(): Promise<void> {
    const { plans, restores, clusterId, clock, logger } = this.#deps;
    const began = plans.plan;
    const startedAtMs = clock.nowMs();
    if (began === null || clusterId() === null) return;
    if (isPaused(began, clusterId())) {
      if (began.pausedAtMs === undefined)
        await plans.change((plan) =>
          isPaused(plan, clusterId()) ? { ...plan, pausedAtMs: startedAtMs } : plan,
        );
      return;
    }
    if (this.#isRunning || !isDue(began, startedAtMs) || restores.isImporting) return;
    this.#isRunning = true;
    const unsaved: string[] = [];
    const problem = await this.#backUp(began, ({ id }) => unsaved.push(id)).then(joinProblems, (error) =>
      withRemedy(error, REPLACE),
    );
    if (!this.#stopped.signal.aborted) {
      if (problem === null) logger.info({ repository: began.address }, 'backup finished');
      else logger.error({ repository: began.address, problem }, 'backup failed');
      await plans.change((plan) =>
        afterBackup(plan, { began, startedAtMs, endedAtMs: clock.nowMs(), problem, unsaved }),
      );
    }
    this.#isRunning = false;
  }

  async #backUp(plan: BackupPlan, onUnsaved: (volume: Volume) => void): Promise<string[]> {
    const { plans, restores } = this.#deps;
    const connected = plans.connect({ signal: this.#stopped.signal, isBackground: true });
    if (!connected.ok) return [connected.error.message];
    const repository = connected.value;
    if ((await repository.id()) !== plan.repositoryId)
      return [
        `the master does not find the repository at ${plan.address}${isInBucket(plan.address) ? '' : ': mount that directory on every voter'}`,
      ];
    const [newest] = (await repository.catalog()).backups;
    if (newest !== undefined && !isOwn(newest, plan)) return [replacedBy(newest, plan.address)];
    await repository.unlock();
    const backup = { ...plan, number: (newest?.number ?? 0) + 1 };
    let unreadable: string[] = [];
    const readBack = async (id: string): Promise<string[]> => {
      unreadable = await this.#upkeep.readBack(plan, repository, ({ unfinished }) =>
        unfinished.filter((part) => part.backup === id),
      );
      return unreadable;
    };
    const gaps = await takeBackup(backup, repository, this.#deps, { onUnsaved, readBack });
    restores.forgetCatalog();
    if (unreadable.length > 0) return gaps;
    const problems = await this.#upkeep.after({ ...backup, isComplete: gaps.length === 0 }, repository);
    restores.forgetCatalog();
    return [...problems, ...gaps];
  }
}
