/** The table of tasks, with indexes of the versions of each function. */

import type { BlobRef } from '../../../protocols/schema/files.ts';
import { isSuperseded } from '../../../protocols/schema/lambda.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { dependencyBlobs } from './blobs.ts';
import { IdsByKey, Records } from './table.ts';
import { type FunctionKey, keyOfFunction, numbered, parseVersion } from './task-versions.ts';

export class TaskTable extends Records<'task'> {
  readonly #newest = new Map<FunctionKey, Task>();
  readonly #versions = new IdsByKey();
  /**
   * When the last task below feature level 4 was created. This is not replicated state: a node knows it only if it has
   * applied the step to level 4 since it last loaded a snapshot. No command may read it.
   */
  earlyUntilMs: number | undefined;

  constructor() {
    super('task', 'task');
  }

  get(id: string): Task | undefined {
    return this.byKey.get(id);
  }

  /** Notes that the cluster reaches feature level 4. A staged task is left out, because it is stored again later. */
  markEarly(): void {
    for (const { staged, createdAtMs } of this.byKey.values())
      if (!staged) this.earlyUntilMs = Math.max(this.earlyUntilMs ?? 0, createdAtMs);
  }

  newest(key: FunctionKey): Task | undefined {
    return this.#newest.get(key);
  }

  named(name: string, tenant: string): Task | undefined {
    const newest = this.#newest.get(keyOfFunction({ name, tenant }));
    const wanted = newest === undefined ? parseVersion(name) : null;
    if (wanted === null || !this.#newest.has(keyOfFunction({ name: wanted.name, tenant }))) return newest;
    const id = this.versionsOf(wanted.name, tenant).find(({ version }) => version === wanted.version)?.id;
    return id === undefined ? undefined : this.byKey.get(id);
  }

  versionsOf(name: string, tenant: string): ReturnType<typeof numbered> {
    return numbered(this.#current(keyOfFunction({ name, tenant })));
  }

  /** Adds a task. It replaces any staged task (a version that is still being deployed) with the same id. */
  put(task: Task): void {
    const staged = this.byKey.get(task.id);
    if (staged?.staged) this.delete(staged);
    this.byKey.set(task.id, task);
    this.#versions.add(keyOfFunction(task), task.id);
    if (!isSuperseded(task)) this.#newest.set(keyOfFunction(task), task);
  }

  /** Updates a task without making it the newest version. */
  replace(task: Task): void {
    const key = keyOfFunction(task);
    if (this.#newest.get(key) === this.byKey.get(task.id)) this.#newest.set(key, task);
    this.byKey.set(task.id, task);
  }

  delete(task: Task): void {
    const key = keyOfFunction(task);
    this.byKey.delete(task.id);
    this.#versions.delete(key, task.id);
    if (this.#newest.get(key) !== task) return;
    const older = this.#current(key).at(-1);
    if (older) this.#newest.set(key, older);
    else this.#newest.delete(key);
  }

  blobs(): Iterable<BlobRef> {
    return [...this.all(), ...this.all().flatMap(dependencyBlobs)];
  }

  override clear(): void {
    this.byKey.clear();
    this.#newest.clear();
    this.#versions.clear();
    this.earlyUntilMs = undefined;
  }

  /** Returns the versions that are not superseded, oldest first. */
  #current(key: FunctionKey): Task[] {
    return this.#versions
      .of(key)
      .flatMap((id) => this.byKey.get(id) ?? [])
      .filter((task) => keyOfFunction(task) === key && !isSuperseded(task));
  }
}
