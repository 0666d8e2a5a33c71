/** Finds the stored secrets that an update or a rollback passes to the new version. */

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

/**
 * Checks that the code of `earlier` may run with the secrets of `newest`. A secret that was removed never returns,
 * and the code must not run without it, because a handler may check its key only if that is set.
 * @param mayKeepSecrets whether the caller could read the secrets anyway
 */
export function checkRollback(earlier: Task, newest: Task, mayKeepSecrets: boolean): Answer<never> | null {
  const { name } = earlier;
  const lacks = ({ secrets }: Task, wanted: Pick<Secret, 'name'>): boolean =>
    !secrets.some((each) => each.name === wanted.name);
  const removed = earlier.secrets.find((each) => lacks(newest, each));
  if (removed !== undefined) {
    const variable = variableOf(removed.name);
    const flag = variable === null ? `--secret ${removed.name}` : `--secret-env ${variable}`;
    return conflict(
      `that version of ${name} had the secret ${variable ?? removed.name}, which was removed since: first run "fsched update ${name} ${flag}=FILE"`,
    );
  }
  // Values are not compared, because the answer would then confirm a guessed secret.
  const hadAll =
    !newest.secrets.some((each) => lacks(earlier, each)) &&
    (earlier.secretsFrom ?? earlier.id) === (newest.secretsFrom ?? newest.id);
  if (mayKeepSecrets || hadAll || newest.secrets.length === 0) return null;
  return fail({
    code: 'FORBIDDEN',
    message: `${name} got its secrets after that version, whose code could reveal them: use a token with the scope deploy`,
  });
}
