/** Tasks as the API shows them: with their version numbers, and without those that a deploy has only staged. */

import { isSuperseded, type LambdaResource } from '../../../protocols/schema/lambda.ts';
import { type Answer, succeed } from '../../../protocols/schema/outcome.ts';
import type { Profile, Task } from '../../../protocols/schema/task.ts';
import { type QualifiedName, tenantOf } from '../../../protocols/schema/tenant.ts';
import type { DriftView } from '../../../protocols/schema/views.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { numbered } from '../../cluster/state/task-versions.ts';
import { resolveFunction } from '../../master/names.ts';
import { taskEvidence, viewDrift } from '../../master/sizing/way-planner.ts';

export interface TaskView {
  readonly task: Task;
  readonly profiles: readonly Profile[];
  /** How the task's recent runs deviate from the task's benchmark profiles. Null while the runs match the profiles. */
  readonly drift: DriftView | null;
  /** The function's configuration from the Lambda API. */
  readonly lambdaResource?: LambdaResource;
}

const withVersion = (stateStore: StateStore, stored: Task): Task =>
  stateStore.versionsOf(stored.name, tenantOf(stored)).find(({ id }) => id === stored.id) ?? stored;

export const listTasks = (stateStore: StateStore): readonly Task[] =>
  numbered(stateStore.tasks().filter((task) => !task.staged && !isSuperseded(task)));

/** Resolves NAME, NAME@VERSION or NAME@ALIAS. An alias resolves to its main version, not its canary. */
export function findFunction(stateStore: StateStore, name: QualifiedName): Answer<Task> {
  const found = resolveFunction(stateStore, name);
  return found.ok ? succeed(withVersion(stateStore, found.value)) : found;
}

export function viewTask(stateStore: StateStore, stored: Task, nowMs: number): TaskView {
  const task = withVersion(stateStore, stored);
  const { drift } = taskEvidence(stateStore, task, nowMs);
  const key = { tenant: tenantOf(task), functionName: task.name, alias: null };
  const lambdaResource = stateStore.lambdaResources.get(key);
  return { task, profiles: stateStore.profiles(task.id), drift: viewDrift(drift), lambdaResource };
}
