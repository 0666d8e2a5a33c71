/** The table of volumes, and what follows from it for the versions that mount them. */
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Volume } from '../../../protocols/schema/volume.ts';
import { type Name, RecordsByKey } from './table.ts';

export class VolumeTable extends RecordsByKey<'volume', Pick<Volume, 'id'>> {
  constructor() {
    super('volume', 'volume', ({ id }) => id);
  }

  ready(): Volume[] {
    return this.all().filter(({ state }) => state === 'ready');
  }

  named({ tenant, name }: Name): Volume | undefined {
    return this.byKey
      .values()
      .find((each) => each.name === name && each.tenant === tenant && each.state === 'ready');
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
