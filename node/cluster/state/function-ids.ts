/**
 * Tells a function from a deleted one of the same name. A function's id is that of one of its versions, and later
 * versions inherit it. Only a function with `calls` needs one. Needs the feature `startedRuns`.
 */
import { withTenant } from '../../../protocols/schema/callers.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { orNull } from '../../base/lib/or-null.ts';

interface Versions {
  tasks(): readonly Task[];
  versionsOf(name: string, tenant: string): readonly Task[];
}

/**
 * Replaces the id that a new version may have copied from another function.
 * @param versions the earlier ones, oldest first
 */
export function withFunctionId({ functionId: _, ...task }: Task, versions: readonly Task[]): Task {
  const newest = versions.at(-1);
  const isNeeded = newest?.functionId ?? [task, ...versions].some(({ settings }) => settings?.calls?.length);
  return newest && isNeeded ? { ...task, functionId: newest.functionId ?? newest.id } : task;
}

/**
 * Returns the id of a calling function. Its first version can call while it is still staged, as in its release command.
 * @param caller as `callerOf` writes it
 */
export function functionIdOf(state: Versions, caller: string): string | undefined {
  const { tenant, name: encoded } = withTenant(caller, '');
  const name = orNull(() => decodeURIComponent(encoded)) ?? '';
  const newest = state.versionsOf(name, tenant).at(-1);
  if (newest !== undefined) return newest.functionId ?? newest.id;
  return state.tasks().find((each) => each.staged && each.name === name && tenantOf(each) === tenant)?.id;
}
