/**
 * Counts each function's concurrent runs across the cluster and checks them against its limit. All versions of a
 * function count together, because a limit protects a resource that they share, such as a database. Builds do not
 * use that resource, so they do not count.
 */

import type { Task } from '../../../../protocols/schema/task.ts';
import { type FunctionKey, keyOfFunction, nameOfFunction } from '../../../cluster/state/task-versions.ts';
import { Tally } from '../capacity/tally.ts';
import type { Demand } from '../demand.ts';

type Counted = Pick<Demand, 'taskId'> & Partial<Pick<Demand, 'purpose'>>;

export interface ConcurrencyLimitsDependencies {
  readonly stateStore: {
    readonly task: (id: string) => Pick<Task, 'name' | 'tenant'> | undefined;
    readonly maxRunning: (key: FunctionKey) => number | null;
  };
}

export class ConcurrencyLimits {
  readonly #stateStore: ConcurrencyLimitsDependencies['stateStore'];
  readonly #running = new Tally<FunctionKey>();
  /** Function keys, memoized by the immutable task record, because each run needs its function's key several times. */
  readonly #keys = new WeakMap<object, FunctionKey>();

  constructor({ stateStore }: ConcurrencyLimitsDependencies) {
    this.#stateStore = stateStore;
  }

  /** Counts a committed or pending placement. */
  hold(spec: Counted & Pick<Demand, 'id'>, runs = 1): void {
    const key = this.#keyOf(spec);
    if (key !== null) this.#running.hold(spec.id, key, runs);
  }

  release(runId: string): void {
    this.#running.release(runId);
  }

  /** The key of the run's function; null if the function has no limit. */
  limited(spec: Counted): FunctionKey | null {
    const key = this.#keyOf(spec);
    return key !== null && this.#stateStore.maxRunning(key) !== null ? key : null;
  }

  /**
   * Returns how many more runs of the function may start. The result is negative if the limit was lowered below the
   * number of runs in progress.
   */
  room(key: FunctionKey): number {
    return (this.#stateStore.maxRunning(key) ?? Number.POSITIVE_INFINITY) - this.#running.of(key);
  }

  isFull(key: FunctionKey): boolean {
    return this.room(key) <= 0;
  }

  /** Why the limit blocks this run, regardless of free capacity; null if it may start. */
  obstacle(spec: Counted): string | null {
    const key = this.limited(spec);
    if (key === null || !this.isFull(key)) return null;
    return `${this.#running.of(key)} of ${this.#stateStore.maxRunning(key)} runs of ${nameOfFunction(key)} are running`;
  }

  #keyOf({ taskId, purpose }: Counted): FunctionKey | null {
    const task = this.#stateStore.task(taskId);
    if (task === undefined || purpose === 'build') return null;
    const known = this.#keys.get(task);
    if (known !== undefined) return known;
    const key = keyOfFunction(task);
    this.#keys.set(task, key);
    return key;
  }
}
