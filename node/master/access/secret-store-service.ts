/** Sets and deletes the stored secrets of a tenant or stage. Nodes restart the processes that have an old value. */
import { type Answer, conflict, fail, notFound, succeed } from '../../../protocols/schema/outcome.ts';
import {
  MAX_SECRET_VARIABLES,
  MAX_SECRETS_BYTES,
  type Secret,
  variableOf,
} from '../../../protocols/schema/secret.ts';
import type { SecretStore } from '../../../protocols/schema/secret-store.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { DEFAULT_TENANT, isWithin, tenantOf } from '../../../protocols/schema/tenant.ts';
import { TRUSTED_ONLY, type Trust } from '../../../protocols/schema/trust.ts';
import { KeyedMutex } from '../../base/lib/mutex.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { findUsed, missingSecrets, storesOf, withStore } from '../../cluster/state/stored-secrets.ts';
import { requireFeature, type ServiceDependencies } from '../cluster/feature-level.ts';
import { unavailable } from '../propose.ts';
import { type SecretService, STALE_KEY } from './secret-service.ts';
import { isTenant, unknownTenant } from './tenants.ts';
import { hasTrustedOnlyNode } from './trusted-code.ts';
import { checkSecrets } from './used-secrets.ts';

export interface SecretChange extends Trust {
  readonly tenant: string;
  readonly set: readonly Secret[];
  /** The stored names of those to delete. */
  readonly removed: readonly string[];
  readonly by: string;
}

type Dependencies = ServiceDependencies & { readonly secretService: Pick<SecretService, 'seal'> };

/** The versions that may get secrets from a tenant's store: the newest, those of aliases, and those being deployed. */
export const currentUsers = (stateStore: StateStore, tenant: string): Task[] =>
  stateStore
    .tasks()
    .filter((task) => task.settings?.useSecrets !== undefined && isWithin(tenantOf(task), tenant))
    .filter(
      (task) =>
        task.staged ||
        stateStore.taskNamed(task.name, tenantOf(task))?.id === task.id ||
        stateStore.aliasesUsing(task).length > 0,
    );

export class SecretStoreService {
  readonly #deps: Dependencies;
  readonly #turns = new KeyedMutex<string>();

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  /** Applies all of a change or nothing, so that a user and its password change together. */
  change(change: SecretChange): Promise<Answer<void>> {
    return this.#turns.take(change.tenant, () => this.#change(change));
  }

  async #change({ tenant, set, removed, by, untrusted }: SecretChange): Promise<Answer<void>> {
    const { stateStore, secretService, propose, clock } = this.#deps;
    const supported = requireFeature('storedSecrets', this.#deps);
    if (!supported.ok) return supported;
    if (!isTenant(stateStore, tenant)) return unknownTenant(tenant);
    // A variable such as NODE_OPTIONS decides what a process executes.
    if (untrusted && tenant === DEFAULT_TENANT && set.length > 0 && hasTrustedOnlyNode(this.#deps))
      return conflict(
        `a secret can change what a function executes, and ${TRUSTED_ONLY}; use the scope admin`,
      );
    const sealed = await secretService.seal(`tenant ${tenant}`, set);
    if (!sealed.ok) return sealed;
    const old = stateStore.secretStores.get({ tenant });
    const secrets = new Map(old?.secrets.map((each) => [each.name, each]));
    const unknown = removed.find((name) => !secrets.delete(name));
    if (unknown !== undefined) return notFound(`${tenant} has no secret ${variableOf(unknown)}`);
    const nowMs = clock.nowMs();
    const visible = new Set(
      storesOf(stateStore, tenant).flatMap((each) => each.secrets.map(({ name }) => name)),
    );
    for (const each of sealed.value) {
      const createdAtMs = secrets.get(each.name)?.createdAtMs ?? nowMs;
      const times = { createdAtMs, ...(visible.has(each.name) && { replacedAtMs: nowMs }) };
      secrets.set(each.name, { ...each, ...times, updatedBy: by, ...(untrusted && { untrusted }) });
    }
    const store = {
      ...old,
      ...(removed.length > 0 && { removedAtMs: nowMs }),
      tenant,
      revision: (old?.revision ?? 0) + 1,
      secrets: [...secrets.values()],
    };
    const problem = problemOf(store, stateStore);
    if (problem !== null) return conflict(`${problem}; nothing was changed`);
    const outcome = await propose({ type: 'secrets-put', store });
    if (!outcome.ok) return unavailable(outcome.error);
    if (outcome.value.ok) return succeed(undefined);
    const late = problemOf(store, stateStore);
    return late === null ? fail(STALE_KEY) : conflict(`${late}; nothing was changed`);
  }
}

function problemOf(store: SecretStore, stateStore: StateStore): string | null {
  const { tenant, secrets } = store;
  const bytes = secrets.reduce((sum, { size }) => sum + size, 0);
  if (secrets.length > MAX_SECRET_VARIABLES || bytes > MAX_SECRETS_BYTES)
    return `${tenant} may store ${MAX_SECRET_VARIABLES} secrets with ${MAX_SECRETS_BYTES} bytes in total`;
  const next = withStore(stateStore, store);
  for (const task of currentUsers(stateStore, tenant)) {
    const before = missingSecrets(stateStore, task);
    const lost = missingSecrets(next, task).find((name) => !before.includes(name));
    const user = tenantOf(task) === tenant ? task.name : `${task.name} of ${tenantOf(task)}`;
    if (lost !== undefined) return `${user} uses the secret ${lost}: first deploy it without that`;
    const bounded = checkSecrets([...task.secrets, ...findUsed(next, task).map(({ secret }) => secret)]);
    if (!bounded.ok) return `${user} would exceed a limit: ${bounded.error}`;
  }
  return null;
}
