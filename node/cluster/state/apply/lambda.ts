/** Commands of Lambda's management API, and the rules that keep its data consistent with versions and aliases. */
import type { Alias, AliasKey } from '../../../../protocols/schema/alias.ts';
import { isSuperseded, type ResourceKey, urlAccessOf } from '../../../../protocols/schema/lambda.ts';
import type { Task } from '../../../../protocols/schema/task.ts';
import { tenantOf } from '../../../../protocols/schema/tenant.ts';
import { withFunctionId } from '../function-ids.ts';
import type { State } from '../registry.ts';
import { EXISTS, NOT_FOUND, STALE } from '../results.ts';
import { keyOfFunction } from '../task-versions.ts';
import { changed, type Handlers } from './handler.ts';

export const LAMBDA_HANDLERS = {
  'task-publish': (state, { taskId, description, ifNewest }) => {
    const task = state.tasks.get(taskId);
    if (task === undefined || isSuperseded(task)) return NOT_FOUND;
    if (!hasNewest(state, task, ifNewest)) return STALE;
    publish(state, task, description);
    return changed(state, 'tasks');
  },
  'lambda-resource-put': (state, { resource, revision, ifNewest, ifRevision }) => {
    if (!state.versions.supports('lambdaManagement')) return STALE;
    const { tenant, functionName, url } = resource;
    if (!state.tasks.newest(keyOfFunction({ name: functionName, tenant }))) return NOT_FOUND;
    if (!hasNewest(state, { name: functionName, tenant }, ifNewest)) return STALE;
    const stored = state.lambdaResources.get(resource);
    if (url !== null && (state.lambdaResources.at(tenant, url.label) ?? stored) !== stored) return EXISTS;
    if (resource.alias !== null) {
      const alias = state.aliases.get({ tenant, functionName, name: resource.alias });
      if (alias === undefined) return NOT_FOUND;
      if (alias.revision !== (ifRevision ?? alias.revision)) return STALE;
      const access = urlAccessOf(resource) ?? 'none';
      const mirror = (url ?? stored.url) && ({ url: access === 'denied' ? 'token' : access } as const);
      state.aliases.put({ ...alias, ...mirror, revision });
    }
    state.lambdaResources.put(resource);
    return changed(state, 'tasks');
  },
} satisfies Partial<Handlers>;

/** Checks the `ifNewest` condition of a command, if it has one. */
export const hasNewest = (
  { tasks }: State,
  owner: Pick<Task, 'name' | 'tenant'>,
  id: string | null | undefined,
): boolean => id === undefined || id === (tasks.versionsOf(owner.name, tenantOf(owner)).at(-1)?.id ?? null);

function publish({ tasks }: State, task: Task, publishedAs?: string): void {
  if (task.lambda?.state !== 'unpublished') return;
  const lambda = {
    ...task.lambda,
    state: 'published',
    ...(publishedAs !== undefined && { publishedAs }),
  } as const;
  tasks.replace({ ...task, lambda });
}

/**
 * Adds a function version. A version created through Lambda's API replaces an unpublished $LATEST and reuses its
 * number.
 */
export function addVersion({ tasks, aliases, versions }: State, given: Task): void {
  const task = versions.supports('startedRuns')
    ? withFunctionId(given, tasks.versionsOf(given.name, tenantOf(given)))
    : given;
  const latest =
    task.lambda?.state && !task.staged ? tasks.versionsOf(task.name, tenantOf(task)).at(-1) : undefined;
  const isPinned = (id: string): boolean =>
    aliases.ofFunction(task.name, tenantOf(task)).some((alias) => targetsOf(alias).includes(id));
  if (latest?.lambda?.state !== 'unpublished' || isPinned(latest.id)) {
    tasks.put(task);
    return;
  }
  tasks.put({ ...task, version: latest.version });
  tasks.replace({ ...latest, lambda: { ...latest.lambda, state: 'superseded' } });
}

/** Publishes the versions that an alias points to. Call this before storing the alias. */
export function beforeAliasPut(state: State, alias: Alias): void {
  for (const id of targetsOf(alias)) {
    const task = state.tasks.get(id);
    if (task !== undefined) publish(state, task);
  }
  // Changing the alias's own `url` setting discards the URL configuration made through Lambda's API.
  if (state.aliases.get(alias)?.url === alias.url) return;
  const resource = state.lambdaResources.get(resourceOfAlias(alias));
  state.lambdaResources.put({ ...resource, tags: [], url: null, statements: [] });
}

export const resourceOfAlias = ({ tenant, functionName, name }: AliasKey): ResourceKey => ({
  tenant,
  functionName,
  alias: name,
});

const targetsOf = ({ taskId, canary }: Alias): readonly string[] =>
  [taskId, canary?.taskId].filter((id) => typeof id === 'string');
