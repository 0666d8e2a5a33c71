/** The table of profiles: one for each task, input size and profiler. */
import type { Profile } from '../../../protocols/schema/task.ts';
import { RecordTable } from './table.ts';

export class ProfileTable extends RecordTable<'profile'> {
  readonly #byTask = new Map<string, Map<string, Profile>>();

  constructor() {
    super('profile', 'profile');
  }

  all(): readonly Profile[] {
    return [...this.#byTask.keys()].flatMap((taskId) => this.of(taskId));
  }

  of(taskId: string): readonly Profile[] {
    return [...(this.#byTask.get(taskId)?.values() ?? [])];
  }

  put(profile: Profile): void {
    const bySize = this.#byTask.get(profile.taskId) ?? new Map<string, Profile>();
    bySize.set(`${profile.inputSize} ${profile.profiler}`, profile);
    this.#byTask.set(profile.taskId, bySize);
  }

  /** Deletes a task's profiles. Returns false if the task had none. */
  drop(taskId: string): boolean {
    return this.#byTask.delete(taskId);
  }

  clear(): void {
    this.#byTask.clear();
  }
}
