/** As in the CLI and the API, NAME@VERSION is one version of a function and a bare NAME is its newest version. */

import { computed } from '@preact/signals';
import type { Run, Task } from '../../../client/index.ts';
import { functionKey } from '../../base/lib/function-reference.ts';
import { caller, tasks } from './state.ts';

export const versionedName = ({ name, version }: Task): string => `${name}@${version}`;

/** The versions of each function, keyed by `functionKey`, newest first. */
export const versions = computed(() =>
  Map.groupBy(
    tasks.value.toSorted((a, b) => a.name.localeCompare(b.name) || b.version - a.version),
    functionKey,
  ),
);

export const newestVersions = computed(() => [...versions.value.values()].flatMap((all) => all.slice(0, 1)));

export const ownTenant = computed(() => caller.value?.tenant ?? 'default');

const tasksById = computed(() => new Map(tasks.value.map((task) => [task.task_id, task])));

/** Finds a task by id, or by NAME or NAME@VERSION in the caller's tenant. */
export const findTask = (wanted: string): Task | undefined =>
  tasksById.value.get(wanted) ??
  versions.value.get(functionKey({ tenant: ownTenant.value, name: wanted }))?.[0] ??
  tasks.value.find((task) => task.tenant === ownTenant.value && versionedName(task) === wanted);

/** Names the tenant unless it is the caller's, because other tenants can have a function of the same name. */
export function taskLabel(id: string | null, fallback: string): string {
  const task = tasksById.value.get(id ?? '');
  if (task === undefined) return fallback;
  return task.tenant === ownTenant.value ? versionedName(task) : `${versionedName(task)} (${task.tenant})`;
}

export const runLabel = ({ task_id, function_name, purpose }: Run): string =>
  taskLabel(task_id, function_name ?? (purpose === 'build' ? 'dependencies' : 'deleted function'));

/** Returns the headers that select the function's tenant, because a function name resolves only within that tenant. */
export const headersFor = ({ tenant }: Pick<Task, 'tenant'>): Readonly<Record<string, string>> => ({
  'fsched-tenant': tenant,
});
