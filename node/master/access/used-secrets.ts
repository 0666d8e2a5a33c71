/** Opens the stored secrets that a version names. */
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import type { Secret } from '../../../protocols/schema/secret.ts';
import { setSecretAdvice } from '../../../protocols/schema/stage.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { findUsed, missingSecrets, type SecretTables } from '../../cluster/state/stored-secrets.ts';
import type { SecretService } from './secret-service.ts';

export interface UsedSecretsReader {
  readonly stateStore: SecretTables;
  readonly secretService: Pick<SecretService, 'open'>;
}

type User = Pick<Task, 'name' | 'tenant' | 'settings'>;

/** Returns null if all the secrets that a version names exist. */
export function describeMissing(tables: SecretTables, task: User): string | null {
  const missing = missingSecrets(tables, task);
  const tenant = tenantOf(task);
  const advice = setSecretAdvice(missing[0] ?? '', tenant, tables.tenants.get(tenant)?.stage);
  return missing.length === 0
    ? null
    : `${task.name} uses secrets that are not set: ${missing.join(', ')}; ${advice}`;
}

/** Leaves out those that do not exist. */
export function openUsed(
  task: User,
  { stateStore, secretService }: UsedSecretsReader,
): Outcome<Secret[], { readonly code: string; readonly message: string }> {
  const secrets: Secret[] = [];
  for (const { store, secret } of findUsed(stateStore, task)) {
    const opened = secretService.open(`tenant ${store.tenant}`, [secret]);
    if (!opened.ok) return fail(opened.error);
    secrets.push(...opened.value);
  }
  return succeed(secrets);
}

/** Whether output from this time on may quote a value that the store no longer has, and that cannot be hidden. */
export const hasRotatedSince = (tables: SecretTables, task: User, sinceMs: number): boolean =>
  missingSecrets(tables, task).length > 0 ||
  findUsed(tables, task).some(
    ({ secret }) => secret.replacedAtMs !== undefined && secret.replacedAtMs >= sinceMs,
  );
