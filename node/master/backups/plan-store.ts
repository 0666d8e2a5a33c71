/** Reads and changes the replicated backup plan, and opens its repository. */
import type { BackupPlan, RepositoryCredentials } from '../../../protocols/schema/backup-plan.ts';
import { type Answer, conflict, fail, notFound, succeed } from '../../../protocols/schema/outcome.ts';
import { Mutex } from '../../base/lib/mutex.ts';
import { BACKUP_OWNER } from '../../base/secrets/sealing.ts';
import { type BackupRepository, credentialsIn } from '../../cluster/recovery/repository/repository.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { type SecretService, STALE_KEY } from '../access/secret-service.ts';
import { type Propose, unavailable } from '../propose.ts';

export interface RepositoryUse {
  readonly signal: AbortSignal;
  /** Whether it gets only the CPU time that other work leaves. */
  readonly isBackground: boolean;
}

export interface PlanStoreDependencies {
  readonly stateStore: Pick<StateStore, 'backupPlan'>;
  readonly secretService: Pick<SecretService, 'open'>;
  readonly connectRepository: (
    address: string,
    credentials: RepositoryCredentials,
    use: RepositoryUse,
  ) => BackupRepository;
  readonly propose: Propose;
}

export const NO_PLAN = notFound('no backups are set up; see "fsched backups setup --help"');

export class PlanStore {
  readonly #deps: PlanStoreDependencies;
  readonly #changes = new Mutex();

  constructor(dependencies: PlanStoreDependencies) {
    this.#deps = dependencies;
  }

  get plan(): BackupPlan | null {
    return this.#deps.stateStore.backupPlan;
  }

  put(next: (plan: BackupPlan | null) => Answer<Omit<BackupPlan, 'revision'>>): Promise<Answer<BackupPlan>> {
    return this.#changes.take(async () => {
      // Only the rotation of the cluster key changes the plan meanwhile, and that once.
      for (let attempt = 0; attempt < 2; attempt++) {
        const wanted = next(this.plan);
        if (!wanted.ok) return wanted;
        const plan = { ...wanted.value, revision: (this.plan?.revision ?? 0) + 1 };
        const outcome = await this.#deps.propose({ type: 'backup-plan-put', plan });
        if (!outcome.ok) return unavailable(outcome.error);
        if (outcome.value.ok) return succeed(plan);
      }
      return fail(STALE_KEY);
    });
  }

  change(next: (plan: BackupPlan) => BackupPlan): Promise<Answer<BackupPlan>> {
    return this.put((plan) => (plan === null ? NO_PLAN : succeed(next(plan))));
  }

  /** Does nothing if another repository has been set up meanwhile. */
  async setSuspect(repositoryId: string | undefined, isSuspect: boolean): Promise<void> {
    if ((this.plan?.isSuspect ?? false) !== isSuspect)
      await this.change((plan) => (plan.repositoryId === repositoryId ? { ...plan, isSuspect } : plan));
  }

  connect(use: RepositoryUse): Answer<BackupRepository> {
    const { plan } = this;
    if (plan === null) return NO_PLAN;
    const credentials = this.credentials();
    return credentials.ok
      ? succeed(this.#deps.connectRepository(plan.address, credentials.value, use))
      : credentials;
  }

  credentials(): Answer<RepositoryCredentials> {
    const opened = this.#deps.secretService.open(BACKUP_OWNER, this.plan?.secrets ?? []);
    return opened.ok
      ? succeed(credentialsIn(opened.value))
      : conflict(
          `the password of the backups cannot be decrypted (${opened.error.message}): set them up again`,
        );
  }
}
