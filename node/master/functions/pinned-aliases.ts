/** What a new version means for the aliases that point to earlier ones. Pure. */
import { type Alias, referenceOf } from '../../../protocols/schema/alias.ts';
import type { Problem } from '../../../protocols/schema/problem.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { isShutOut, shutOutAdvice } from '../../calls/routing/successor.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { isSameVersion } from './task-service.ts';

/** Whether an alias sends calls to a version that has lost its volume to the newest one. */
export function isRefused(
  { taskId, canary, functionName, tenant }: Alias,
  functions: {
    task(id: string): Task | undefined;
    taskNamed(name: string, tenant: string): Task | undefined;
  },
): boolean {
  const newest = functions.taskNamed(functionName, tenant);
  const targets = [taskId, canary?.taskId].flatMap((id) => (id && functions.task(id)) || []);
  return targets.some((task) => isShutOut(task, newest));
}

export const aliasProblems = (stateStore: Pick<StateStore, 'task' | 'taskNamed' | 'aliases'>): Problem[] =>
  stateStore.aliases
    .all()
    .filter((alias) => isRefused(alias, stateStore))
    .map((alias) => ({
      code: 'alias-shut-out',
      subject: { kind: 'alias', tenant: alias.tenant, name: referenceOf(alias) },
      functionName: alias.functionName,
      details: shutOutAdvice(alias),
    }));

/** Warns of aliases that point to other versions: an update does not reach their callers, and a volume shuts them out. */
export function pinnedAliases(stateStore: StateStore, task: Task, isUpdate: boolean): string[] {
  const pinned = stateStore.aliases
    .ofFunction(task.name, tenantOf(task))
    .filter(({ taskId, canary }) => taskId !== null && (taskId !== task.id || canary !== undefined));
  const refused = pinned.filter((alias) => isRefused(alias, stateStore));
  const kept = pinned
    .filter((alias) => isUpdate && alias.taskId !== task.id && !refused.includes(alias))
    .map(referenceOf);
  const advice = `callers of ${kept.join(', ')} keep an earlier version; "fsched alias set ${kept[0]} ${task.version}" moves it`;
  return [...refused.map(shutOutAdvice), ...(kept.length > 0 ? [advice] : [])];
}

/** Returns the refusal of a version that closes its function's URL, while an alias would keep an earlier one public. */
export function leftPublic(
  stateStore: Pick<StateStore, 'task' | 'taskNamed' | 'aliases'>,
  task: Task,
  moved: readonly Alias[],
): string | undefined {
  const tenant = tenantOf(task);
  const isPublic = (version?: Task): boolean => version?.settings?.url === 'public';
  if (isPublic(task) || !isPublic(stateStore.taskNamed(task.name, tenant))) return undefined;
  const [first, ...others] = stateStore.aliases
    .ofFunction(task.name, tenant)
    .filter(({ url, taskId }) => url === undefined && taskId !== null && isPublic(stateStore.task(taskId)))
    .map(referenceOf)
    .filter((reference) => !moved.some((each) => referenceOf(each) === reference));
  if (first === undefined) return undefined;
  const command = `fsched alias set ${first} --url ${task.settings?.url ?? 'none'}`;
  return `nothing was changed, because ${[first, ...others].join(', ')} would keep a public URL; first run "${command}", or choose --url public there`;
}

/** The aliases that a rollback to this version would move. A rollback to the newest version makes no copy. */
export function aliasesOfRollback(
  stateStore: Pick<StateStore, 'task' | 'taskNamed' | 'aliases'>,
  taskId: string,
): Alias[] {
  const task = stateStore.task(taskId);
  if (task === undefined) return [];
  const isNewest = stateStore.taskNamed(task.name, tenantOf(task))?.id === taskId;
  return aliasesOfOriginal(stateStore, isNewest ? task : { ...task, id: `copy of ${taskId}` });
}

/** The aliases whose version cannot use its volume any more, and of which a rollback has made `copy`. */
export function aliasesOfOriginal(stateStore: Pick<StateStore, 'task' | 'aliases'>, copy: Task): Alias[] {
  return stateStore.aliases.ofFunction(copy.name, tenantOf(copy)).filter(({ taskId, canary }) => {
    const own = taskId === null || canary !== undefined ? undefined : stateStore.task(taskId);
    // The copy has the function's current secrets.
    return (
      own !== undefined && isShutOut(own, copy) && isSameVersion({ ...own, secrets: copy.secrets }, copy)
    );
  });
}
