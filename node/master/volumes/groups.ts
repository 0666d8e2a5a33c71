/** Finds the volumes that a backup must copy at one moment. Pure. */
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Volume } from '../../../protocols/schema/volume.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';

/**
 * Divides all volumes into groups, each of one tenant. The volumes of a function's newest version are in the same
 * group, and so are those of functions that share one. A restore runs no earlier version, so those join nothing.
 */
export function volumeGroups(state: Pick<StateStore, 'volumes' | 'tasks' | 'taskNamed'>): Volume[][] {
  const groups = new Map(state.volumes.ready().map((volume) => [volume.id, [volume]]));
  for (const task of state.tasks()) {
    const tenant = tenantOf(task);
    if (!task.settings?.volumes || state.taskNamed(task.name, tenant)?.id !== task.id) continue;
    const mounted = task.settings.volumes.flatMap(({ name }) => state.volumes.named({ tenant, name }) ?? []);
    const joined = [...new Set(mounted.flatMap(({ id }) => groups.get(id) ?? []))];
    for (const { id } of joined) groups.set(id, joined);
  }
  return [...new Set(groups.values())];
}
