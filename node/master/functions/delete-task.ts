/** Takes a task out of the cluster: its row, its profiles and the times of its runs. Its runs that are over stay listed. */
import { referenceOf } from '../../../protocols/schema/alias.ts';
import { type Answer, fail, succeed } from '../../../protocols/schema/outcome.ts';
import type { Run } from '../../../protocols/schema/run.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import type { Clock } from '../../lib/ports.ts';
import type { StateStore } from '../../state/state-store.ts';
import { type Propose, unavailable } from '../propose.ts';

/** Whoever starts runs as fast as they are cancelled is to be stopped first. */
const MAX_ROUNDS = 5;
/** Cancelled at a time, so that a long queue leaves room for the proposals of others. */
const AT_ONCE = 64;

export interface DeleteTaskDependencies {
  readonly stateStore: Pick<StateStore, 'task' | 'activeRuns' | 'aliasesUsing'>;
  readonly propose: Propose;
  readonly cancel: (runId: string) => Promise<Answer<Run>>;
  readonly clock: Pick<Clock, 'nowMs'>;
}

export interface DeletedTask {
  readonly task: Task;
  /** Ids of the runs that were cancelled for it. */
  readonly cancelledRuns: readonly string[];
}

/** Not even `force` deletes a version that an alias points to, so this is checked before anything is cancelled. */
export function requireNoAlias(stateStore: DeleteTaskDependencies['stateStore'], id: string): Answer<void> {
  const task = stateStore.task(id);
  const names = task ? stateStore.aliasesUsing(task).map(referenceOf) : [];
  if (names.length === 0) return succeed(undefined);
  const message = `task ${id} is in use by ${names.join(', ')}; move or delete the alias first ("fsched alias")`;
  return fail({ code: 'CONFLICT', message });
}

/** @param request `force`: runs that wait or run are cancelled, rather than keep the task */
export async function deleteTask(
  { id, force }: { readonly id: string; readonly force: boolean },
  { stateStore, propose, cancel, clock }: DeleteTaskDependencies,
): Promise<Answer<DeletedTask>> {
  const cancelledRuns: string[] = [];
  const activeRuns = () => stateStore.activeRuns().filter(({ spec }) => spec.taskId === id);
  for (let round = 0; round < MAX_ROUNDS; round++) {
    const task = stateStore.task(id);
    if (!task) return fail({ code: 'NOT_FOUND', message: `there is no task "${id}"; GET /tasks lists them` });
    const unused = requireNoAlias(stateStore, id);
    if (!unused.ok) return unused;
    for (let active = activeRuns(); force && active.length > 0; active = active.slice(AT_ONCE)) {
      const answers = await Promise.all(active.slice(0, AT_ONCE).map(({ spec }) => cancel(spec.id)));
      for (const answer of answers) {
        if (answer.ok) cancelledRuns.push(answer.value.spec.id);
        // It may have ended by itself meanwhile.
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
