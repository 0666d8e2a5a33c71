/** The `authorizer` of `http` and `httpApi` events in serverless.yml. */
import { type Claim, type Described, requireKnownKeys } from '../aws/authorizers.ts';
import { describeResource, type FindFunction, REST_AUTHORIZER } from '../cloudformation/authorizers.ts';
import { functionIn } from '../cloudformation/draft.ts';
import { fieldOf, isMapping } from '../reading/document.ts';
import { defined, type PlannedRoute, type Unit } from '../reading/plan.ts';
import type { Section } from '../reading/section.ts';
import { logicalNameOf, type Service } from './service.ts';

const isIam = (type: Section): boolean => type.text()?.toUpperCase() === 'AWS_IAM';

export const httpClaim = (service: Service, place: Section): Claim => ({
  place,
  read() {
    const use = isMapping(place.value) ? place : place.with({ name: place.raw });
    if (isIam(use.get('type'))) return null;
    requireKnownKeys(use, 'name id type scopes');
    const name = use.get('name').required();
    const settings = service.provider.get('httpApi').get('authorizers').get(name);
    if (!settings.isSet) place.refuse(`provider.httpApi.authorizers has no ${name}`);
    requireKnownKeys(
      settings,
      `type name identitySource issuerUrl audience functionName functionArn managedExternally resultTtlInSeconds
       enableSimpleResponses payloadVersion`,
    );
    requireUnchanged(service, `HttpApiAuthorizer${logicalNameOf(settings.get('name').settled() ?? name)}`);
    const key = settings.get('functionName');
    return {
      name,
      isRest: false,
      type: settings.get('type').settled() ?? 'jwt',
      sources: settings.get('identitySource').texts(),
      issuer: settings.get('issuerUrl').text(),
      audience: settings.get('audience'),
      target: () => (key.isSet ? functionAt(service, key) : finder(service)(settings.get('functionArn'))),
      ttl: settings.get('resultTtlInSeconds'),
      payload: settings.get('payloadVersion'),
      simpleResponses: settings.get('enableSimpleResponses'),
      scopes: use.get('scopes'),
    };
  },
});

export const restClaim = (service: Service, place: Section): Claim => ({
  place,
  read() {
    const short = isMapping(place.value) ? undefined : (place.text() ?? '');
    const isArn = short !== undefined && (short.includes(':') || place.reading.isPending(short));
    const use = short === undefined ? place : place.with({ [isArn ? 'arn' : 'name']: place.raw });
    if (isIam(short === undefined ? use.get('type') : place)) return null;
    requireKnownKeys(
      use,
      `name arn type authorizerId scopes claims identitySource identityValidationExpression resultTtlInSeconds
       managedExternally`,
    );
    const id = use.get('authorizerId');
    const described = id.raw == null ? describeInline(service, use) : describeOwn(service, id);
    return { ...described, scopes: use.get('scopes') };
  },
});

function describeInline(service: Service, use: Section): Described {
  const arn = use.get('arn');
  const ttl = use.get('resultTtlInSeconds');
  const text = arn.text();
  const stated = use.get('type').settled()?.toUpperCase();
  const isPool = text?.includes(':cognito-idp:') || stated === 'COGNITO_USER_POOLS';
  // Without a type, only the ARN shows whether it is a user pool or a function.
  if (!isPool) arn.settled();
  const name = use.get('name').settled() ?? text?.split(/[:/]/).at(-1) ?? use.get('name').required();
  const generatedId = `${logicalNameOf(name)}ApiGatewayAuthorizer`;
  requireUnchanged(service, generatedId);
  const type = isPool ? 'COGNITO_USER_POOLS' : (stated ?? 'TOKEN');
  const needsNone = type === 'REQUEST' && ttl.number() === 0;
  return {
    name,
    generatedId,
    isRest: true,
    type,
    sources: use.get('identitySource').texts() ?? (needsNone ? undefined : ['request.header.Authorization']),
    pools: arn,
    target: () => (arn.isSet ? finder(service)(arn) : functionAt(service, use.get('name'))),
    ttl,
    pattern: use.get('identityValidationExpression'),
  };
}

function describeOwn(service: Service, reference: Section): Described {
  const id = fieldOf(service.variables.expand(reference.raw), 'Ref');
  const [first, second] = entriesOf(service, id);
  if (typeof id !== 'string' || second !== undefined || first?.get('Type').text() !== REST_AUTHORIZER)
    return reference.refuse(`expected a Ref to an ${REST_AUTHORIZER} that is defined once in this file`);
  service.authorizerIds.add(id);
  return describeResource(id, first.get('Properties'), true, finder(service));
}

const entriesOf = (service: Service, wanted: unknown): Section[] =>
  [...service.resources('Resources'), ...service.resources('extensions')].flatMap(([id, each]) =>
    id === wanted ? [each] : [],
  );

function requireUnchanged(service: Service, id: string): void {
  for (const each of entriesOf(service, id))
    each.refuse('a change to a generated authorizer is not supported');
}

/** The names of the functions that are deployed, by their keys. */
const namesOf = (service: Service): Map<string, string> =>
  new Map(
    service
      .functions()
      .flatMap(([key, definition]) =>
        service.deploys(key, definition) ? [[key, service.functionName(key, definition)] as const] : [],
      ),
  );

const functionAt = (service: Service, key: Section): string | undefined =>
  namesOf(service).get(key.required());

const finder =
  (service: Service): FindFunction =>
  (uri) => {
    const { name, qualifier } = functionIn(uri);
    return qualifier === '$LATEST' && [...namesOf(service).values()].includes(name) ? name : undefined;
  };

/**
 * The framework merges the authorizers of `http` events that have the same name, and the last event decides. Here
 * the shortest cache time and any pattern apply too.
 */
export function withMergedAuthorizers(units: readonly Unit[]): Unit[] {
  const all = units.flatMap(({ routes }) => routes);
  const merged = (route: PlannedRoute): PlannedRoute => {
    const { guard } = route;
    if (guard?.generatedId === undefined) return route;
    const named = all.flatMap((other) =>
      other.guard && other.guard.generatedId === guard.generatedId ? [other.guard.authorizer] : [],
    );
    const last = named.at(-1) ?? guard.authorizer;
    const times = named.flatMap(({ ttlSeconds }) => ttlSeconds ?? []);
    const pattern = named.findLast((each) => each.type === last.type && each.pattern)?.pattern;
    const ttlSeconds = last.ttlSeconds && Math.min(...times);
    return { ...route, guard: { ...guard, authorizer: { ...last, ...defined({ pattern, ttlSeconds }) } } };
  };
  return units.map((unit) => ({ ...unit, routes: unit.routes.map(merged) }));
}
