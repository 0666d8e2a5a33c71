/** The table of profiles: one for each task, input size and profiler. */
import type { Profile } from '../../../protocols/schema/task.ts';
import type { RowOf } from './snapshot.ts';
import type { Table } from './table.ts';

export class ProfileTable implements Table {
  readonly rowTypes = ['profile'] as const;
  readonly #byTask = new Map<string, Map<string, Profile>>();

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

  rows(): RowOf<'profile'>[] {
    return this.all().map((profile) => ({ type: 'profile', profile }));
  }

  restore({ profile }: RowOf<'profile'>): void {
    this.put(profile);
  }

  clear(): void {
    this.#byTask.clear();
  }
}
