/**
 * The routes of SAM's REST and HTTP APIs. A route is public only if nothing in the template restricts it: every
 * authorizer, key, policy or firewall that fsched cannot enforce makes it require a token instead.
 */
import type { Cors } from '../../../protocols/schema/cors.ts';
import { DEFAULT_ROUTE } from '../../../protocols/schema/route-set.ts';
import { isMapping } from '../document.ts';
import { EFFECTS, readCors, readCorsList, routeOf } from '../lambda-parts.ts';
import { type Api, defined, type PlannedRoute } from '../plan.ts';
import type { Section } from '../section.ts';
import type { Template } from './template.ts';

export const CORS_KEYS = [
  'AllowOrigins',
  'AllowMethods',
  'AllowHeaders',
  'ExposeHeaders',
  'AllowCredentials',
  'MaxAge',
] as const;
const REST_CORS_KEYS = ['AllowOrigin', ...CORS_KEYS.slice(1)] as never as typeof CORS_KEYS;

export function readRoute(
  template: Template,
  kind: 'Api' | 'HttpApi',
  event: Section,
): Omit<PlannedRoute, 'functionName'> {
  const isRest = kind === 'Api';
  const reference = event.get(isRest ? 'RestApiId' : 'ApiId');
  const stated = template.idIn(reference);
  const implicit = isRest ? 'ServerlessRestApi' : 'ServerlessHttpApi';
  const id = stated ?? implicit;
  if (id !== implicit && template.typeOf(id) !== `AWS::Serverless::${kind}`)
    reference.refuse(`${id} is not an AWS::Serverless::${kind} of this template`);
  const properties = template.properties(id, kind);
  const path = isRest ? event.get('Path').required() : (event.get('Path').settled() ?? DEFAULT_ROUTE);
  const route = routeOf(event, path === DEFAULT_ROUTE ? 'ANY' : event.get('Method').required(), path);
  const restrictions = [
    ...apiRestrictions(template, properties),
    ...authRestrictions(properties.get('Auth'), event.get('Auth')),
  ];
  for (const restriction of restrictions) restriction.report(EFFECTS.token);
  const format = isRest ? '1.0' : (event.get('PayloadFormatVersion').settled() ?? '2.0');
  const preflight = isRest ? readRestCors(properties.get('Cors')) : undefined;
  const api = readApi(properties, isRest);
  event.reportRest({ RequestModel: NOT_VALIDATED, RequestParameters: NOT_VALIDATED });
  return {
    ...route,
    payload: Number(format) === 1 ? '1.0' : '2.0',
    access: restrictions.length > 0 ? 'token' : 'public',
    ...defined({ preflight }),
    api,
  };
}

const NOT_VALIDATED = 'requests are not validated before they reach the function';

function readApi(properties: Section, isRest: boolean): Api {
  const api = {
    path: properties.path,
    cors: isRest ? undefined : readHttpCors(properties.get('CorsConfiguration')),
    stage: properties.get('StageName').text() ?? (isRest ? 'Prod' : undefined),
    binaryMediaTypes: properties
      .get('BinaryMediaTypes')
      .texts()
      ?.map((type) => type.replaceAll('~1', '/')),
  };
  properties.skip('Name', 'Description', 'OpenApiVersion', 'FailOnWarnings', 'AlwaysDeploy');
  properties.reportRest({
    Domain: "the project's host name is under --function-domain",
    DefinitionBody: 'only the routes that functions declare as events are served',
    Models: NOT_VALIDATED,
  });
  return api;
}

/** Returns the settings that restrict access to every route of the API. */
function apiRestrictions(template: Template, api: Section): Section[] {
  const endpoint = api.get('EndpointConfiguration');
  const definition = JSON.stringify(api.get('DefinitionBody').raw ?? null);
  if (definition !== 'null' && !GUARDED_DEFINITION.test(definition))
    api.get('DefinitionBody').report('only the routes that functions declare as events are served');
  const firewalls = template.root.get('Resources').entries();
  return [
    (isMapping(endpoint.value) ? endpoint.get('Type') : endpoint).settled() === 'PRIVATE' && endpoint,
    /MutualTls/.test(JSON.stringify(template.chosen(api.raw ?? null))) && api.get('Domain'),
    api.get('DisableExecuteApiEndpoint').flag() === true && api.get('DisableExecuteApiEndpoint'),
    api.get('DefinitionUri').raw !== undefined && api.get('DefinitionUri'),
    api.get('Policy').raw !== undefined && api.get('Policy'),
    GUARDED_DEFINITION.test(definition) && api.get('DefinitionBody'),
    ...firewalls.map(
      ([id, resource]) => /::WebACLAssociation$/.test(template.typeOf(id) ?? '') && resource.with(null, id),
    ),
  ].filter((section) => section !== false);
}

/** Matches an OpenAPI definition that has security settings, or that includes a file which might have some. */
const GUARDED_DEFINITION =
  /"(?:security|x-amazon-apigateway-(?:policy|auth|endpoint-configuration)|Fn::Transform)"/;

/**
 * Returns a route's authorization settings. The event overrides the API's defaults, and unknown keys count as
 * restrictions.
 */
function authRestrictions(api: Section, event: Section): Section[] {
  const authorizer = event.get('Authorizer').or(api.get('DefaultAuthorizer'));
  const key = event.get('ApiKeyRequired').or(api.get('ApiKeyRequired'));
  const harmless =
    /^(?:Authorizers?|DefaultAuthorizer|ApiKeyRequired|EnableIamAuthorizer|AddDefaultAuthorizerToCorsPreflight|AddApiKeyRequiredToCorsPreflight|InvokeRole|AuthorizationScopes|OverrideApiAuth|UsagePlan)$/;
  if (api.get('UsagePlan').raw !== undefined)
    api.get('UsagePlan').report('quotas and throttling are not applied');
  const others = [...api.entries(), ...event.entries()].filter(
    ([name, { raw }]) => raw != null && !harmless.test(name),
  );
  return [
    ...((authorizer.settled() ?? 'NONE') === 'NONE' ? [] : [authorizer]),
    ...(key.flag() ? [key] : []),
    ...others.map(([, section]) => section),
  ];
}

function readRestCors(section: Section): Cors | undefined {
  if (!section.isSet) return undefined;
  const cors = isMapping(section.value)
    ? readCors(section, REST_CORS_KEYS)
    : defined({ allowOrigins: readCorsList(section) });
  return { allowOrigins: ['*'], allowMethods: ['*'], ...cors };
}

function readHttpCors(section: Section): Cors | undefined {
  if (isMapping(section.value)) return readCors(section, CORS_KEYS);
  return section.flag() ? { allowOrigins: ['*'] } : undefined;
}
