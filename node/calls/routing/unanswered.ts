/**
 * The versions that failed the check of their deploy on this node, and have served no call or run since. Unlike call
 * statistics, an entry does not expire, so a broken function that nobody calls keeps its health. A restart of this node
 * forgets it.
 */
import type { CallSummary, NodeStats } from '../../../protocols/schema/function-activity.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { isWithin, tenantOf } from '../../../protocols/schema/tenant.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';

/** Shorter than the time for which nodes retain their statistics, so that no successful call is missed. */
export const UNANSWERED_REVIEW_MS = 5 * 60_000;

export const hasSucceeded = ({ calls, errors }: Pick<CallSummary, 'calls' | 'errors'>): boolean =>
  calls > errors;

export interface UnansweredDependencies {
  readonly stateStore: Pick<StateStore, 'task' | 'taskNamed' | 'finishedRuns'>;
  /** The recent calls of each version of the task's function, on all nodes. */
  readonly callsOf: (
    task: Task,
  ) => Promise<readonly (Pick<CallSummary, 'calls' | 'errors'> & { readonly taskId: string })[]>;
}

export class UnansweredVersions {
  readonly #deps: UnansweredDependencies;
  /** By task id. */
  readonly #problems = new Map<string, string>();

  constructor(dependencies: UnansweredDependencies) {
    this.#deps = dependencies;
  }

  /** @param problem null if the version has answered */
  record(taskId: string, problem: string | null): void {
    if (problem === null) this.#problems.delete(taskId);
    else this.#problems.set(taskId, problem);
  }

  has(taskId: string): boolean {
    return this.#problems.has(taskId);
  }

  /** Returns the entry of the newest version of the task's function. */
  of(task: Task): NodeStats['unanswered'] {
    const taskId = this.#deps.stateStore.taskNamed(task.name, tenantOf(task))?.id ?? '';
    if (this.has(taskId) && this.#hasServedRun(taskId)) this.#problems.delete(taskId);
    const problem = this.#problems.get(taskId);
    return problem === undefined ? undefined : { taskId, problem };
  }

  /** Returns the newest versions with an entry, of the tenant `within`, or of all tenants if that is null. */
  versions(within: string | null): Task[] {
    return [...this.#problems.keys()]
      .flatMap((taskId) => this.#deps.stateStore.task(taskId) ?? [])
      .filter((task) => this.of(task)?.taskId === task.id)
      .filter((task) => within === null || isWithin(tenantOf(task), within));
  }

  /** Drops the entries of deleted versions, and of those that have served a call on any node. */
  async review(): Promise<void> {
    const { stateStore, callsOf } = this.#deps;
    for (const taskId of this.#problems.keys())
      if (stateStore.task(taskId) === undefined) this.#problems.delete(taskId);
    for (const task of this.versions(null))
      if ((await callsOf(task)).some((each) => each.taskId === task.id && hasSucceeded(each)))
        this.#problems.delete(task.id);
  }

  #hasServedRun(taskId: string): boolean {
    return Iterator.from(this.#deps.stateStore.finishedRuns()).some(
      ({ spec, state }) => spec.taskId === taskId && spec.purpose === 'run' && state === 'succeeded',
    );
  }
}
