/**
 * Lambda's operations on a function run one at a time, but fsched's own API can change the function between an
 * operation's checks and its commit. So each command carries the state that was checked, and an operation whose
 * command is refused starts again. Its checks then give the right error.
 */

import { type Answer, type ApiFailure, fail, succeed } from '../../../protocols/schema/outcome.ts';
import type { QualifiedName } from '../../../protocols/schema/tenant.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { STALE_KEY } from '../access/secret-service.ts';
import type { WriteVersions } from '../functions/deploy-types.ts';
import { type Propose, unavailable } from '../propose.ts';

const MAX_ROUNDS = 5;

/** The failure of a step whose checks no longer held at its commit. The step changed nothing. */
export const CHANGED: ApiFailure = {
  code: 'CONFLICT',
  message: 'another change of the function was committed first, so nothing was changed; try again',
};

export async function repeatIfChanged<T>(step: () => Promise<Answer<T>>): Promise<Answer<T>> {
  for (let round = 0; round < MAX_ROUNDS; round++) {
    const answer = await step();
    if (answer.ok || answer.error !== CHANGED) return answer;
  }
  return fail(CHANGED);
}

/** Commits a deployment only if the function's newest version is still `ifNewest`. Null requires a new function. */
export const writeIfNewest =
  (
    { tenant, name }: QualifiedName,
    ifNewest: string | null,
    { stateStore, propose }: { readonly stateStore: StateStore; readonly propose: Propose },
  ): WriteVersions =>
  async ([task]) => {
    const hasChanged = (): boolean => (stateStore.versionsOf(name, tenant).at(-1)?.id ?? null) !== ifNewest;
    // There is no task if the newest version already has this content, so another deployment came first.
    if (task === undefined || hasChanged()) return fail(CHANGED);
    const outcome = await propose({
      type: 'task-create',
      task,
      ...(stateStore.task(task.id)?.staged && { replacesStaged: true }),
      ifNewest,
    });
    if (!outcome.ok) return unavailable(outcome.error);
    return outcome.value.ok ? succeed(undefined) : fail(hasChanged() ? CHANGED : STALE_KEY);
  };
