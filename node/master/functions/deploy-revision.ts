/** Decides which runtime revision a new version gets. Pure. */
import { isServer } from '../../../protocols/schema/function.ts';
import { hasBehaviour, LATEST_REVISION, revisionOf } from '../../../protocols/schema/runtime-revision.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { VersionRequest } from './deploy-types.ts';

type Versions = Pick<StateStore, 'task' | 'taskNamed'>;

/** The version that an update or a rollback starts from, or that a deploy replaces. */
export const baseOf = (request: VersionRequest, name: string, stateStore: Versions): Task | undefined =>
  'changes' in request && request.from !== undefined
    ? stateStore.task(request.from)
    : stateStore.taskNamed(name, request.tenant);

/** Whether the function becomes a server or an image, which need a writable layer that its revision lacks. */
const outgrows = (base: Task, { settings }: Task): boolean =>
  (settings?.serve ?? settings?.image) !== undefined &&
  !isServer(base) &&
  base.deployment?.image === undefined &&
  !hasBehaviour(base, 'writableLayer');

/** New code gets the latest revision. An update or a rollback of stored code keeps the revision of that code. */
export function withRevision(task: Task, request: VersionRequest, stateStore: Versions): Task {
  if (task.deployment === undefined) return task;
  const base = baseOf(request, task.name, stateStore);
  const isKept =
    'changes' in request &&
    base?.deployment !== undefined &&
    (request.code?.sha256 ?? base.sha256) === base.sha256 &&
    !outgrows(base, task);
  return {
    ...task,
    deployment: { ...task.deployment, revision: isKept ? revisionOf(base) : LATEST_REVISION },
  };
}

export function revisionWarnings(previous: Task | undefined, task: Task): string[] {
  const from = previous?.deployment?.revision ?? LATEST_REVISION;
  return from < (task.deployment?.revision ?? 0)
    ? [
        `the previous version ran as in an earlier release (runtime revision ${from}); "fsched rollback ${task.name}" returns to it`,
      ]
    : [];
}
