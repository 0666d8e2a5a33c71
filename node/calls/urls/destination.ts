/** Decides where a request to a host name goes: to a function, to the CORS settings, or nowhere. Pure. */
import type { Cors } from '../../../protocols/schema/cors.ts';
import type { RouteSet } from '../../../protocols/schema/route-set.ts';
import type { HttpHead } from '../../http/exchange.ts';
import { preflightMethodOf } from './cors.ts';
import type { FunctionHost, Host } from './host.ts';
import { matchRoute, type RouteMatch } from './router.ts';

export interface RouteEndpoint extends Omit<FunctionHost, 'type' | 'task'> {
  readonly type: 'route';
  readonly match: RouteMatch & { readonly set: RouteSet };
}

export type Endpoint = FunctionHost | RouteEndpoint;

export type Destination =
  | Endpoint
  | Extract<Host, { type: 'refused' }>
  | { readonly type: 'preflight'; readonly cors: Cors };

export function destinationOf(host: Host, { method, url, headers }: HttpHead): Destination {
  const asked = preflightMethodOf(method, headers);
  if (host.type !== 'routes')
    return host.cors && asked !== null ? { type: 'preflight', cors: host.cors } : host;
  const { set, tenant, urlId, domain } = host;
  const { routes, cors } = set;
  const [path = ''] = url.split('?', 1);
  const match = matchRoute(routes, method, path);
  if (asked !== null && match?.route.method !== 'OPTIONS') {
    const own = matchRoute(routes, asked, path)?.route.preflight;
    const settings = own ? { allowMethods: [asked], ...own } : cors;
    if (settings) return { type: 'preflight', cors: settings };
  }
  if (match === null) {
    const message = `no route matches this method and path; "fsched routes" lists them`;
    return { type: 'refused', cors, failure: { code: 'NOT_FOUND', message } };
  }
  return { type: 'route', tenant, urlId, domain, access: match.route.access, cors, match: { ...match, set } };
}
