/** Opens and checks the stored secrets that a version names. */
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import {
  MAX_SECRET_VARIABLES,
  MAX_SECRETS,
  MAX_SECRETS_BYTES,
  type SealedSecret,
  type Secret,
  variableOf,
} from '../../../protocols/schema/secret.ts';
import { setSecretAdvice } from '../../../protocols/schema/stage.ts';
import { MAX_VARIABLES_BYTES, type Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import {
  findUsed,
  missingSecrets,
  type SecretTables,
  storesOf,
  usedNames,
} from '../../cluster/state/stored-secrets.ts';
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
  usedNames(task).length > 0 &&
  [
    ...storesOf(tables, tenantOf(task)).map(({ removedAtMs }) => removedAtMs),
    ...findUsed(tables, task).map(({ secret }) => secret.replacedAtMs),
  ].some((atMs) => atMs !== undefined && atMs >= sinceMs);

type Sized = Pick<SealedSecret, 'name' | 'size'>;

/** Checks the limits on all secrets of a version together, because updates can add secrets in several requests. */
export function checkSecrets(secrets: readonly Sized[]): Outcome<void, string> {
  const { files = [], variables = [] } = Object.groupBy(secrets, ({ name }) =>
    variableOf(name) === null ? 'files' : 'variables',
  );
  const bytes = (list: readonly Sized[]): number => list.reduce((sum, { size }) => sum + size, 0);
  if (files.length > MAX_SECRETS || bytes(files) > MAX_SECRETS_BYTES)
    return fail(`a function may have ${MAX_SECRETS} secrets with ${MAX_SECRETS_BYTES} bytes in total`);
  if (variables.length > MAX_SECRET_VARIABLES || bytes(variables) > MAX_VARIABLES_BYTES)
    return fail(
      `a function may have ${MAX_SECRET_VARIABLES} secret variables with ${MAX_VARIABLES_BYTES} bytes in total`,
    );
  return succeed(undefined);
}
