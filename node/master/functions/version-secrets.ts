/** Opens and compares the stored secrets of versions. */

import { isDeepStrictEqual } from 'node:util';
import { ENDPOINT_VARIABLES } from '../../../protocols/schema/event-source-mapping.ts';
import type { CodeBuild } from '../../../protocols/schema/function.ts';
import type { SettingsPatch } from '../../../protocols/schema/function-config.ts';
import { type Answer, badRequest, conflict, fail, succeed } from '../../../protocols/schema/outcome.ts';
import { type Secret, variableOf } from '../../../protocols/schema/secret.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { findUsed, type SecretTables, secretNamesOf, usedNames } from '../../cluster/state/stored-secrets.ts';
import { describeMissing, openUsed, type UsedSecretsReader } from '../access/used-secrets.ts';
import { requireFeature } from '../cluster/feature-level.ts';
import { hashOf } from './build-products.ts';
import { isNamed } from './deploy-changes.ts';
import type { VersionRequest } from './deploy-types.ts';
import type { DraftDependencies } from './draft-types.ts';

export function openSecrets(
  { id, secrets }: Pick<Task, 'id' | 'secrets'>,
  { secretService }: Pick<DraftDependencies, 'secretService'>,
): Answer<readonly Secret[]> {
  return asAnswer(secretService.open(`task ${id}`, secrets));
}

/** Returns a future version's own secrets, and the stored ones that it uses. */
export function withUsedSecrets(
  task: Task,
  own: readonly Secret[],
  deps: UsedSecretsReader,
): Answer<readonly Secret[]> {
  const used = asAnswer(openUsed(task, deps));
  return used.ok ? succeed([...own, ...used.value]) : used;
}

function asAnswer(opened: ReturnType<typeof openUsed>): Answer<readonly Secret[]> {
  if (opened.ok) return opened;
  const { code, message } = opened.error;
  return fail(
    code === 'NO_KEY'
      ? { code: 'UNAVAILABLE', message, retryAfterSeconds: 2 }
      : { code: 'CONFLICT', message },
  );
}

/** Identifies each secret's value by the version that was given it. A comparison of values could confirm a guess. */
export const secretOrigins = ({ id, secretsFrom = id, secrets }: Task): string[] =>
  secrets.map(({ name }) => `${secretsFrom} ${name}`).sort();

export const hasSameSecrets = (one: Task, other: Task): boolean =>
  isDeepStrictEqual(secretOrigins(one), secretOrigins(other));

/**
 * Checks that the code of `earlier` may run with the secrets of `newest`. A secret that was removed never returns,
 * and the code must not run without it, because a handler may check its key only if that is set.
 * @param mayKeepSecrets whether the caller could read the secrets anyway
 */
export function checkRollback(earlier: Task, newest: Task, mayKeepSecrets: boolean): Answer<never> | null {
  const { name } = earlier;
  const removed = earlier.secrets.find((each) => !secretNamesOf(newest).includes(each.name));
  if (removed !== undefined) {
    const variable = variableOf(removed.name);
    const flag = variable === null ? `--secret ${removed.name}` : `--secret-env ${variable}`;
    return conflict(
      `that version of ${name} had the secret ${variable ?? removed.name}, which was removed since: first run "fsched update ${name} ${flag}=FILE"`,
    );
  }
  if (mayKeepSecrets || hasSameSecrets(earlier, newest)) return null;
  return fail({
    code: 'FORBIDDEN',
    message: `${name} got its secrets after that version, whose code could reveal them: use a token with the scope deploy`,
  });
}

/** A rollback keeps the stored secrets that have replaced own secrets of the earlier version. */
export function usesAfterRollback(earlier: Task, newest: Task): SettingsPatch {
  const own = earlier.secrets.map(({ name }) => variableOf(name));
  const moved = usedNames(newest).filter((name) => own.includes(name));
  return moved.length === 0 ? {} : { use_secrets: [...usedNames(earlier), ...moved] };
}

/**
 * Checks that a request may give a future version the stored secrets that it names, and that they exist.
 * @param kept the parts of the request that come from the previous version
 */
export function checkUsedSecrets(
  task: Task,
  request: VersionRequest,
  kept: readonly string[],
  deps: DraftDependencies,
): Answer<void> {
  const names = usedNames(task);
  if (names.length === 0) return succeed(undefined);
  const supported = requireFeature('storedSecrets', deps);
  if (!supported.ok) return supported;
  const isUpdate = 'changes' in request;
  // An earlier version can be called, and gets the present values. So its copy reveals nothing more.
  if (!request.mayKeepSecrets && !(isUpdate && request.from !== undefined))
    return fail({
      code: 'FORBIDDEN',
      message: `${task.name} uses stored secrets, which its code could reveal: use a token with the scope deploy`,
    });
  const given = [
    ...(request.secrets ?? [])
      .map(({ name }) => variableOf(name))
      .filter((name) => !kept.includes(`secret_environment.${name}`)),
    ...Object.keys((isUpdate && request.changes.environment) || {}),
  ];
  const twice = names.find((name) => given.includes(name));
  if (twice !== undefined)
    return badRequest(
      `${task.name} gets ${twice} from the stored secrets: change it with "fsched secret set", or remove it from use_secrets`,
    );
  // These decide where the daemon connects, which network rules judge when a version is stored.
  const endpoint = names.find((name) => ENDPOINT_VARIABLES.includes(name));
  if (endpoint !== undefined) return badRequest(`${endpoint} cannot be a stored secret: give it with --env`);
  if (task.deployment === undefined)
    return badRequest(`${task.name} was uploaded and not deployed, so it cannot use stored secrets`);
  const missing = describeMissing(deps.stateStore, task);
  return missing === null ? succeed(undefined) : conflict(missing);
}

/** Changes when a stored secret of the build is set again. It is no hash of the values, which could be guessed. */
export function secretsStamp(task: Task, tables: SecretTables): Pick<CodeBuild, 'secretsSet'> {
  const set = findUsed(tables, task)
    .filter(({ secret }) => task.settings?.buildSecrets?.some((name) => isNamed(secret, name)))
    .map(({ store, secret }) => [store.tenant, secret.name, secret.replacedAtMs ?? secret.createdAtMs]);
  return set.length === 0 ? {} : { secretsSet: hashOf('secrets', set) };
}
