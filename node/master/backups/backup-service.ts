/**
 * Makes backups when they are due. Only the master talks to the repository, so the nodes that have volumes need no
 * credentials. A backup that this master leaves unfinished is still due under the next.
 */

import { type BackupPlan, isInBucket, MAX_PROBLEM_LENGTH } from '../../../protocols/schema/backup-plan.ts';
import { type Answer, conflict, fail, succeed } from '../../../protocols/schema/outcome.ts';
import { isRehearsal } from '../../../protocols/schema/restoration.ts';
import { shortened } from '../../../protocols/schema/text.ts';
import { PeriodicService } from '../../base/lib/periodic.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { isOwn, type SavedBackup, type SavedFile } from '../../cluster/recovery/repository/catalog.ts';
import type { BackupRepository } from '../../cluster/recovery/repository/repository.ts';
import { withRemedy } from '../../cluster/recovery/repository/restic-error.ts';
import { unsavedWarning } from '../volumes/condition.ts';
import { BackupSetup, type BackupSetupDependencies, type SetUpRequest } from './backup-setup.ts';
import { afterBackup, backupWarning, isDue, isPaused, joinProblems, replacedBy } from './plan.ts';
import { NO_PLAN } from './plan-store.ts';
import { endSilence, REHEARSAL, type RestorationDependencies } from './restoration.ts';
import { type TakeBackupDependencies, type TakenBackup, takeBackup } from './take-backup.ts';
import { type NewBackup, REPLACE, Upkeep } from './upkeep.ts';
import type { VolumeRestores } from './volume-restores.ts';
import { VolumeSets, type VolumeSetsDependencies } from './volume-sets.ts';

export const TICK_MS = 5000;

export type BackupServiceDependencies = Omit<TakeBackupDependencies, 'sets'> &
  VolumeSetsDependencies &
  BackupSetupDependencies &
  RestorationDependencies & {
    readonly restores: Pick<VolumeRestores, 'isInUse' | 'unlessInUse' | 'forgetCatalog' | 'isImporting'>;
    readonly clock: Clock;
  };

type Outcome = Pick<TakenBackup, 'problems' | 'volumes'> & Partial<Pick<TakenBackup, 'late'>>;

export class BackupService extends PeriodicService {
  readonly #deps: BackupServiceDependencies;
  readonly #stopped = new AbortController();
  readonly #setup: BackupSetup;
  readonly #upkeep: Upkeep;
  readonly #sets: VolumeSets;
  #isRunning = false;
  #isNewMaster = true;

  constructor(dependencies: BackupServiceDependencies) {
    super(dependencies.clock, TICK_MS);
    this.#deps = dependencies;
    this.#setup = new BackupSetup(this.#stopped, dependencies);
    this.#upkeep = new Upkeep(this.#stopped, dependencies);
    this.#sets = new VolumeSets(this.#stopped, dependencies);
  }

  override stop(): void {
    super.stop();
    this.#stopped.abort(new Error('the master has stopped'));
  }

  get healthWarning(): string | null {
    const { stateStore, plans, clusterId, clock } = this.#deps;
    return isRehearsal(stateStore) ? null : backupWarning(plans.plan, clusterId(), clock.nowMs());
  }

  /** Why the last backup failed, or else which volumes it lacks. */
  get problem(): string | null {
    const { stateStore, plans } = this.#deps;
    const gaps = stateStore.volumes
      .ready()
      .flatMap((each) => (each.unsaved ? unsavedWarning(each, each.unsaved) : []));
    return plans.plan?.problem ?? joinProblems(gaps);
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
    const { stateStore, plans, restores, clusterId, clock } = this.#deps;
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
    if (this.#isRunning || restores.isImporting) return;
    // The sets that the previous master was still saving have ended with it.
    const resumes =
      this.#isNewMaster && stateStore.volumes.ready().some(({ unsaved }) => unsaved?.overdueAtMs);
    this.#isNewMaster = false;
    const isBackupDue = resumes || isDue(began, startedAtMs);
    const postponed = isBackupDue || restores.isInUse ? null : this.#upkeep.postponed;
    if (!isBackupDue && postponed?.repositoryId !== began.repositoryId) return;
    this.#isRunning = true;
    await (postponed === null ? this.#run(began, startedAtMs) : this.#catchUp(postponed));
    this.#isRunning = false;
  }

  async #run(began: BackupPlan, startedAtMs: number): Promise<void> {
    const { plans, restores, clock, logger } = this.#deps;
    const { problems, volumes, late } = await this.#backUp(began).catch(
      (error): Outcome => ({ problems: [withRemedy(error, REPLACE)], volumes: 'failed' }),
    );
    if (this.#stopped.signal.aborted) return;
    const problem = joinProblems(problems);
    if (problem === null) logger.info({ repository: began.address, volumes }, 'backup finished');
    else logger.error({ repository: began.address, problem }, 'backup failed');
    await plans.change((plan) =>
      afterBackup(plan, { began, startedAtMs, endedAtMs: clock.nowMs(), problem, volumes }),
    );
    void late?.then(async (result) => {
      restores.forgetCatalog();
      await this.#report(began, result.problems);
      if (problem !== null || volumes !== 'late' || result.volumes !== 'saved') return;
      const complete = { startedAtMs, endedAtMs: clock.nowMs() };
      await plans.change((plan) => (plan.repositoryId === began.repositoryId ? { ...plan, complete } : plan));
    });
  }

  /** Checks and prunes the repository, which was in use at the end of the last backup. */
  async #catchUp(backup: NewBackup): Promise<void> {
    const { restores } = this.#deps;
    const repository = this.#connect();
    if (!repository.ok) return;
    await this.#report(backup, await this.#upkeep.after(backup, repository.value, this.#sets.openBackups));
    restores.forgetCatalog();
  }

  /** Records the problems that are found between backups. */
  async #report(
    { repositoryId }: Pick<BackupPlan, 'repositoryId'>,
    problems: readonly string[],
  ): Promise<void> {
    const { plans, logger } = this.#deps;
    const text = joinProblems(problems);
    if (text === null || this.#stopped.signal.aborted) return;
    const problem = shortened(text, MAX_PROBLEM_LENGTH);
    logger.error({ problem }, 'backup failed');
    await plans.change((plan) => (plan.repositoryId === repositoryId ? { ...plan, problem } : plan));
  }

  #connect(): Answer<BackupRepository> {
    return this.#deps.plans.connect({ signal: this.#stopped.signal, isBackground: true });
  }

  /** @throws if nothing was saved */
  async #backUp(plan: BackupPlan): Promise<Outcome> {
    const { restores } = this.#deps;
    const connected = this.#connect();
    if (!connected.ok) throw new Error(connected.error.message);
    const repository = connected.value;
    if ((await repository.id()) !== plan.repositoryId)
      throw new Error(
        `the master does not find the repository at ${plan.address}${isInBucket(plan.address) ? '' : ': mount that directory on every voter'}`,
      );
    const { backups: earlier } = await repository.catalog();
    const [newest] = earlier;
    if (newest !== undefined && !isOwn(newest, plan)) throw new Error(replacedBy(newest, plan.address));
    await repository.unlock();
    const backup = { ...plan, number: (newest?.number ?? 0) + 1 };
    const readBack = (part: SavedFile): Promise<string[]> => this.#upkeep.readBack(plan, repository, part);
    const taken = await takeBackup(
      backup,
      { repository, earlier, readBack },
      { ...this.#deps, sets: this.#sets },
    );
    restores.forgetCatalog();
    if (!taken.isReadable) return taken;
    const problems = await this.#upkeep.after({ ...backup, ...taken }, repository, this.#sets.openBackups);
    restores.forgetCatalog();
    return { ...taken, problems: [...problems, ...taken.problems] };
  }
}
