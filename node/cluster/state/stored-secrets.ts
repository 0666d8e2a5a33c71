/** Finds the stored secrets that versions name. The state machine uses this, so a change needs a feature. Pure. */
import { secretNameOf, variableOf } from '../../../protocols/schema/secret.ts';
import type { SecretStore, StoredSecret } from '../../../protocols/schema/secret-store.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { parentOf, type Tenant, tenantOf } from '../../../protocols/schema/tenant.ts';

export interface SecretTables {
  readonly tenants: { get(name: string): Pick<Tenant, 'stage'> | undefined };
  readonly secretStores: { get(key: Pick<SecretStore, 'tenant'>): SecretStore | undefined };
}

export interface FoundSecret {
  readonly store: SecretStore;
  readonly secret: StoredSecret;
}

type User = Pick<Task, 'tenant' | 'settings'>;

export const usedNames = ({ settings }: Pick<Task, 'settings'>): readonly string[] =>
  settings?.useSecrets ?? [];

/** The names of a version's own secrets and of the stored ones that it uses, as a program gets them. */
export const secretNamesOf = (task: Pick<Task, 'secrets' | 'settings'>): string[] => [
  ...task.secrets.map(({ name }) => name),
  ...usedNames(task).map(secretNameOf),
];

/** A preview falls back on the secrets that all previews share. Nothing else inherits any. */
export function storesOf({ tenants, secretStores }: SecretTables, tenant: string): SecretStore[] {
  const shared = tenants.get(tenant)?.stage?.branch === undefined ? undefined : parentOf(tenant);
  return [tenant, shared].flatMap((each) => (each && secretStores.get({ tenant: each })) || []);
}

/** Returns the stored secrets that a version gets. Those that do not exist are left out. */
export function findUsed(tables: SecretTables, task: User): FoundSecret[] {
  if (usedNames(task).length === 0) return [];
  const wanted = new Set(usedNames(task).map(secretNameOf));
  return storesOf(tables, tenantOf(task)).flatMap((store) =>
    store.secrets.flatMap((secret) => (wanted.delete(secret.name) ? { store, secret } : [])),
  );
}

export function missingSecrets(tables: SecretTables, task: User): string[] {
  const found = new Set(findUsed(tables, task).map(({ secret }) => variableOf(secret.name)));
  return usedNames(task).filter((name) => !found.has(name));
}

/** The tables as they would be with another revision of one store. */
export const withStore = ({ tenants, secretStores }: SecretTables, store: SecretStore): SecretTables => ({
  tenants,
  secretStores: { get: (key) => (key.tenant === store.tenant ? store : secretStores.get(key)) },
});
