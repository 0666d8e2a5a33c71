/**
 * Finds the destination of a request. If a route set has the request's host name, one of its routes serves the
 * request. Otherwise the function or alias with that name does.
 */

import type { IncomingHttpHeaders } from 'node:http';
import type { Cors } from '../../../protocols/schema/cors.ts';
import { functionOfHost, hostPrefixOf, type PayloadFormat } from '../../../protocols/schema/function-url.ts';
import type { Answer } from '../../../protocols/schema/outcome.ts';
import type { Route, RouteSet } from '../../../protocols/schema/route-set.ts';
import type { ResolvedTask } from '../../invoke/types.ts';
import type { QualifiedName } from '../../master/names.ts';
import type { RestBackend } from '../backend.ts';
import { ApiError, unwrap } from '../errors.ts';
import { resolveAliasHost } from './alias-url.ts';
import { configuredEndpoint, referenceOfResource } from './configured-url.ts';
import { preflightMethodOf } from './cors.ts';
import { matchRoute, type RouteMatch } from './router.ts';

export interface Endpoint {
  readonly type: 'endpoint';
  readonly tenant: string;
  /** The part of the host name before the listener's domain. */
  readonly urlId: string;
  readonly access: Route['access'];
  readonly payload: PayloadFormat;
  readonly cors: Cors | undefined;
  /** The version to call. Null if the function or its alias was deleted, or if it no longer has a handler. */
  readonly task: ResolvedTask | null;
  /** The matching route, or null for a function URL. */
  readonly match: (RouteMatch & { readonly set: RouteSet }) | null;
}

export type Destination =
  | Endpoint
  | { readonly type: 'preflight'; readonly cors: Cors }
  | { readonly type: 'unknown'; readonly cors: Cors | undefined; readonly error: ApiError };

interface RequestHead {
  readonly method: string;
  readonly originalUrl: string;
  readonly headers: IncomingHttpHeaders;
}
type Backend = Pick<RestBackend, 'invoker' | 'aliases' | 'routeSet' | 'configuredUrl'>;

/** @throws ApiError UNAVAILABLE if this node is cut off from the cluster */
export async function findDestination(
  backend: Backend,
  domain: string,
  request: RequestHead,
): Promise<Destination> {
  const wanted = functionOfHost(request.headers.host ?? '', domain);
  // Call `findUrl` first even if the host name belongs to a route set, because `findUrl` waits until this node's copy
  // of the state is current.
  const own = wanted && (await findUrl(backend, wanted));
  const set = wanted && backend.routeSet(wanted);
  if (set) return await findRoute(backend, set, request);
  const url = (wanted && (await findConfiguredUrl(backend, wanted))) ?? own;
  if (url === null) {
    const message = `no function has a URL at this host name; deploy it with --url, and use NAME.${domain} or NAME.TENANT.${domain}`;
    return { type: 'unknown', cors: undefined, error: new ApiError('NOT_FOUND', message) };
  }
  const isPreflight = preflightMethodOf(request.method, request.headers) !== null;
  return url.cors && isPreflight ? { type: 'preflight', cors: url.cors } : url;
}

async function findConfiguredUrl(backend: Backend, label: QualifiedName): Promise<Destination | null> {
  const resource = backend.configuredUrl(label);
  if (resource === undefined) return null;
  const task = taskOf(await backend.invoker.resolve(referenceOfResource(resource), label.tenant));
  return task && configuredEndpoint(resource, task);
}

/**
 * Returns the endpoint of a function's or alias's URL. Returns null both for a function without a URL and for an
 * unknown function, so that callers cannot tell the two apart.
 */
async function findUrl(backend: Backend, { name, tenant }: QualifiedName): Promise<Endpoint | null> {
  const named = taskOf(await backend.invoker.resolve(name, tenant));
  // Check that the function has this name, because the lookup also accepts a task id. With an id, a caller could reach
  // an old version after the function's URL was disabled.
  const isOwn = named?.settings?.url !== undefined && named.name === name;
  const task = isOwn ? named : await resolveAliasHost(backend, { name, tenant });
  const access = task?.selection ? task.selection.url : task?.settings?.url;
  if (task === null || access === undefined) return null;
  // Use the CORS settings of the alias's first version, because a preflight request and the call that follows may be
  // routed to different versions.
  const cors = (task.selection?.versions[0] ?? task).settings?.urlCors;
  // The newest version still decides who may call, so that rolling the alias back never reopens a URL.
  const alias = isOwn ? task.settings?.urlAlias : undefined;
  const called =
    alias === undefined ? task : taskOf(await backend.invoker.resolve(`${name}@${alias}`, tenant));
  const payload = called?.settings?.urlPayload ?? '2.0';
  const urlId = hostPrefixOf(name, tenant);
  return { type: 'endpoint', tenant, urlId, access, payload, cors, task: called, match: null };
}

async function findRoute(backend: Backend, set: RouteSet, request: RequestHead): Promise<Destination> {
  const { name, tenant, routes, cors } = set;
  const [path = ''] = request.originalUrl.split('?', 1);
  const match = matchRoute(routes, request.method, path);
  const asked = preflightMethodOf(request.method, request.headers);
  if (asked !== null && match?.route.method !== 'OPTIONS') {
    const own = matchRoute(routes, asked, path)?.route.preflight;
    const settings = own ? { allowMethods: [asked], ...own } : cors;
    if (settings) return { type: 'preflight', cors: settings };
  }
  if (match === null) {
    const message = `no route matches this method and path; "fsched routes" lists them`;
    return { type: 'unknown', cors, error: new ApiError('NOT_FOUND', message) };
  }
  const { access, payload, functionName } = match.route;
  const task = taskOf(await backend.invoker.resolve(functionName, tenant));
  const urlId = hostPrefixOf(name, tenant);
  return { type: 'endpoint', tenant, urlId, access, payload, cors, task, match: { ...match, set } };
}

const taskOf = (found: Answer<ResolvedTask>): ResolvedTask | null =>
  found.ok || found.error.code === 'UNAVAILABLE' ? unwrap(found) : null;
