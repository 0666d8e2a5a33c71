/**
 * Turns the operations of an API Gateway API into routes. A route is public only if nothing in the template restricts
 * it: every key, policy, firewall or authorizer that fsched cannot enforce makes it require a token instead.
 */

import { fallbackOf } from '../../../node/base/lib/route-fallback.ts';
import type { Cors } from '../../../protocols/schema/cors.ts';
import { type Route, routeKeyOf } from '../../../protocols/schema/route-set.ts';
import { type Claim, guardOf } from '../aws/authorizers.ts';
import { readCorsList } from '../aws/lambda-parts.ts';
import { isMapping } from '../reading/document.ts';
import { type Api, defined } from '../reading/plan.ts';
import type { Section } from '../reading/section.ts';
import { hasValue } from '../reading/verdicts.ts';
import type { Draft } from './draft.ts';
import type { Resources } from './resources.ts';

export type Integration =
  | { readonly type: 'function'; readonly functionName: string; readonly payload: Route['payload'] }
  | { readonly type: 'preflight'; readonly cors: Cors }
  /** A proxy integration whose function is not one of the project's, or is chosen by a stage variable. */
  | { readonly type: 'foreign' }
  | { readonly type: 'other' };

export interface Operation extends Pick<Route, 'method' | 'path'> {
  readonly place: Section;
  readonly integration: Integration;
  readonly restrictions: readonly Section[];
  /** The authorizer, whose place is one of the restrictions. */
  readonly claim?: Claim | undefined;
  /** True for the route of a SAM event. A problem with it stops the deploy, even in a supplement. */
  readonly isEssential?: boolean;
}

export interface Gateway {
  readonly api: Api;
  /** The settings that restrict access to every route. */
  readonly restrictions: readonly Section[];
  /** The answer to preflight requests for paths without one of their own. */
  readonly preflight?: Cors | undefined;
  readonly operations: readonly Operation[];
}

export const NOT_SERVED = {
  foreign: 'it calls no function of this project, so the route is not served',
  other: 'only Lambda proxy integrations without mappings are supported, so the route is not served',
} as const;

export function addRoutes(resources: Resources, draft: Draft, gateway: Gateway): void {
  const { api, operations } = gateway;
  const restrictionsOn = (operation: Operation) => [...gateway.restrictions, ...operation.restrictions];
  const served = operations.filter(({ integration }) => integration.type === 'function');
  const guards = new Map(served.map((each) => [each, guardOf(restrictionsOn(each), each.claim)]));
  const open = served.filter((each) => restrictionsOn(each).length === 0 || guards.get(each) !== undefined);
  for (const operation of operations) {
    const { method, path, place, restrictions, isEssential } = operation;
    const { type } = operation.integration;
    const isLeftOut = type === 'foreign' || type === 'other';
    if (isLeftOut) place.report(NOT_SERVED[type]);
    // Leaving a restricted route out must not hand its requests to one that needs no fsched token.
    const fallback = isLeftOut && restrictions.length > 0 ? fallbackOf(operation, open) : undefined;
    const { integration } = fallback ?? operation;
    if (integration.type !== 'function') continue;
    if (fallback !== undefined)
      for (const restriction of restrictions)
        restriction.report(
          `${routeKeyOf(operation)} goes to the function of ${routeKeyOf(fallback)} instead, and needs an fsched token`,
        );
    const [preflight = gateway.preflight] = operations.flatMap((other) =>
      other.path === path && other.integration.type === 'preflight' ? [other.integration.cors] : [],
    );
    const { functionName, payload } = integration;
    const access = restrictionsOn(operation).length > 0 ? 'token' : 'public';
    const optional = defined({ preflight, guard: guards.get(operation) });
    const add = () =>
      draft.addRoute({ method, path, functionName, payload, access, ...optional, api }, place);
    if (isEssential) add();
    else resources.tolerate(add, (effect) => place.report(effect));
  }
}

export const payloadOf = (version: Section): Route['payload'] =>
  Number(version.settled() ?? 2) === 1 ? '1.0' : '2.0';

export function proxyTo(draft: Draft, uri: Section, payload: Route['payload']): Integration {
  const functionName = draft.reference(uri);
  return functionName === undefined ? { type: 'foreign' } : { type: 'function', functionName, payload };
}

/** Returns the restrictions that API resources of all kinds have in common. */
export function restrictionsOf(resources: Resources, properties: Section): Section[] {
  const endpoint = properties.get('EndpointConfiguration');
  const types = isMapping(endpoint.value) ? endpoint.get('Types').or(endpoint.get('Type')) : endpoint;
  const disabled = properties.get('DisableExecuteApiEndpoint');
  const policy = properties.get('Policy');
  const mutualTls = resources
    .ofType(/^AWS::ApiGateway(?:V2)?::DomainName$/)
    .filter((id) => resources.properties(id).get('MutualTlsAuthentication').raw != null);
  return [
    ...(types.texts()?.some((type) => type.toUpperCase() === 'PRIVATE') ? [endpoint] : []),
    ...(disabled.flag() ? [disabled] : []),
    ...(policy.raw !== '' && hasValue(policy) ? [policy] : []),
    ...[...resources.ofType(/::WebACLAssociation$/), ...mutualTls].map((id) => resources.get(id)),
  ];
}

export const readMediaTypes = (types: Section): string[] | undefined =>
  types.texts()?.map((type) => type.replaceAll('~1', '/'));

/** Reads stage variables. One that is secret or needs an answer is listed, because only few handlers read them. */
export function readStageVariables(section: Section): Readonly<Record<string, string>> | undefined {
  const { reading } = section;
  const known = section.entries().flatMap(([name, variable]) => {
    const { value, secret } = reading.traced(() => reading.unasked(() => variable.settled()));
    if (value !== undefined && !secret) return [[name, value] as const];
    variable.report(
      secret ? 'a stage variable cannot be sealed, so it is left out' : 'left out; its value needs a --param',
    );
    return [];
  });
  return known.length === 0 ? undefined : Object.fromEntries(known);
}

/**
 * Reads the CORS headers of a mock integration for OPTIONS. CDK and the Serverless Framework put the first origin in
 * the header, and compare the others in a response template.
 */
export function readMock(method: Route['method'], headers: Section, templates: Section): Integration {
  const header = (name: string): string[] | undefined => {
    const wanted = `method.response.header.access-control-${name}`;
    const [, found] = headers.entries().find(([key]) => key.toLowerCase() === wanted) ?? [];
    return found?.required().startsWith("'") ? readCorsList(found) : undefined;
  };
  const origins = method === 'OPTIONS' ? header('allow-origin') : undefined;
  if (origins === undefined) return { type: 'other' };
  const compared = templates
    .entries()
    .flatMap(([, template]) => [
      ...(template.settled() ?? '').matchAll(/\$origin(?: == |\.matches\()"([^"]+)"/g),
    ])
    .map(([, origin = '']) => origin.replaceAll('.+', '*').replaceAll('[.]', '.'));
  const cors = defined({
    allowOrigins: [...new Set([...origins, ...compared])],
    allowMethods: header('allow-methods'),
    allowHeaders: header('allow-headers'),
    exposeHeaders: header('expose-headers'),
    allowCredentials: header('allow-credentials')?.[0] === 'true' || undefined,
    maxAgeSeconds: header('max-age')?.map(Number)[0],
  });
  return { type: 'preflight', cors };
}
