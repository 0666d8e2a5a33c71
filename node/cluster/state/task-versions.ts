/**
 * Tasks with the same name are the versions of one function, numbered from 1 in upload order. A task stores its
 * version number only if its position would give the wrong number, for example after an earlier version was deleted.
 * Pure.
 */
import { type BuiltEnvironment, MAX_PLATFORMS } from '../../../protocols/schema/function.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';

/** Identifies a function by tenant and name. The separator is safe because tenant names contain no line break. */
export type FunctionKey = `${string}\n${string}`;
/**
 * Returns the key of a task's function. A staged task (a version that is still being deployed) gets a special key, so
 * that lookups by tenant and name do not find it.
 */
export const keyOfFunction = (task: Pick<Task, 'name' | 'tenant' | 'staged'>): FunctionKey =>
  `${task.staged ? 'staged ' : ''}${tenantOf(task)}\n${task.name}`;
export const nameOfFunction = (key: FunctionKey): string => key.slice(key.indexOf('\n') + 1);

/** Adds the version number to each task. The tasks must be in creation order. */
export function numbered(tasks: readonly Task[]): readonly (Task & { readonly version: number })[] {
  const last = new Map<string, number>();
  return tasks.map((task) => {
    const key = keyOfFunction(task);
    const version = task.version ?? (last.get(key) ?? 0) + 1;
    last.set(key, version);
    return { ...task, version };
  });
}

/** Parses NAME@VERSION; null if the text has another form. */
export function parseVersion(text: string): { readonly name: string; readonly version: number } | null {
  const [, name, version] = /^(.+)@([1-9]\d{0,8})$/s.exec(text) ?? [];
  return name === undefined ? null : { name, version: Number(version) };
}

/**
 * Returns the task with an environment added for another platform. Returns null if the task has no dependencies or
 * already has an environment for that platform.
 */
export function withEnvironment(task: Task, environment: BuiltEnvironment): Task | null {
  const { deployment } = task;
  const dependencies = deployment?.dependencies;
  if (!dependencies || dependencies.environments.some(({ platform }) => platform === environment.platform))
    return null;
  const environments = [...dependencies.environments, environment].slice(-MAX_PLATFORMS);
  return { ...task, deployment: { ...deployment, dependencies: { ...dependencies, environments } } };
}
