/** The table of volumes, and what follows from it for the versions that mount them. */
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Volume } from '../../../protocols/schema/volume.ts';
import { IdsByKey, type Name, RecordsByKey } from './table.ts';

const keyOf = ({ tenant, name }: Name): string => `${tenant}\n${name}`;

export class VolumeTable extends RecordsByKey<'volume', Pick<Volume, 'id'>> {
  readonly #byName = new IdsByKey();

  constructor() {
    super('volume', 'volume', ({ id }) => id);
  }

  ready(): Volume[] {
    return this.all().filter(({ state }) => state === 'ready');
  }

  named(name: Name): Volume | undefined {
    const same = this.#byName.of(keyOf(name)).map((id) => this.byKey.get(id));
    return same.find((each) => each?.state === 'ready');
  }

  override put(volume: Volume): void {
    const earlier = this.get(volume);
    if (earlier !== undefined && keyOf(earlier) !== keyOf(volume))
      this.#byName.delete(keyOf(earlier), volume.id);
    this.#byName.add(keyOf(volume), volume.id);
    super.put(volume);
  }

  override delete(key: Pick<Volume, 'id'>): boolean {
    const volume = this.get(key);
    if (volume !== undefined) this.#byName.delete(keyOf(volume), volume.id);
    return super.delete(key);
  }

  override clear(): void {
    this.#byName.clear();
    super.clear();
  }

  /** Whether the node has all the volumes of a version. */
  areOn(task: Task, node: string): boolean {
    return (task.settings?.volumes ?? []).every(
      ({ name }) => this.named({ tenant: tenantOf(task), name })?.node === node,
    );
  }

  /** Says where a version's volumes are, as a clause. Null if it has none. */
  describe(task: Task): string | null {
    const places = task.settings?.volumes?.map(({ name }) => {
      const volume = this.named({ tenant: tenantOf(task), name });
      return `its volume ${name} ${volume ? `is on node ${volume.nodeName}` : 'was deleted'}`;
    });
    return places?.join(', and ') ?? null;
  }
}

/** Returns a lookup of the versions that mount a volume, for a caller that asks about many. */
export function mountsIn(tasks: readonly Task[]): (volume: Name) => readonly Task[] {
  const mounts = tasks.flatMap(
    (task) => task.settings?.volumes?.map(({ name }) => ({ task, tenant: tenantOf(task), name })) ?? [],
  );
  const byVolume = Map.groupBy(mounts, keyOf);
  return (volume) => byVolume.get(keyOf(volume))?.map(({ task }) => task) ?? [];
}

/** Returns the newest version that mounts a volume, or else the first staged one. */
export function userOf(
  { tenant, name }: Name,
  tasks: readonly Task[],
  newestOf: (task: Task) => Task | undefined,
): Task | undefined {
  const users = tasks.filter(
    (task) => task.settings?.volumes?.some((each) => each.name === name) && tenantOf(task) === tenant,
  );
  return users.find((task) => newestOf(task)?.id === task.id) ?? users.find(({ staged }) => staged);
}

/** Returns the volume, followed by the others that its function mounts. Their files must be of one moment. */
export function mountedWith(
  { tenant, name }: Name,
  state: { tasks(): readonly Task[]; taskNamed(name: string, tenant: string): Task | undefined },
): Name[] {
  const user = userOf({ tenant, name }, state.tasks(), (task) => state.taskNamed(task.name, tenant));
  const names = new Set([name, ...(user?.settings?.volumes?.map((each) => each.name) ?? [])]);
  return Array.from(names, (each) => ({ tenant, name: each }));
}
