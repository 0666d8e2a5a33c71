/**
 * Selects the route for a request, with API Gateway's precedence. Pure.
 *
 * A route with payload format 1.0 matches paths like API Gateway's REST APIs: parameters keep their percent-encoding,
 * and a final slash is ignored. A route with format 2.0 matches paths like API Gateway's HTTP APIs: the path is
 * decoded first, and a final slash is significant.
 */
import { unescape as decodeLeniently } from 'node:querystring';
import {
  DEFAULT_ROUTE,
  type Route,
  type Segment,
  segmentsOf,
} from '../../../../protocols/schema/route-set.ts';
import { memoized } from '../../../base/lib/memoized.ts';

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
  readonly foldedSegments: readonly Segment[] | null;
}

/** A request's path, as the routes of one payload format see it. */
interface PathView {
  readonly path: string;
  readonly parts: readonly string[];
  /** The parts in the form in which they are compared with literal segments. */
  readonly texts: readonly string[];
  /** Whether `texts` are case-folded. */
  readonly ignoresCase?: boolean;
}

const SEGMENT_RANK = { literal: 0, parameter: 1, greedy: 2 } as const;
/** No client needs to encode a letter, a digit or one of "-._". Routers such as Express's do not decode them. */
const NEEDLESSLY_ENCODED = /%(2[de]|3\d|[46][1-9a-f]|[57][\da]|5f)/i;

export const matchRoute = (routes: readonly Route[], method: string, rawPath: string): RouteMatch | null =>
  firstMatch(routes, method, (payload) => viewOf(rawPath, payload));

/**
 * Returns the routes that a server means by one reading of a path: first if it compares exactly, and then if it ignores
 * case or a final slash, as Express does.
 */
export function matchReading(routes: readonly Route[], method: string, path: string): RouteMatch[] {
  const parts = path.split('/').slice(1);
  const texts = parts.map((part) => (NEEDLESSLY_ENCODED.test(part) ? part : decoded(part)));
  const trimmed = parts.at(-1) === '' ? parts.slice(0, -1) : parts;
  const matchesOf = (view: PathView): RouteMatch[] => {
    const short = { ...view, parts: trimmed };
    const asSent = firstMatch(routes, method, (payload) => (payload === '1.0' ? short : view));
    const other = trimmed === parts ? null : firstMatch(routes, method, () => short);
    // A route that takes the rest of a path has already competed for the path with its slash.
    const isWhole = other !== null && other.route.path !== DEFAULT_ROUTE && !other.route.path.endsWith('+}');
    return [asSent, isWhole ? other : null].filter((match) => match !== null);
  };
  const exact = matchesOf({ path, parts, texts });
  // Routes that differ only in case show that their server tells them apart.
  const isNew = ({ route }: RouteMatch): boolean =>
    exact.every((match) => foldCase(match.route.path) !== foldCase(route.path));
  return [
    ...exact,
    ...matchesOf({ path, parts, texts: texts.map(foldCase), ignoresCase: true }).filter(isNew),
  ];
}

/** Also equates letters that only have the same capital, such as "ſ" and "s". */
export const foldCase = (text: string): string => text.toUpperCase().toLowerCase();

const decoded = (text: string): string => (text.includes('%') ? decodeLeniently(text) : text);

function firstMatch(
  routes: readonly Route[],
  method: string,
  viewFor: (payload: Route['payload']) => PathView,
): RouteMatch | null {
  const views: Partial<Record<Route['payload'], PathView>> = {};
  for (const { route, segments, foldedSegments } of patternsOf(routes)) {
    if (route.method !== method && route.method !== 'ANY') continue;
    const view = views[route.payload] ?? viewFor(route.payload);
    views[route.payload] = view;
    const bound = bind(view.ignoresCase ? foldedSegments : segments, view);
    if (bound !== null)
      return { route, path: view.path, parameters: bound.length > 0 ? Object.fromEntries(bound) : null };
  }
  return null;
}

export function viewOf(rawPath: string, payload: Route['payload']): PathView {
  if (payload === '1.0') {
    const parts = rawPath.split('/').filter(Boolean);
    return { path: rawPath, parts, texts: parts.map(decoded) };
  }
  const path = decoded(rawPath).replace(/\/{2,}/g, '/');
  const parts = path.split('/').slice(1);
  return { path, parts, texts: parts };
}

/** Caches the sorted patterns of each route list. This is safe because route sets are replaced and never mutated. */
const patternsOf = memoized((routes: readonly Route[]): readonly Pattern[] =>
  routes
    .map((route) => ({ route, segments: route.path === DEFAULT_ROUTE ? null : segmentsOf(route.path) }))
    .map((pattern) => ({
      ...pattern,
      rank: rankOf(pattern),
      foldedSegments: pattern.segments?.map(folded) ?? null,
    }))
    .sort((left, right) => Number(left.rank > right.rank) - Number(left.rank < right.rank)),
);

const folded = (segment: Segment): Segment =>
  segment.type === 'literal' ? { ...segment, text: foldCase(segment.text) } : segment;

/**
 * Returns a route's sort key. Full matches come before greedy matches. Ties are broken by the path segments from the
 * left, and then a specific method comes before ANY.
 */
function rankOf({ route, segments }: Pick<Pattern, 'route' | 'segments'>): string {
  if (segments === null) return '2';
  const isGreedy = segments.at(-1)?.type === 'greedy';
  const ranks = segments.map(({ type }) => SEGMENT_RANK[type]).join('');
  return `${Number(isGreedy)}${ranks} ${Number(route.method === 'ANY')}`;
}

/** The values of the parameters, or null if the path does not match. */
function bind(
  segments: Pattern['segments'],
  { parts, texts }: PathView,
): (readonly [name: string, value: string])[] | null {
  if (segments === null) return [];
  if (segments.length === 0) return parts.every((part) => part === '') ? [] : null;
  const isGreedy = segments.at(-1)?.type === 'greedy';
  if (isGreedy ? parts.length < segments.length : parts.length !== segments.length) return null;
  const bound: (readonly [string, string])[] = [];
  for (const [index, segment] of segments.entries()) {
    const part = parts[index] ?? '';
    if (segment.type === 'literal') {
      if (texts[index] !== segment.text) return null;
    } else if (segment.type === 'greedy') bound.push([segment.name, parts.slice(index).join('/')]);
    else if (part === '') return null;
    else bound.push([segment.name, part]);
  }
  return bound;
}
