/** Which versions of a function count for its health. Pure. */
import type { QualifiedName } from '../../../protocols/schema/tenant.ts';
import type { StateStore } from './state-store.ts';

/** The version that calls get by default, and those that aliases point to. */
export function servingIds(
  stateStore: Pick<StateStore, 'taskNamed' | 'aliases'>,
  { tenant, name }: QualifiedName,
): string[] {
  const pinned = stateStore.aliases
    .ofFunction(name, tenant)
    .flatMap((each) => [each.taskId, each.canary?.taskId]);
  return [...new Set([stateStore.taskNamed(name, tenant)?.id, ...pinned])].flatMap((id) => id ?? []);
}
