/** Deletes a task with its profiles and run times. Its finished runs stay listed. */

import { referenceOf } from '../../../protocols/schema/alias.ts';
import { type Answer, conflict, fail, succeed } from '../../../protocols/schema/outcome.ts';
import type { Run } from '../../../protocols/schema/run.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { SecretTables } from '../../cluster/state/stored-secrets.ts';
import { userOf } from '../../cluster/state/volumes.ts';
import { describeMissing } from '../access/used-secrets.ts';
import { type Propose, unavailable } from '../propose.ts';
import { revivedBy } from './lost-volumes.ts';
import { hasSameSecrets } from './version-secrets.ts';

/**
 * The maximum rounds of cancelling runs and retrying the deletion. A client may submit runs as fast as they are
 * cancelled.
 */
const MAX_ROUNDS = 5;
/** Runs are cancelled in batches, so that a long queue does not starve other proposals. */
const CANCEL_BATCH_SIZE = 64;

export interface DeleteTaskDependencies {
  readonly stateStore: SecretTables &
    Pick<StateStore, 'task' | 'activeRuns' | 'aliasesUsing' | 'versionsOf' | 'tasks' | 'taskNamed'>;
  readonly propose: Propose;
  readonly cancel: (runId: string) => Promise<Answer<Run>>;
  readonly clock: Pick<Clock, 'nowMs'>;
}

export interface DeletedTask {
  readonly task: Task;
  /** The ids of the runs that the deletion cancelled. */
  readonly cancelledRuns: readonly string[];
}

/** A volume belongs to one function, and the version that would serve again may have had it before another did. */
function requireOwnVolumes(stateStore: DeleteTaskDependencies['stateStore'], task: Task): Answer<void> {
  const tenant = tenantOf(task);
  const revived = revivedBy(task.id, stateStore.versionsOf(task.name, tenant));
  for (const { name } of revived?.settings?.volumes ?? []) {
    const user = userOf({ tenant, name }, stateStore.tasks(), (each) =>
      stateStore.taskNamed(each.name, tenant),
    );
    if (user !== undefined && user.name !== task.name)
      return conflict(
        `${task.name}@${revived?.version} would serve again, but its volume ${name} now belongs to the function ${user.name}: delete that version first`,
      );
  }
  return succeed(undefined);
}

/**
 * Fails if an alias points to the version, or if the one before it cannot serve. `force` does not override this check,
 * so the check is made before any run is cancelled.
 */
export function requireNoAlias(stateStore: DeleteTaskDependencies['stateStore'], id: string): Answer<void> {
  const task = stateStore.task(id);
  const names = task ? stateStore.aliasesUsing(task).map(referenceOf) : [];
  if (names.length === 0)
    return task
      ? (revivalRefusal(stateStore, task) ?? requireOwnVolumes(stateStore, task))
      : succeed(undefined);
  const message = `task ${id} is in use by ${names.join(', ')}; move or delete the alias first ("fsched alias")`;
  return fail({ code: 'CONFLICT', message });
}

/** Deleting the newest version makes the previous one serve as it was stored, unlike a rollback. */
function revivalRefusal(stateStore: DeleteTaskDependencies['stateStore'], task: Task): Answer<never> | null {
  const revived = revivedBy(task.id, stateStore.versionsOf(task.name, tenantOf(task)));
  if (revived === undefined) return null;
  const missing = describeMissing(stateStore, revived);
  if (missing !== null) return conflict(`version ${revived.version} would serve again, but ${missing}`);
  const opens = revived.settings?.url === 'public' && task.settings?.url !== 'public';
  return opens || !hasSameSecrets(revived, task)
    ? conflict(
        `${task.name}@${revived.version} would serve again, with ${opens ? 'a public URL' : 'earlier secrets'}: use "fsched rollback ${task.name}" instead, or delete the earlier versions first`,
      )
    : null;
}

/** An asynchronous event was accepted for the function, so it becomes a failed event, which can be replayed. */
async function cancelForDeletion(
  run: Run,
  { propose, cancel, clock }: DeleteTaskDependencies,
): Promise<Answer<Run>> {
  const { id: runId, asyncEvent } = run.spec;
  if (asyncEvent === undefined) return cancel(runId);
  const outcome = await propose({ type: 'run-cancel', runId, atMs: clock.nowMs(), forDeletion: true });
  if (!outcome.ok) return unavailable(outcome.error);
  return outcome.value.ok ? succeed(run) : conflict(`run ${runId} has already finished`);
}

/** Deletes a task. With `force`, its queued and running runs are cancelled. Otherwise they block the deletion. */
export async function deleteTask(
  { id, force }: { readonly id: string; readonly force: boolean },
  dependencies: DeleteTaskDependencies,
): Promise<Answer<DeletedTask>> {
  const { stateStore, propose, clock } = dependencies;
  const cancelledRuns: string[] = [];
  const activeRuns = () => stateStore.activeRuns().filter(({ spec }) => spec.taskId === id);
  for (let round = 0; round < MAX_ROUNDS; round++) {
    const task = stateStore.task(id);
    if (!task) return fail({ code: 'NOT_FOUND', message: `there is no task "${id}"; GET /tasks lists them` });
    const unused = requireNoAlias(stateStore, id);
    if (!unused.ok) return unused;
    for (let active = activeRuns(); force && active.length > 0; active = active.slice(CANCEL_BATCH_SIZE)) {
      const answers = await Promise.all(
        active.slice(0, CANCEL_BATCH_SIZE).map((run) => cancelForDeletion(run, dependencies)),
      );
      for (const answer of answers) {
        if (answer.ok) cancelledRuns.push(answer.value.spec.id);
        // The run may have finished in the meantime.
        else if (answer.error.code !== 'CONFLICT' && answer.error.code !== 'NOT_FOUND') return answer;
      }
    }
    const outcome = await propose({
      type: 'task-delete',
      taskId: id,
      atMs: clock.nowMs(),
      keepsVersions: true,
    });
    if (!outcome.ok) return unavailable(outcome.error);
    if (outcome.value.ok) return succeed({ task, cancelledRuns });
    if (outcome.value.code === 'IN_USE' && !force && activeRuns().length > 0) break;
  }
  const count = activeRuns().length;
  const advice = force
    ? 'new runs arrived as fast as they were cancelled: stop the client that submits them, and try again'
    : 'wait until they have finished, or cancel them too (force=true, --force)';
  return fail({ code: 'CONFLICT', message: `${count} runs of task ${id} are queued or running; ${advice}` });
}
