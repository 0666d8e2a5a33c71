/** Sets backups up, changes their settings, and turns them off. */

import {
  type BackupPlan,
  isInBucket,
  type RepositoryCredentials,
} from '../../../protocols/schema/backup-plan.ts';
import {
  type Answer,
  badRequest,
  conflict,
  succeed,
  unprocessable,
} from '../../../protocols/schema/outcome.ts';
import { isRehearsal } from '../../../protocols/schema/restoration.ts';
import { formatIso } from '../../base/lib/format.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { BACKUP_OWNER } from '../../base/secrets/sealing.ts';
import { expiredBackups, isOwn, type SavedBackup } from '../../cluster/recovery/repository/catalog.ts';
import { type BackupRepository, secretsOf } from '../../cluster/recovery/repository/repository.ts';
import { withRemedy } from '../../cluster/recovery/repository/restic-error.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { SecretService } from '../access/secret-service.ts';
import { checkSchedule } from '../triggers/schedule-service.ts';
import { isPaused, replacedBy, type Settings, settingsOf } from './plan.ts';
import type { PlanStore, PlanStoreDependencies } from './plan-store.ts';
import { REHEARSAL } from './restoration.ts';
import { retentionOf } from './upkeep.ts';

export interface BackupSetupDependencies extends Pick<PlanStoreDependencies, 'connectRepository'> {
  readonly stateStore: Pick<StateStore, 'volumes' | 'tenants' | 'tasks' | 'taskNamed' | 'restoration'>;
  readonly plans: PlanStore;
  readonly secretService: Pick<SecretService, 'seal'>;
  readonly clusterId: () => string | null;
  /** Says why a directory of this node must not hold a repository, or returns null. */
  readonly directoryProblem: (path: string) => Promise<string | null>;
  readonly clock: Pick<Clock, 'nowMs'>;
}

/** Settings that it omits stay as they are. */
export interface SetUpRequest extends Partial<Settings> {
  readonly address: string;
  readonly credentials: RepositoryCredentials;
}

interface Found {
  /** Null if there is no repository yet. */
  readonly repositoryId: string | null;
  /** Newest first. */
  readonly backups: readonly SavedBackup[];
}

const cannotOpen = (error: unknown): Answer<never> =>
  unprocessable(`the master cannot open the repository: ${withRemedy(error, 'choose another place')}`);

export class BackupSetup {
  readonly #signal: AbortSignal;
  readonly #deps: BackupSetupDependencies;

  constructor({ signal }: { readonly signal: AbortSignal }, dependencies: BackupSetupDependencies) {
    this.#signal = signal;
    this.#deps = dependencies;
  }

  /** Creates the repository if there is none. A backup is then due at once. */
  async setUp(request: SetUpRequest): Promise<Answer<BackupPlan>> {
    const found = await this.#examine(request);
    if (!found.ok) return found;
    const { repositoryId, backups } = found.value;
    const created = repositoryId === null ? await create(this.#connect(request)) : succeed(repositoryId);
    return created.ok ? this.#commit(request, created.value, backups) : created;
  }

  /** Continues the paused backups of a restored cluster, with their stored credentials. */
  async resume(plan: BackupPlan): Promise<Answer<BackupPlan>> {
    const credentials = this.#deps.plans.credentials();
    if (!credentials.ok) return credentials;
    const request = { address: plan.address, credentials: credentials.value };
    const found = await this.#examine(request);
    if (!found.ok) return found;
    return found.value.repositoryId === plan.repositoryId
      ? this.#commit(request, plan.repositoryId, found.value.backups)
      : conflict(`the master does not find the repository at ${plan.address}`);
  }

  /** Lists the backups that the request would cost, and that the present retention keeps. It changes nothing. */
  async preview(request: SetUpRequest): Promise<Answer<SavedBackup[]>> {
    const found = await this.#examine(request);
    if (!found.ok) return found;
    const { backups } = found.value;
    const [newest] = backups;
    if (newest === undefined) return succeed([]);
    // Old backups are removed only after the one that the request begins.
    const next = { ...newest, isStateComplete: true, atMs: this.#deps.clock.nowMs() };
    const expiredWith = (given: Partial<Settings>): SavedBackup[] =>
      expiredBackups([next, ...backups], retentionOf(this.#settingsOf(given, found.value), this.#deps));
    const anyway = new Set(expiredWith({}));
    return succeed(expiredWith(request).filter((each) => each.state !== null && !anyway.has(each)));
  }

  /** The plan stays, so that volumes can still be restored. */
  turnOff(): Promise<Answer<BackupPlan>> {
    return this.#deps.plans.change((plan) => ({
      ...plan,
      ...(plan.cron !== null && { lastCron: plan.cron }),
      cron: null,
      dueAtMs: null,
    }));
  }

  #connect({ address, credentials }: SetUpRequest): BackupRepository {
    return this.#deps.connectRepository(address, credentials, { signal: this.#signal, isBackground: false });
  }

  /** The plan, if this cluster has set it up with that repository. */
  #planUsing({ repositoryId }: Found): BackupPlan | null {
    const { plans, clusterId } = this.#deps;
    const { plan } = plans;
    return plan?.repositoryId === repositoryId && !isPaused(plan, clusterId()) ? plan : null;
  }

  #settingsOf(given: Partial<Settings>, found: Found): Settings {
    const foundKeepSeconds = this.#planUsing(found) ? undefined : found.backups[0]?.keepSeconds;
    return settingsOf(given, this.#deps.plans.plan, foundKeepSeconds);
  }

  async #refusalOf(request: SetUpRequest): Promise<Answer<never> | null> {
    const { stateStore, plans, directoryProblem, clock } = this.#deps;
    const { address, credentials } = request;
    if (isRehearsal(stateStore)) return conflict(REHEARSAL);
    const refusal = checkSchedule({ ...settingsOf(request, plans.plan), parameters: null }, clock.nowMs());
    if (refusal !== null) return refusal;
    const hasKeys = credentials.access_key_id !== undefined && credentials.secret_access_key !== undefined;
    if (isInBucket(address))
      return hasKeys ? null : badRequest('a bucket needs access_key_id and secret_access_key');
    const problem = await directoryProblem(address);
    return problem === null ? null : unprocessable(problem);
  }

  /** Reads the repository, and refuses one to which this cluster must not write. */
  async #examine(request: SetUpRequest): Promise<Answer<Found>> {
    const { plans, clusterId } = this.#deps;
    const { address } = request;
    const found = (await this.#refusalOf(request)) ?? (await read(this.#connect(request)));
    if (!found.ok) return found;
    const { backups } = found.value;
    if (backups.some(({ series }) => series !== (plans.plan?.series ?? clusterId())))
      return conflict(
        `${address} holds the backups of another cluster: choose another place, or get that cluster back with "fsched restore"`,
      );
    const [newest] = backups;
    if (newest !== undefined && newest.atMs > (plans.plan?.pausedAtMs ?? Number.POSITIVE_INFINITY))
      return conflict(
        `the cluster ${newest.clusterId} wrote to ${address} at ${formatIso(newest.atMs)}, after this one was made from it, so it has newer data, and may still run: restore that backup, or choose another place`,
      );
    const plan = this.#planUsing(found.value);
    return newest && plan && !isOwn(newest, plan) ? conflict(replacedBy(newest, address)) : found;
  }

  async #commit(
    request: SetUpRequest,
    repositoryId: string,
    backups: readonly SavedBackup[],
  ): Promise<Answer<BackupPlan>> {
    const { plans, secretService, clock } = this.#deps;
    const clusterId = this.#deps.clusterId() ?? '';
    const sealed = await secretService.seal(BACKUP_OWNER, secretsOf(request.credentials));
    if (!sealed.ok) return sealed;
    return plans.put((old) => {
      const kept =
        old?.repositoryId === repositoryId ? old : { complete: null, restoring: null, isSuspect: false };
      if (old?.restoring && kept !== old)
        return conflict(`volumes are still being restored from ${old.address}; see "fsched status"`);
      const { complete, restoring, isSuspect = false } = kept;
      return succeed({
        ...this.#settingsOf(request, { repositoryId, backups }),
        address: request.address,
        repositoryId,
        secrets: sealed.value,
        clusterId,
        series: old?.series ?? clusterId,
        inherited: backups[0]?.number ?? 0,
        dueAtMs: clock.nowMs(),
        complete,
        failures: 0,
        problem: null,
        unsaved: [],
        isSuspect,
        restoring,
      });
    });
  }
}

async function read(repository: BackupRepository): Promise<Answer<Found>> {
  try {
    const repositoryId = await repository.id();
    return succeed({
      repositoryId,
      backups: repositoryId === null ? [] : (await repository.catalog()).backups,
    });
  } catch (error) {
    return cannotOpen(error);
  }
}

/** Resolves with the new repository's id. */
async function create(repository: BackupRepository): Promise<Answer<string>> {
  try {
    await repository.create();
    return succeed(String(await repository.id()));
  } catch (error) {
    return cannotOpen(error);
  }
}
