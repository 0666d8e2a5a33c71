/** Opens and compares the stored secrets of versions. */

import { isDeepStrictEqual } from 'node:util';
import { type Answer, conflict, fail } from '../../../protocols/schema/outcome.ts';
import { type Secret, variableOf } from '../../../protocols/schema/secret.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import type { DraftDependencies } from './draft-types.ts';

export function openSecrets(
  { id, secrets }: Pick<Task, 'id' | 'secrets'>,
  { secretService }: Pick<DraftDependencies, 'secretService'>,
): Answer<readonly Secret[]> {
  const opened = secretService.open(`task ${id}`, secrets);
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
  const removed = earlier.secrets.find((each) => !newest.secrets.some((other) => other.name === each.name));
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
