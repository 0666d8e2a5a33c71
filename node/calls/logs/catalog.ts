/**
 * Decides which stored log directory belongs to which function. While the node applies commands one by one, it sees
 * every deletion. After a restart or a snapshot the node may have missed a deletion, so a directory is used only once
 * one of its task ids is found in the cluster state. A new function or tenant with the same name therefore never gets
 * the directory of a deleted function or tenant.
 */
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { type FunctionKey, keyOfFunction } from '../../cluster/state/task-versions.ts';
import type { FunctionFiles } from './function-files.ts';

export interface CatalogDependencies {
  readonly stateStore: Pick<StateStore, 'task' | 'tasks'>;
  /** Returns false while the node replays its Raft log. A task that is missing then may simply not be applied yet. */
  readonly isCurrent: () => boolean;
  readonly create: (owner: { readonly tenant: string; readonly name: string }) => FunctionFiles;
  readonly onConfirm: (files: FunctionFiles) => void;
  /** Called when a function's versions change or the function is deleted. */
  readonly onChange: (files: FunctionFiles) => void;
}

/** A staged version (deployed but not yet live) shares the log directory of its function. */
const keyOf = (task: Pick<Task, 'name' | 'tenant'>): FunctionKey =>
  keyOfFunction({ name: task.name, tenant: tenantOf(task) });

export class Catalog {
  readonly #deps: CatalogDependencies;
  readonly #confirmed = new Map<FunctionKey, FunctionFiles>();
  readonly #unconfirmed = new Set<FunctionFiles>();

  constructor(dependencies: CatalogDependencies) {
    this.#deps = dependencies;
  }

  all(): FunctionFiles[] {
    return [...this.#confirmed.values(), ...this.#unconfirmed];
  }

  /** Adds a directory that was found on disk. */
  add(files: FunctionFiles): void {
    this.#unconfirmed.add(files);
  }

  find(task: Pick<Task, 'name' | 'tenant'>): FunctionFiles | undefined {
    this.confirm();
    return this.#confirmed.get(keyOf(task));
  }

  /** Finds or creates the directory of a task's function. Returns undefined if the task has been deleted. */
  open(taskId: string): FunctionFiles | undefined {
    const { stateStore, create } = this.#deps;
    const task = stateStore.task(taskId);
    const found = task && this.find(task);
    if (task === undefined || found !== undefined) return found;
    const files = create({ tenant: tenantOf(task), name: task.name });
    files.taskIds = [taskId];
    this.#confirmed.set(keyOf(task), files);
    this.#update([files]);
    return files;
  }

  /** Updates the catalog from the cluster state. Call this after each command that adds or deletes a task. */
  follow(): void {
    this.#update([...this.#confirmed.values()]);
    this.confirm();
  }

  /** Marks all directories as unconfirmed. Call this when a snapshot has replaced the cluster state. */
  invalidate(): void {
    for (const files of this.#confirmed.values()) this.#unconfirmed.add(files);
    this.#confirmed.clear();
    this.confirm();
  }

  confirm(): void {
    if (this.#unconfirmed.size === 0) return;
    const { stateStore, isCurrent } = this.#deps;
    const found: FunctionFiles[] = [];
    for (const files of this.#unconfirmed) {
      const exists = files.taskIds.some((id) => stateStore.task(id) !== undefined);
      if (!exists && !isCurrent()) continue;
      this.#unconfirmed.delete(files);
      if (exists && !this.#confirmed.has(keyOf(files))) {
        this.#confirmed.set(keyOf(files), files);
        found.push(files);
        this.#deps.onConfirm(files);
      } else this.#delete(files);
    }
    this.#update(found);
  }

  #update(some: readonly FunctionFiles[]): void {
    if (some.length === 0) return;
    const tasks = Map.groupBy(this.#deps.stateStore.tasks(), keyOf);
    for (const files of some) {
      const versions = tasks.get(keyOf(files)) ?? [];
      const live = versions.filter(({ staged }) => !staged);
      // If a function is deleted while one of its versions is staged (deployed but not yet live), that version counts
      // as a new function.
      const own = live.length > 0 ? live : versions.filter(({ id }) => files.taskIds.includes(id));
      const taskIds = own.map(({ id }) => id);
      if (taskIds.length === 0) {
        this.#confirmed.delete(keyOf(files));
        this.#delete(files);
      } else if (taskIds.join() !== files.taskIds.join()) {
        files.taskIds = taskIds;
        this.#deps.onChange(files);
      }
    }
  }

  #delete(files: FunctionFiles): void {
    files.isDeleted = true;
    this.#deps.onChange(files);
  }
}
