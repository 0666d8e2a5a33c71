/** Finds the route that would get the requests of a route that is left out. Pure. */
import {
  DEFAULT_ROUTE,
  type Route,
  routeKeyOf,
  type Segment,
  segmentsOf,
} from '../../../protocols/schema/route-set.ts';

type Key = Pick<Route, 'method' | 'path'>;

const WIDTH = { literal: 0, parameter: 1, greedy: 2 } as const;

/** Routes with equal shapes match the same requests. */
export const shapeOf = (route: Key): string => routeKeyOf(route).replace(/\{[^}+]+/g, '{');

/** Returns one of `routes` that would get some requests of `missing`. The default route is the last choice. */
export function fallbackOf<T extends Key>(missing: Key, routes: readonly T[]): T | undefined {
  if (missing.path === DEFAULT_ROUTE) return undefined;
  const others = routes.filter(({ path }) => path !== DEFAULT_ROUTE);
  return (
    others
      .toSorted((one, other) => other.path.split('/').length - one.path.split('/').length)
      .find((each) => takesOver(each, missing)) ?? routes.find(({ path }) => path === DEFAULT_ROUTE)
  );
}

/** Whether some request matches both routes, and `route` is the wider one in its method or in a segment. */
function takesOver(route: Key, missing: Key): boolean {
  if (route.method !== missing.method && ![route.method, missing.method].includes('ANY')) return false;
  const own = segmentsOf(route.path);
  const other = segmentsOf(missing.path);
  const [shorter, longer] = own.length < other.length ? [own, other] : [other, own];
  if (shorter.length < longer.length && shorter.at(-1)?.type !== 'greedy') return false;
  const pairs = shorter.map((_, index) => [own[index], other[index]] as [Segment, Segment]);
  if (pairs.some(([a, b]) => a.type === 'literal' && b.type === 'literal' && a.text !== b.text)) return false;
  return (
    (route.method === 'ANY' && missing.method !== 'ANY') ||
    pairs.some(([a, b]) => WIDTH[a.type] > WIDTH[b.type])
  );
}
