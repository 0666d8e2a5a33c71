/** Shows and renews the entries of a function's `callers` and `calls` whose tenant was deleted. */
import { callerOf, REFERENCE_SETTINGS, type References } from '../../../protocols/schema/callers.ts';
import { type Answer, succeed } from '../../../protocols/schema/outcome.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { type Propose, unavailable } from '../propose.ts';
import type { VersionRequest } from './deploy-types.ts';

/** Returns a warning for each setting of the version that has ended entries. */
export function endedWarnings(task: Task, endedOf: (caller: string) => References): string[] {
  const ended = endedOf(callerOf({ tenant: tenantOf(task), name: task.name }));
  return REFERENCE_SETTINGS.flatMap((setting) => {
    const [first, ...others] =
      task.settings?.[setting]?.filter((each) => ended[setting].includes(each)) ?? [];
    if (first === undefined) return [];
    const more = others.length > 0 ? ` (and ${others.length} more)` : '';
    return `--${setting} ${first}${more} has ended, because its tenant was deleted: remove it, or allow a new tenant of that name with "fsched update ${task.name} --${setting} LIST"`;
  });
}

/** Only an update that names an entry renews it. A deploy may come from a job that repeats an old file. */
export async function renewReferences(
  request: VersionRequest,
  { stateStore, propose }: { stateStore: Pick<StateStore, 'endedReferences'>; propose: Propose },
): Promise<Answer<void>> {
  if (!('changes' in request)) return succeed(undefined);
  const { tenant, name, changes } = request;
  const ended = stateStore.endedReferences.of(callerOf(request));
  const callers = ended.callers.filter((entry) => changes.callers?.includes(entry));
  const calls = ended.calls.filter((entry) => changes.calls?.includes(entry));
  if (callers.length + calls.length === 0) return succeed(undefined);
  const outcome = await propose({ type: 'references-renew', references: { tenant, name, callers, calls } });
  return outcome.ok ? succeed(undefined) : unavailable(outcome.error);
}
