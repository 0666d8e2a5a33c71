/**
 * Finds what a host name serves. If a route set has the name, its routes serve the requests. Otherwise the function or
 * alias with that name does. This runs in the daemon, and the result is plain data that gateways cache.
 */
import type { Cors } from '../../../protocols/schema/cors.ts';
import { functionOfHost, hostPrefixOf } from '../../../protocols/schema/function-url.ts';
import { type Answer, type ApiFailure, succeed } from '../../../protocols/schema/outcome.ts';
import type { Route, RouteSet } from '../../../protocols/schema/route-set.ts';
import type { ResolvedTask } from '../../invoke/types.ts';
import type { QualifiedName } from '../../master/names.ts';
import type { RestBackend } from '../../rest/backend.ts';
import { resolveAliasHost } from './alias-url.ts';
import { configuredHost, referenceOfResource } from './configured-url.ts';

interface Named {
  readonly tenant: string;
  /** The part of the host name before the listener's domain. */
  readonly urlId: string;
}

export interface FunctionHost extends Named {
  readonly type: 'function';
  readonly access: Route['access'];
  readonly cors: Cors | undefined;
  /** The function to call. Null if its alias was deleted, or if it no longer has a handler. */
  readonly task: ResolvedTask | null;
}

export type Host =
  | FunctionHost
  | (Named & { readonly type: 'routes'; readonly set: RouteSet })
  | { readonly type: 'refused'; readonly cors: Cors | undefined; readonly failure: ApiFailure };

type Backend = Pick<RestBackend, 'invoker' | 'aliases' | 'routeSet' | 'configuredUrl'>;

/** Fails with UNAVAILABLE if this node is cut off from the cluster. */
export async function describeHost(
  backend: Backend,
  domain: string,
  hostName: string,
): Promise<Answer<Host>> {
  const message = `no function has a URL at this host name; deploy it with --url, and use NAME.${domain} or NAME.TENANT.${domain}`;
  const unknown: Host = { type: 'refused', cors: undefined, failure: { code: 'NOT_FOUND', message } };
  const wanted = functionOfHost(hostName, domain);
  if (wanted === null) return succeed(unknown);
  // Resolve the name even if it belongs to a route set, because that waits until this node's state is current.
  const named = await backend.invoker.resolve(wanted.name, wanted.tenant);
  if (!named.ok && named.error.code === 'UNAVAILABLE') return named;
  const set = backend.routeSet(wanted);
  if (set)
    return succeed({ type: 'routes', tenant: set.tenant, urlId: hostPrefixOf(set.name, set.tenant), set });
  const configured = await findConfiguredUrl(backend, wanted);
  return succeed(configured ?? (await findUrl(backend, wanted, taskOf(named))) ?? unknown);
}

async function findConfiguredUrl(backend: Backend, label: QualifiedName): Promise<Host | null> {
  const resource = backend.configuredUrl(label);
  if (resource === undefined) return null;
  const task = taskOf(await backend.invoker.resolve(referenceOfResource(resource), label.tenant));
  return task && configuredHost(resource, task);
}

/**
 * Returns a function's or alias's URL. Returns null both for a function without a URL and for an unknown function, so
 * that callers cannot tell the two apart.
 * @param named what the name itself resolves to
 */
async function findUrl(
  backend: Backend,
  { name, tenant }: QualifiedName,
  named: ResolvedTask | null,
): Promise<FunctionHost | null> {
  // Check that the function has this name, because the lookup also accepts a task id. With an id, a caller could reach
  // an old version after the function's URL was disabled.
  const isOwn = named?.settings?.url !== undefined && named.name === name;
  const task = isOwn ? named : await resolveAliasHost(backend, { name, tenant });
  const access = task?.selection ? task.selection.url : task?.settings?.url;
  if (task === null || access === undefined) return null;
  // The newest version still decides who may call, so that rolling the alias back never reopens a URL.
  const alias = isOwn ? task.settings?.urlAlias : undefined;
  const called =
    alias === undefined ? task : taskOf(await backend.invoker.resolve(`${name}@${alias}`, tenant));
  // The CORS settings are not those of the version that is drawn, because a preflight request and the call that
  // follows may get different versions.
  const cors = task.settings?.urlCors;
  return { type: 'function', tenant, urlId: hostPrefixOf(name, tenant), access, cors, task: called };
}

const taskOf = (found: Answer<ResolvedTask>): ResolvedTask | null => (found.ok ? found.value : null);
