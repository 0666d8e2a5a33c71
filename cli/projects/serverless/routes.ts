/**
 * The `http` and `httpApi` events of serverless.yml. A route is public only if nothing in the file restricts it: every
 * key, policy, firewall or authorizer that fsched cannot enforce makes it require a token instead.
 */

import { fallbackOf } from '../../../node/base/lib/route-fallback.ts';
import type { Cors } from '../../../protocols/schema/cors.ts';
import { DEFAULT_ROUTE } from '../../../protocols/schema/route-set.ts';
import { type Claim, guardOf } from '../aws/authorizers.ts';
import { readCors, readCorsList, routeOf } from '../aws/lambda-parts.ts';
import { isMapping } from '../reading/document.ts';
import { defined, type PlannedRoute, type Unit } from '../reading/plan.ts';
import type { Section } from '../reading/section.ts';
import { httpClaim, restClaim } from './authorizers.ts';
import type { Service } from './service.ts';

type Unbound = Omit<PlannedRoute, 'functionName'>;

/** What `cors: true` allows. */
const DEFAULT_HEADERS = [
  'Content-Type',
  'X-Amz-Date',
  'Authorization',
  'X-Api-Key',
  'X-Amz-Security-Token',
  'X-Amz-User-Agent',
  'X-Amzn-Trace-Id',
];
const DEFAULT_CORS: Cors = { allowOrigins: ['*'], allowHeaders: DEFAULT_HEADERS, allowMethods: ['*'] };

export function readHttpRoute(service: Service, written: Section, definition: Section): Unbound {
  const api = service.provider.get('httpApi');
  const event = longForm(written);
  const path = event.get('path').required();
  const route = routeOf(event, event.get('method').settled() ?? '*', path === '*' ? DEFAULT_ROUTE : path);
  const access = accessOf(service, httpClaim(service, event.get('authorizer')), [
    api.get('id'),
    api.get('disableDefaultEndpoint'),
  ]);
  return {
    ...route,
    ...access,
    payload: definition.get('httpApi').get('payload').or(api.get('payload')).number() === 1 ? '1.0' : '2.0',
    api: { path: api.path, cors: readHttpCors(api.get('cors')) },
  };
}

/** Stands for the function of a restricted route that cannot be served, until `withFallbacks` has seen all routes. */
const NO_FUNCTION = '';

/** Reads an `http` event. One that depends on API Gateway's mapping templates is not served. */
export function readRestRoute(service: Service, written: Section, functionName: string): PlannedRoute[] {
  const { provider } = service;
  const api = provider.get('apiGateway');
  const event = longForm(written);
  const integration = event.get('integration').settled() ?? 'lambda-proxy';
  const isServed = /^(?:lambda|aws)[-_]proxy$/i.test(integration) && !event.get('async').flag();
  if (!isServed) {
    event.report('only synchronous proxy integrations are supported, so the route is not served');
    if (!event.get('authorizer').raw && !event.get('private').raw) return [];
  }
  const route = routeOf(event, event.get('method').required(), event.get('path').settled() ?? '/');
  const place = event.get('authorizer');
  const access = accessOf(service, isServed ? restClaim(service, place) : { place, read: () => null }, [
    event.get('private'),
    ...['resourcePolicy', 'restApiId', 'disableDefaultEndpoint'].map((key) => api.get(key)),
    api.get('endpoint').get('disable'),
    provider.get('resourcePolicy'),
    ...(/^private$/i.test(provider.get('endpointType').settled() ?? '')
      ? [provider.get('endpointType')]
      : []),
  ]);
  const preflight = readRestCors(event.get('cors'), route.method);
  const shared = {
    path: api.path,
    stage: api.get('stage').settled() ?? service.variables.stage,
    binaryMediaTypes: api.get('binaryMediaTypes').texts(),
  };
  const target = { functionName: isServed ? functionName : NO_FUNCTION, payload: '1.0' } as const;
  return isServed || access.access === 'token'
    ? [{ ...route, ...target, ...access, ...defined({ preflight }), api: shared }]
    : [];
}

/** Keeps other routes from getting the requests of a restricted one that is not served, unless they have a token. */
export function withFallbacks(units: readonly Unit[]): Unit[] {
  const open = units.flatMap(({ routes }) =>
    routes.filter(({ access, guard }) => access === 'public' || guard),
  );
  const resolved = (route: PlannedRoute): PlannedRoute[] => {
    if (route.functionName !== NO_FUNCTION) return [route];
    const fallback = fallbackOf(route, open);
    return fallback === undefined
      ? []
      : [{ ...route, functionName: fallback.functionName, payload: fallback.payload }];
  };
  return units.map((unit) => ({ ...unit, routes: unit.routes.flatMap(resolved) }));
}

/** Expands "GET /path" and "*". */
function longForm(event: Section): Section {
  if (isMapping(event.value)) return event;
  const [method, path = method === '*' ? method : '/', rest] = event.required().trim().split(/\s+/);
  return rest === undefined ? event.with({ method, path }) : event.refuse('expected a method and a path');
}

/**
 * Decides who may call a route. A setting that cannot be resolved counts as a restriction, and the user is not asked
 * for it.
 */
function accessOf(
  service: Service,
  claim: Claim,
  settings: readonly Section[],
): Pick<Unbound, 'access' | 'guard'> {
  const isOn = ({ raw, reading }: Section): boolean =>
    raw != null && raw !== false && reading.unasked(() => service.variables.expand(raw)) !== false;
  const resources = service.resources('Resources');
  const restrictions = [
    ...[claim.place, ...settings].filter(isOn),
    ...service
      .plugins()
      .filter((plugin) =>
        /auth|waf|firewall|api-?key|(?:white|allow)-?list|resource-?policy/i.test(plugin.required()),
      ),
    // A resource whose id matches a framework-generated id overrides the generated resource, and can add
    // authorization.
    ...resources.flatMap(([id, resource]) =>
      /^(?:ApiGateway(?:RestApi|Method.*)|HttpApi(?:Route.*)?)$/.test(id) ||
      /::WebACLAssociation$/.test(resource.get('Type').text() ?? '')
        ? [resource]
        : [],
    ),
    ...service
      .resources('extensions')
      .flatMap(([id, each]) => (/^(?:ApiGateway|HttpApi)/.test(id) ? [each] : [])),
  ];
  const guard = guardOf(restrictions, claim);
  return { access: restrictions.length > 0 ? 'token' : 'public', ...defined({ guard }) };
}

export function readHttpCors(section: Section): Cors | undefined {
  if (!isMapping(section.value)) return section.flag() ? DEFAULT_CORS : undefined;
  const keys = ['allowedOrigins', 'allowedMethods', 'allowedHeaders', 'exposedResponseHeaders'] as const;
  return { ...DEFAULT_CORS, ...readCors(section, [...keys, 'allowCredentials', 'maxAge']) };
}

function readRestCors(section: Section, method: string): Cors | undefined {
  if (!isMapping(section.value)) return section.flag() ? DEFAULT_CORS : undefined;
  const origin = defined({ allowOrigins: readCorsList(section.get('origin')) });
  const keys = [
    'origins',
    'methods',
    'headers',
    'exposedResponseHeaders',
    'allowCredentials',
    'maxAge',
  ] as const;
  const stated = readCors(section, keys);
  // The framework always allows the route's own method.
  const methods = stated.allowMethods && [
    ...new Set([...stated.allowMethods, 'OPTIONS', method === 'ANY' ? '*' : method]),
  ];
  return { ...DEFAULT_CORS, ...origin, ...stated, ...defined({ allowMethods: methods }) };
}
