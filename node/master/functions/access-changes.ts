/** Names the routes and function URLs that a project's deploy removes, or opens to more callers. Pure. */
import { isDeepStrictEqual } from 'node:util';
import { type Route, type RouteSet, routeKeyOf } from '../../../protocols/schema/route-set.ts';
import { fallbackOf, shapeOf } from '../../base/lib/route-fallback.ts';

type Routes = Pick<RouteSet, 'routes' | 'authorizers'>;
type UrlAccess = Route['access'] | undefined;

const isOpen = ({ access, authorizer }: Route): boolean => access === 'public' || authorizer !== undefined;

const describe = ({ authorizer, scopes }: Route): string =>
  authorizer === undefined
    ? 'public'
    : `open to the users of the authorizer ${authorizer}${scopes ? ` with the scope ${scopes.join(' or ')}` : ''}`;

export function routeChanges(before: Routes = { routes: [] }, after: Routes = { routes: [] }): string[] {
  const kept = new Set(after.routes.map(shapeOf));
  const open = after.routes.filter(isOpen);
  const removed = before.routes
    .filter((route) => !kept.has(shapeOf(route)))
    .map((route) => {
      const other = route.access === 'public' ? undefined : fallbackOf(route, open);
      const effect = other
        ? `; its requests can reach ${routeKeyOf(other)}, which is ${describe(other)}`
        : '';
      return `the route ${routeKeyOf(route)} was removed${effect}`;
    });
  return [...removed, ...openedRoutes(before, after)];
}

export function openedRoutes(before: Routes = { routes: [] }, after: Routes = { routes: [] }): string[] {
  const previous = new Map(before.routes.map((route) => [shapeOf(route), route]));
  return after.routes.filter(isOpen).flatMap((route) => {
    const old = previous.get(shapeOf(route));
    if (old === undefined) return `the new route ${routeKeyOf(route)} is ${describe(route)}`;
    if (old.access === 'public') return [];
    const change = `the route ${routeKeyOf(route)} is now ${describe(route)}`;
    if (route.access === 'public' || route.authorizer !== old.authorizer || addsScopes(old, route))
      return change;
    const authorizerIn = (set: Routes) => set.authorizers?.find(({ name }) => name === route.authorizer);
    return isDeepStrictEqual(authorizerIn(before), authorizerIn(after))
      ? []
      : `the route ${routeKeyOf(route)} may admit other users, because its authorizer ${route.authorizer} changed`;
  });
}

/** A caller needs any one of a route's scopes, and none if it has none. */
const addsScopes = ({ scopes: old }: Route, { scopes }: Route): boolean =>
  old !== undefined && !scopes?.every((scope) => old.includes(scope));

export function urlChanges(name: string, before: UrlAccess, after: UrlAccess): string[] {
  if (before === after || after === 'token') return [];
  return [`the URL of ${name} ${after === undefined ? 'was removed' : 'is now public'}`];
}
