import type { Route, RouteSet } from '../../../protocols/schema/route-set.ts';

/**
 * Builds an HTTP route.
 * @param key a method and a path, such as `GET /items/{id}`
 */
export function aRoute(key: string, more: Partial<Route> = {}): Route {
  const [method, path = ''] = key.split(' ');
  return {
    method: method as Route['method'],
    path,
    functionName: 'f',
    payload: '2.0',
    access: 'public',
    ...more,
  };
}

export const aRouteSet = (more: Partial<RouteSet> = {}): RouteSet => ({
  name: 'shop',
  tenant: 'default',
  routes: [aRoute('GET /')],
  updatedAtMs: 0,
  ...more,
});
