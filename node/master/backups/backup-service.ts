/**
 * Sets up backups and makes them when they are due. Only the master talks to the repository, so the nodes that have
 * volumes need no credentials. A backup that this master leaves unfinished is still due under the next.
 */
import {
  type BackupPlan,
  isInBucket,
  type RepositoryCredentials,
} from '../../../protocols/schema/backup-plan.ts';
import {
  type Answer,
  badRequest,
  conflict,
  messageOf,
  succeed,
  unprocessable,
} from '../../../protocols/schema/outcome.ts';
import type { Volume } from '../../../protocols/schema/volume.ts';
import { formatIso } from '../../base/lib/format.ts';
import { PeriodicService } from '../../base/lib/periodic.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { BACKUP_OWNER } from '../../base/secrets/sealing.ts';
import { type Catalog, expiredIn, isOwn, volumeKeyOf } from '../../cluster/recovery/repository/catalog.ts';
import { type BackupRepository, secretsOf } from '../../cluster/recovery/repository/repository.ts';
import type { SecretService } from '../access/secret-service.ts';
import { type ClusterState, requireFeature } from '../cluster/feature-level.ts';
import { checkSchedule } from '../triggers/schedule-service.ts';
import { afterBackup, backupWarning, isDue, isPaused, SUSPECT } from './plan.ts';
import { NO_PLAN, type PlanStore, type PlanStoreDependencies } from './plan-store.ts';
import { joinProblems, type TakeBackupDependencies, takeBackup } from './take-backup.ts';
import type { VolumeRestores } from './volume-restores.ts';

export const TICK_MS = 5000;
export const MAX_UNCHECKED = 5;

export interface BackupServiceDependencies
  extends TakeBackupDependencies,
    Omit<ClusterState, 'stateStore'>,
    Pick<PlanStoreDependencies, 'connectRepository'> {
  readonly stateStore: TakeBackupDependencies['stateStore'] & ClusterState['stateStore'];
  readonly plans: PlanStore;
  readonly restores: Pick<VolumeRestores, 'unlessRestoring' | 'forgetCatalog'>;
  readonly secretService: Pick<SecretService, 'seal'>;
  readonly clusterId: () => string | null;
  /** Says why a directory of this node must not hold a repository, or returns null. */
  readonly directoryProblem: (path: string) => Promise<string | null>;
  readonly clock: Clock;
}

export interface SetUpRequest extends Pick<BackupPlan, 'address' | 'timezone' | 'keepSeconds'> {
  readonly cron: string;
  readonly credentials: RepositoryCredentials;
}

export class BackupService extends PeriodicService {
  readonly #deps: BackupServiceDependencies;
  readonly #stopped = new AbortController();
  #isRunning = false;
  #unchecked = 0;

  constructor(dependencies: BackupServiceDependencies) {
    super(dependencies.clock, TICK_MS);
    this.#deps = dependencies;
  }

  override stop(): void {
    super.stop();
    this.#stopped.abort(new Error('the master has stopped'));
  }

  /** Whether this cluster was restored or recovered, and has not set its own backups up. */
  get isPaused(): boolean {
    const { plans, clusterId } = this.#deps;
    return plans.plan !== null && plans.plan.cron !== null && isPaused(plans.plan, clusterId());
  }

  get healthWarning(): string | null {
    const { plans, clusterId, clock } = this.#deps;
    return backupWarning(plans.plan, clusterId(), clock.nowMs());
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

  /** Creates the repository if there is none. The first backup is due at once. */
  async setUp({ credentials, ...wanted }: SetUpRequest): Promise<Answer<BackupPlan>> {
    const { plans, secretService, connectRepository, directoryProblem, clock } = this.#deps;
    const { address } = wanted;
    const supported = requireFeature('scheduledBackups', this.#deps);
    const refusal = supported.ok ? checkSchedule({ ...wanted, parameters: null }, clock.nowMs()) : supported;
    if (refusal !== null) return refusal;
    const hasKeys = credentials.access_key_id !== undefined && credentials.secret_access_key !== undefined;
    if (isInBucket(address) && !hasKeys)
      return badRequest('a bucket needs access_key_id and secret_access_key');
    const problem = isInBucket(address) ? null : await directoryProblem(address);
    if (problem !== null) return unprocessable(problem);
    const repository = connectRepository(address, credentials, {
      signal: this.#stopped.signal,
      isBackground: false,
    });
    const opened = await openOrCreate(repository);
    if (!opened.ok) return opened;
    const { repositoryId, catalog } = opened.value;
    const clusterId = this.#deps.clusterId() ?? '';
    const series = plans.plan?.series ?? clusterId;
    if (catalog.backups.some((each) => each.series !== series))
      return conflict(
        `${address} holds the backups of another cluster: choose another place, or get that cluster back with "fsched restore"`,
      );
    const [newest] = catalog.backups;
    if (newest !== undefined && newest.atMs > (plans.plan?.pausedAtMs ?? Number.POSITIVE_INFINITY))
      return conflict(
        `the cluster ${newest.clusterId} wrote to ${address} at ${formatIso(newest.atMs)}, after this one was made from it, so it may still run: choose another place`,
      );
    const sealed = await secretService.seal(BACKUP_OWNER, secretsOf(credentials));
    if (!sealed.ok) return sealed;
    const nowMs = clock.nowMs();
    const put = await plans.put((old) => {
      const kept =
        old?.repositoryId === repositoryId ? old : { complete: null, restoring: null, isSuspect: false };
      if (old?.restoring && kept !== old)
        return conflict(`volumes are still being restored from ${old.address}; see "fsched status"`);
      const { complete, restoring, isSuspect = false } = kept;
      const history = {
        complete,
        restoring,
        isSuspect,
        failures: 0,
        unsaved: [],
        problem: null,
        inherited: newest?.number ?? 0,
        dueAtMs: nowMs,
      };
      return succeed({ ...wanted, ...history, repositoryId, clusterId, series, secrets: sealed.value });
    });
    this.#deps.restores.forgetCatalog();
    void this.tick();
    return put;
  }

  async requestBackup(): Promise<Answer<BackupPlan>> {
    const { plans, clusterId, clock } = this.#deps;
    const requested = await plans.put((plan) => {
      if (plan === null) return NO_PLAN;
      if (isPaused(plan, clusterId()))
        return conflict(
          'the repository belongs to the cluster that this one was made from; see "fsched backups setup --help"',
        );
      return succeed({ ...plan, dueAtMs: clock.nowMs() });
    });
    void this.tick();
    return requested;
  }

  /** The plan stays, so that volumes can still be restored. */
  turnOff(): Promise<Answer<BackupPlan>> {
    return this.#deps.plans.change((plan) => ({ ...plan, cron: null, dueAtMs: null }));
  }

  protected async tick(): Promise<void> {
    const { plans, clusterId, clock, logger } = this.#deps;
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
    if (this.#isRunning || !isDue(began, startedAtMs)) return;
    this.#isRunning = true;
    const unsaved: string[] = [];
    const problem = await this.#backUp(began, ({ id }) => unsaved.push(id)).then(joinProblems, messageOf);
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
    if (newest !== undefined && !isOwn(newest, plan))
      return [
        `the cluster ${newest.clusterId} now writes to ${plan.address}: turn its backups off, and set these up again`,
      ];
    await repository.unlock();
    const number = (newest?.number ?? 0) + 1;
    const gaps = await takeBackup({ ...plan, number }, repository, this.#deps, onUnsaved);
    restores.forgetCatalog();
    const upkeep = await restores.unlessRestoring(() => this.#keepUp(plan, number, repository));
    restores.forgetCatalog();
    this.#unchecked = upkeep === null ? this.#unchecked + 1 : 0;
    const busy = `the repository was in use after the last ${this.#unchecked} backups, so it was neither checked nor pruned`;
    const unchecked = plans.plan?.isSuspect ? [SUSPECT] : this.#unchecked >= MAX_UNCHECKED ? [busy] : [];
    return [...(upkeep ?? unchecked), ...gaps];
  }

  /** Nothing is removed from a damaged repository. Resolves with null if another process has locked it. */
  async #keepUp(
    { keepSeconds, repositoryId }: BackupPlan,
    number: number,
    repository: BackupRepository,
  ): Promise<string[] | null> {
    const { stateStore, plans, clock } = this.#deps;
    let isChecked = false;
    try {
      await repository.check(plans.plan?.isSuspect ? 'all' : number);
      isChecked = true;
      await plans.setSuspect(repositoryId, false);
      const catalog = await repository.catalog();
      const volumes = stateStore.volumes.ready().map((each) => volumeKeyOf(each, stateStore.tenants));
      await repository.remove(
        expiredIn(catalog, { keepMs: 1000 * keepSeconds, nowMs: clock.nowMs(), volumes }),
      );
      return [];
    } catch (error) {
      if (/already locked/.test(messageOf(error))) return null;
      if (isChecked) return [`old backups cannot be removed (${messageOf(error)})`];
      if (!this.#stopped.signal.aborted) await plans.setSuspect(repositoryId, true);
      return [
        `the repository fails "restic check", so its backups may be damaged: set up another one (${messageOf(error)})`,
      ];
    }
  }
}

async function openOrCreate(
  repository: BackupRepository,
): Promise<Answer<{ readonly repositoryId: string; readonly catalog: Catalog }>> {
  try {
    const repositoryId = (await repository.id()) ?? (await repository.create().then(() => repository.id()));
    return succeed({ repositoryId: String(repositoryId), catalog: await repository.catalog() });
  } catch (error) {
    return unprocessable(`the master cannot open the repository: ${messageOf(error)}`);
  }
}
