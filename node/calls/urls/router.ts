/**
 * Selects the route for a request, with API Gateway's precedence. Pure.
 *
 * A route with payload format 1.0 matches paths like API Gateway's REST APIs: parameters keep their percent-encoding,
 * and a final slash is ignored. A route with format 2.0 matches paths like API Gateway's HTTP APIs: the path is
 * decoded first, and a final slash is significant.
 */
import { unescape as decodeLeniently } from 'node:querystring';
import { DEFAULT_ROUTE, type Route, type Segment, segmentsOf } from '../../../protocols/schema/route-set.ts';

export interface RouteMatch {
  readonly route: Route;
  /** The request's path as the event reports it. */
  readonly path: string;
  /** The path parameters, or null if the route has none. */
  readonly parameters: Readonly<Record<string, string>> | null;
}

interface Pattern {
  readonly route: Route;
  /** The segments of the route's path, or null for the default route. */
  readonly segments: readonly Segment[] | null;
}

/** A request's path, as the routes of one payload format see it. */
interface PathView {
  readonly path: string;
  readonly parts: readonly string[];
}

const SEGMENT_RANK = { literal: 0, parameter: 1, greedy: 2 } as const;
/** Caches the sorted patterns of each route list. This is safe because route sets are replaced and never mutated. */
const sortedPatterns = new WeakMap<readonly Route[], readonly Pattern[]>();

export function matchRoute(routes: readonly Route[], method: string, rawPath: string): RouteMatch | null {
  const views: Partial<Record<Route['payload'], PathView>> = {};
  for (const { route, segments } of patternsOf(routes)) {
    if (route.method !== method && route.method !== 'ANY') continue;
    const view = views[route.payload] ?? viewOf(rawPath, route.payload);
    views[route.payload] = view;
    const { path, parts } = view;
    const bound = segments === null ? [] : bind(segments, parts, route.payload === '1.0');
    if (bound !== null)
      return { route, path, parameters: bound.length > 0 ? Object.fromEntries(bound) : null };
  }
  return null;
}

function viewOf(rawPath: string, payload: Route['payload']): PathView {
  if (payload === '1.0') return { path: rawPath, parts: rawPath.split('/').filter(Boolean) };
  const path = (rawPath.includes('%') ? decodeLeniently(rawPath) : rawPath).replace(/\/{2,}/g, '/');
  return { path, parts: path.split('/').slice(1) };
}

function patternsOf(routes: readonly Route[]): readonly Pattern[] {
  const known = sortedPatterns.get(routes);
  if (known !== undefined) return known;
  const patterns = routes
    .map((route) => ({ route, segments: route.path === DEFAULT_ROUTE ? null : segmentsOf(route.path) }))
    .map((pattern) => ({ ...pattern, rank: rankOf(pattern) }))
    .sort((left, right) => Number(left.rank > right.rank) - Number(left.rank < right.rank));
  sortedPatterns.set(routes, patterns);
  return patterns;
}

/**
 * Returns a route's sort key. Full matches come before greedy matches. Ties are broken by the path segments from the
 * left, and then a specific method comes before ANY.
 */
function rankOf({ route, segments }: Pattern): string {
  if (segments === null) return '2';
  const isGreedy = segments.at(-1)?.type === 'greedy';
  const ranks = segments.map(({ type }) => SEGMENT_RANK[type]).join('');
  return `${Number(isGreedy)}${ranks} ${Number(route.method === 'ANY')}`;
}

/** The values of the parameters, or null if the path does not match. */
function bind(
  segments: readonly Segment[],
  parts: readonly string[],
  isEncoded: boolean,
): (readonly [name: string, value: string])[] | null {
  if (segments.length === 0) return parts.every((part) => part === '') ? [] : null;
  const isGreedy = segments.at(-1)?.type === 'greedy';
  if (isGreedy ? parts.length < segments.length : parts.length !== segments.length) return null;
  const bound: (readonly [string, string])[] = [];
  for (const [index, segment] of segments.entries()) {
    const part = parts[index] ?? '';
    if (segment.type === 'literal') {
      if ((isEncoded ? decodeLeniently(part) : part) !== segment.text) return null;
    } else if (segment.type === 'greedy') bound.push([segment.name, parts.slice(index).join('/')]);
    else if (part === '') return null;
    else bound.push([segment.name, part]);
  }
  return bound;
}
