/** A route set maps the requests for one host name to functions, as an API Gateway does. */
import Type from 'typebox';
import { Authorizer, AuthorizerName, authorizerProblem, Scopes, verifiesJwts } from './authorizer.ts';
import { Cors, corsProblem } from './cors.ts';
import { FunctionName, listOf, moment, name, oneOf, type Value } from './fields.ts';
import { HostLabel, PayloadFormat } from './function-url.ts';
import { TenantName } from './tenant.ts';

export const MAX_ROUTE_SETS_PER_TENANT = 200;
export const MAX_ROUTES = 300;
export const MAX_ROUTE_SET_BYTES = 256 * 1024;
/** The path of the route that takes every request which no other route matches. */
export const DEFAULT_ROUTE = '$default';

export const Route = Type.Object({
  method: oneOf(['GET', 'HEAD', 'POST', 'PUT', 'PATCH', 'DELETE', 'OPTIONS', 'ANY']),
  path: name(512, {
    description: 'A path such as /items/{id} or /files/{proxy+}, or $default with the method ANY.',
    examples: ['/items/{id}'],
  }),
  functionName: { ...FunctionName, description: 'The function to call: NAME, NAME@VERSION or NAME@ALIAS.' },
  payload: PayloadFormat,
  access: oneOf(['token', 'public'], { description: 'Who may call: callers with a token, or anyone.' }),
  /** CORS settings for this path's preflight requests. Other responses are unchanged, as in an API Gateway REST API. */
  preflight: Type.Optional(Cors),
  /** The route's `access` is then `token`, so code that knows no authorizers admits only fsched's own credentials. */
  authorizer: Type.Optional({
    ...AuthorizerName,
    description: 'The authorizer that admits callers without an fsched token.',
  }),
  scopes: Type.Optional(Scopes),
});
export type Route = Value<typeof Route>;

export const RouteSet = Type.Object({
  name: HostLabel,
  tenant: TenantName,
  routes: Type.Array(Route, { minItems: 1, maxItems: MAX_ROUTES, 'x-expected': `1 to ${MAX_ROUTES} routes` }),
  /**
   * CORS settings that apply to preflight requests and replace the CORS headers of every response, as in an API
   * Gateway HTTP API.
   */
  cors: Type.Optional(Cors),
  stage: Type.Optional(
    name(128, { description: 'The `requestContext.stage` of 1.0 events. It is never part of the path.' }),
  ),
  stageVariables: Type.Optional(
    Type.Record(Type.String(), Type.String({ maxLength: 512 }), {
      maxProperties: 100,
      description: 'The `stageVariables` of every event.',
    }),
  ),
  binaryMediaTypes: Type.Optional(
    listOf(name(128), 25, {
      description: 'Content types, such as image/*, whose request bodies are always base64 in 1.0 events.',
    }),
  ),
  authorizers: Type.Optional(listOf(Authorizer, MAX_ROUTES)),
  updatedAtMs: moment(),
});
export type RouteSet = Value<typeof RouteSet>;

export const ROUTE_COMMANDS = [
  /**
   * Creates or replaces a route set. Fails with `EXISTS` if a function URL has the same host name, and with
   * `NOT_FOUND` if a function is missing.
   */
  Type.Object({ type: Type.Literal('routes-put'), routeSet: RouteSet }),
  Type.Object({ type: Type.Literal('routes-delete'), tenant: TenantName, name: HostLabel }),
] as const;

export type Segment =
  | { readonly type: 'literal'; readonly text: string }
  | { readonly type: 'parameter' | 'greedy'; readonly name: string };

export const routeKeyOf = ({ method, path }: Pick<Route, 'method' | 'path'>): string =>
  path === DEFAULT_ROUTE ? path : `${method} ${path}`;

/** Parses a route's path into segments. The root path has no segments. */
export const segmentsOf = (path: string): readonly Segment[] =>
  (path === '/' ? [] : path.split('/').slice(1)).map((text) => {
    const [, parameter, plus] = /^\{([\w.-]+)(\+?)\}$/.exec(text) ?? [];
    if (parameter === undefined) return { type: 'literal', text };
    return { type: plus ? 'greedy' : 'parameter', name: parameter };
  });

/** The functions that a route set calls, each with the name of the route or authorizer that calls it. */
export const calleesOf = ({ routes, authorizers = [] }: Pick<RouteSet, 'routes' | 'authorizers'>) => [
  ...routes.map((route) => ({
    name: routeKeyOf(route),
    functionName: route.functionName,
  })),
  ...authorizers.flatMap(({ name, functionName }) =>
    functionName === undefined ? [] : [{ name: `authorizer ${name}`, functionName }],
  ),
];

/** Checks the rules that the schema cannot express. Returns the problem, or null if the route set is valid. */
export function routeSetProblem(set: Pick<RouteSet, 'routes' | 'authorizers' | 'cors'>): string | null {
  if (JSON.stringify(set).length > MAX_ROUTE_SET_BYTES)
    return `the routes are larger than ${MAX_ROUTE_SET_BYTES / 1024} KiB as JSON; split them into several sets`;
  const { authorizers = [] } = set;
  for (const authorizer of authorizers) {
    const isFirst = authorizers.find(({ name }) => name === authorizer.name) === authorizer;
    const problem = isFirst ? authorizerProblem(authorizer) : 'is defined twice';
    if (problem !== null) return `the authorizer ${authorizer.name} ${problem}`;
  }
  const keysByShape = new Map<string, string>();
  for (const route of set.routes) {
    const problem = pathProblem(route) ?? accessProblem(route, authorizers);
    if (problem !== null) return `the route ${route.method} ${route.path} ${problem}`;
    const ofPreflight = corsProblem(route.preflight);
    if (ofPreflight !== null) return `the route ${route.method} ${route.path}: ${ofPreflight}`;
    const key = routeKeyOf(route);
    const shape = key.replace(/\{[^}+]+/g, '{');
    const duplicate = keysByShape.get(shape);
    if (duplicate !== undefined)
      return `the routes ${duplicate} and ${key} match the same requests; remove one`;
    keysByShape.set(shape, key);
  }
  return corsProblem(set.cors);
}

function accessProblem(route: Route, authorizers: readonly Authorizer[]): string | null {
  const authorizer = authorizers.find(({ name }) => name === route.authorizer);
  if (route.authorizer !== undefined && authorizer === undefined)
    return `has the authorizer ${route.authorizer}, which "authorizers" does not define`;
  if (authorizer && route.access === 'public')
    return 'is public and has an authorizer; remove one of the two';
  if (route.scopes && !(authorizer && verifiesJwts(authorizer)))
    return 'has scopes, which need an authorizer of the type jwt or cognito';
  return route.scopes?.length === 0 ? 'has an empty list of scopes' : null;
}

function pathProblem({ method, path }: Route): string | null {
  if (path === DEFAULT_ROUTE) return method === 'ANY' ? null : 'must have the method ANY';
  if (!path.startsWith('/')) return 'must have a path that starts with "/"';
  const segments = segmentsOf(path);
  const names = new Set<string>();
  for (const [index, segment] of segments.entries()) {
    if (segment.type === 'literal') {
      if (segment.text === '') return 'has an empty path segment; remove the doubled or final "/"';
      if (/[{}]/.test(segment.text)) return 'has a parameter that is not a whole segment, such as /{id}';
      if (/[?#*%\s]/.test(segment.text)) return 'has a space or one of ?#*%; match any path with /{proxy+}';
    } else {
      if (segment.type === 'greedy' && index < segments.length - 1)
        return `has segments after {${segment.name}+}, which must be last`;
      if (names.has(segment.name)) return `uses the parameter ${segment.name} twice`;
      names.add(segment.name);
    }
  }
  return null;
}
