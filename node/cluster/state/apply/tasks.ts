/** Commands for tasks and uploaded files. */

import { withStored } from '../../../../protocols/schema/oci-image.ts';
import type { Task } from '../../../../protocols/schema/task.ts';
import { tenantOf } from '../../../../protocols/schema/tenant.ts';
import { aliasesUsing } from '../references.ts';
import type { State } from '../registry.ts';
import { EXISTS, IN_USE, NOT_FOUND, STALE } from '../results.ts';
import { missingSecrets } from '../stored-secrets.ts';
import { keyOfFunction, withEnvironment } from '../task-versions.ts';
import type { ApplyResult } from '../types.ts';
import { markDeletedFunction, markDeletedQualifier } from './deleted-names.ts';
import { detachDomains } from './domains.ts';
import { changed, type Handlers } from './handler.ts';
import { addVersion, hasNewest } from './lambda.ts';

/**
 * Returns the reason to refuse a task, or null if the task is accepted. A task may replace a staged task with the same
 * id, which is a version that is still being deployed.
 */
export function versionRefusal(state: State, task: Task): ApplyResult | null {
  const known = state.tasks.get(task.id);
  if (known !== undefined && !known.staged) return EXISTS;
  return state.clusterKeys.accepts(task.secrets) && missingSecrets(state, task).length === 0 ? null : STALE;
}

/** A later function with the same name must inherit nothing, such as a public URL. */
function afterTaskDelete(state: State, task: Task, version: number | undefined): void {
  const { tasks, lambdaResources, endedReferences } = state;
  const owner = { tenant: tenantOf(task), name: task.name };
  if (tasks.newest(keyOfFunction(owner))) {
    if (version !== undefined) markDeletedQualifier(state, { ...owner, name: `${task.name}@${version}` });
    return;
  }
  lambdaResources.delete({ tenant: owner.tenant, functionName: owner.name, alias: null });
  endedReferences.put(owner, { callers: [], calls: [] });
  // The staged version of a failed first deploy has no number. What names its function still waits for that.
  if (version !== undefined) markDeletedFunction(state, owner);
}

export const TASK_HANDLERS = {
  'task-create': (state, { task, replacesStaged, ifNewest }) => {
    if (state.tasks.get(task.id) && !replacesStaged) return EXISTS;
    const refusal = versionRefusal(state, task);
    if (refusal !== null) return refusal;
    if (!hasNewest(state, task, ifNewest)) return STALE;
    addVersion(state, task);
    return changed(state, 'tasks');
  },
  'task-delete': (state, { taskId, keepsVersions }) => {
    const task = state.tasks.get(taskId);
    if (!task) return NOT_FOUND;
    if (state.runs.active.all().some(({ spec }) => spec.taskId === taskId)) return IN_USE;
    if (aliasesUsing(state, task).length > 0) return IN_USE;
    const versions = task.staged ? [] : state.tasks.versionsOf(task.name, tenantOf(task));
    const at = versions.findIndex(({ id }) => id === taskId);
    const next = versions[at + 1];
    if (keepsVersions && next !== undefined) state.tasks.replace(next);
    state.tasks.delete(task);
    afterTaskDelete(state, task, versions[at]?.version);
    detachDomains(state);
    state.observations.drop(taskId);
    if (state.profiles.drop(taskId)) changed(state, 'profiles');
    if (state.runTimes.drop(taskId)) changed(state, 'observations');
    return changed(state, 'tasks');
  },
  'task-secrets': (state, { taskId, secrets }) => {
    const task = state.tasks.get(taskId);
    if (!task) return NOT_FOUND;
    if (!state.clusterKeys.accepts(secrets)) return STALE;
    state.tasks.replace({ ...task, secrets });
    return changed(state, 'tasks');
  },
  'task-limit': (state, { taskId, maxRunning }) => {
    const task = state.tasks.get(taskId);
    if (!task) return NOT_FOUND;
    for (const version of state.tasks.all()) {
      if (keyOfFunction(version) !== keyOfFunction(task)) continue;
      const { maxRunning: _, ...rest } = version;
      state.tasks.replace({ ...rest, ...(maxRunning !== null && { maxRunning }) });
    }
    return changed(state, 'tasks');
  },
  'task-environment': (state, { taskId, environment }) => {
    const task = state.tasks.get(taskId);
    if (!task) return NOT_FOUND;
    const next = withEnvironment(task, environment);
    if (next === null) return STALE;
    state.tasks.replace(next);
    return changed(state, 'tasks');
  },
  'task-image-stored': (state, { taskId, architectures }) => {
    const task = state.tasks.get(taskId);
    if (task?.deployment?.image === undefined) return NOT_FOUND;
    const image = withStored(task.deployment.image, architectures);
    state.tasks.replace({ ...task, deployment: { ...task.deployment, image } });
    return changed(state, 'tasks');
  },
  'observations-put': (state, { observations }) => {
    for (const each of observations) if (state.tasks.get(each.taskId)) state.observations.put(each);
    return changed(state, 'observations');
  },
  'file-put': (state, command) => {
    state.files.put(command.file);
    return changed(state, 'tasks');
  },
  'file-delete': (state, command) => (state.files.delete(command) ? changed(state, 'tasks') : NOT_FOUND),
  'files-expire': (state, command) => {
    state.files.deleteWhere(
      (file) => file.uploadedAtMs < command.uploadedBeforeMs && !state.arrays.needsFile(file),
    );
    return changed(state, 'tasks');
  },
} satisfies Partial<Handlers>;
