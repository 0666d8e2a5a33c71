/** SAM's REST and HTTP APIs, whose routes come from the events of functions and from an OpenAPI definition. */
import type { Cors } from '../../../protocols/schema/cors.ts';
import { DEFAULT_ROUTE } from '../../../protocols/schema/route-set.ts';
import { readCors, readCorsList, routeOf } from '../aws/lambda-parts.ts';
import { CORS_KEYS } from '../cloudformation/aliases.ts';
import { attachedTo, HTTP_API, REST_API } from '../cloudformation/apis.ts';
import type { Draft } from '../cloudformation/draft.ts';
import {
  addRoutes,
  type Operation,
  payloadOf,
  readMediaTypes,
  readStageVariables,
  restrictionsOf,
} from '../cloudformation/gateway.ts';
import { type DefinedOperation, readDefinition } from '../cloudformation/openapi.ts';
import type { Resources } from '../cloudformation/resources.ts';
import { fieldOf, isMapping } from '../reading/document.ts';
import { defined } from '../reading/plan.ts';
import { Section } from '../reading/section.ts';
import { apiGuards, routeGuards } from './auth.ts';
import { describeSamAuthorizer } from './authorizers.ts';
import { IMPLICIT_APIS } from './globals.ts';

const [, ...COMMON_CORS_KEYS] = CORS_KEYS;
const REST_CORS_KEYS = ['AllowOrigin', ...COMMON_CORS_KEYS] as const;

/** An `Api` or `HttpApi` event. */
export interface ApiEvent extends Omit<Operation, 'restrictions'> {
  readonly apiId: string;
}

/** Returns undefined for an event that only gives a plain API the permission to call the function. */
export function readApiEvent(
  resources: Resources,
  kind: keyof typeof IMPLICIT_APIS,
  event: Section,
  functionName: string,
): ApiEvent | undefined {
  const isRest = kind === 'Api';
  const reference = event.get(isRest ? 'RestApiId' : 'ApiId');
  const chosen = resources.chosen(reference.raw);
  const stated = fieldOf(chosen, 'Ref') ?? chosen;
  const apiId = stated == null || stated === 'AWS::NoValue' ? IMPLICIT_APIS[kind] : stated;
  if (typeof apiId !== 'string') return reference.refuse('expected a Ref to a resource of this template');
  const path = isRest ? event.get('Path').required() : (event.get('Path').settled() ?? DEFAULT_ROUTE);
  const route = routeOf(
    event,
    event.get('Method').settled() ?? (path === DEFAULT_ROUTE ? 'ANY' : event.get('Method').required()),
    path,
  );
  const payload = isRest ? '1.0' : payloadOf(event.get('PayloadFormatVersion'));
  if (resources.typeOf(apiId) === (isRest ? REST_API : HTTP_API)) return undefined;
  if (resources.typeOf(apiId) !== `AWS::Serverless::${kind}`)
    reference.refuse(`${apiId} is not an AWS::Serverless::${kind} of this template`);
  const integration = { type: 'function', functionName, payload } as const;
  return { ...route, apiId, place: event, integration, isEssential: true };
}

export function readSamApis(resources: Resources, draft: Draft, events: readonly ApiEvent[]): void {
  const byApi = Map.groupBy(events, (event) => event.apiId);
  for (const [id, own] of byApi) resources.reading.attempt(() => readApi(resources, draft, id, own));
  for (const id of resources.ofType(/^AWS::Serverless::(?:Http)?Api$/)) {
    const isDefined = ['DefinitionBody', 'DefinitionUri'].some((key) =>
      fieldOf(resources.properties(id).raw, key),
    );
    if (byApi.has(id)) continue;
    if (Object.values<string>(IMPLICIT_APIS).includes(id)) resources.leaveOut(id);
    else if (isDefined)
      resources.tolerate(
        () => readApi(resources, draft, id, []),
        (effect) => resources.leaveOut(id, effect),
      );
  }
}

function readApi(resources: Resources, draft: Draft, id: string, events: readonly ApiEvent[]): void {
  const properties = resources.use(id, ({ routes }) =>
    routes.some(({ method, path }) => events.some((each) => each.method === method && each.path === path)),
  );
  if (properties === undefined) return;
  const isRest = resources.typeOf(id) === 'AWS::Serverless::Api';
  const auth = properties.get('Auth');
  const findAuthorizer = (name: string) => {
    const settings = auth.get('Authorizers').get(name);
    return settings.isSet ? describeSamAuthorizer(name, settings, isRest, draft.reference) : undefined;
  };
  const found = readDefinition(
    draft,
    properties.get('DefinitionBody'),
    properties.get('DefinitionUri'),
    isRest,
    findAuthorizer,
  );
  const definition = found instanceof Section ? undefined : found;
  // SAM adds an event's route and its `Auth` to a REST API's own definition only on request.
  const isClosed = isRest && definition !== undefined && !properties.get('MergeDefinitions').flag();
  // SAM adds its default authorizer to an operation of a REST API unless that names one of SAM's own.
  const replacesDefault = (scheme: string): boolean =>
    !isRest || fieldOf(fieldOf(auth.raw, 'Authorizers'), scheme) !== undefined;
  const operations = combine(events, definition?.operations ?? [], isRest, isClosed).map(
    ({ operation, event, described }): Operation => {
      const isExempt =
        described !== undefined && (described.isExempt || described.schemes.some(replacesDefault));
      const facts = { ...operation, isRest, isClosed, isExempt, findAuthorizer };
      const { restrictions, claim = described?.claim } = routeGuards(auth, event?.place.get('Auth'), facts);
      return { ...operation, restrictions: [...(described?.restrictions ?? []), ...restrictions], claim };
    },
  );
  const domain = properties.get('Domain');
  const restrictions = [
    ...restrictionsOf(resources, properties),
    ...apiGuards(
      auth,
      events.map(({ place }) => place.get('Auth')),
    ),
    ...(/MutualTls/.test(JSON.stringify(resources.chosen(domain.raw ?? null))) ? [domain] : []),
    ...(found instanceof Section ? [found] : (found?.restrictions ?? [])),
  ];
  const api = {
    path: properties.path,
    cors: isRest ? undefined : (readHttpCors(properties.get('CorsConfiguration')) ?? definition?.cors),
    stage: properties.get('StageName').text() ?? (isRest ? 'Prod' : undefined),
    binaryMediaTypes: readMediaTypes(properties.get('BinaryMediaTypes')) ?? definition?.binaryMediaTypes,
    variables: readStageVariables(properties.get(isRest ? 'Variables' : 'StageVariables')),
  };
  const preflight = isRest ? readRestCors(properties.get('Cors')) : undefined;
  if (events.length === 0) resources.requireAnswers(api);
  addRoutes(resources, draft, {
    api,
    restrictions,
    preflight,
    operations: [...operations, ...attachedTo(resources, draft, id)],
  });
}

interface Combined {
  readonly operation: Omit<Operation, 'restrictions'>;
  readonly event: ApiEvent | undefined;
  readonly described: DefinedOperation | undefined;
}

/** Matches the events with the definition's operations, and decides which of the two gives each route its function. */
function combine(
  events: readonly ApiEvent[],
  definition: readonly DefinedOperation[],
  isRest: boolean,
  isClosed: boolean,
): Combined[] {
  const isSame = (one: ApiEvent, other: DefinedOperation) =>
    one.method === other.method && one.path === other.path;
  const fromEvents = events.flatMap((event): Combined[] => {
    const described = definition.find((each) => isSame(event, each));
    const own = described?.integration ?? null;
    if (isClosed && own === null) {
      event.place.report("the API's own definition has no integration for this route, so it is not served");
      return [];
    }
    // With a foreign integration, the event tells which function a literal ARN or a stage variable stands for.
    const keepsOwn = own !== null && own.type !== 'foreign' && (isClosed || !isRest);
    return [{ operation: keepsOwn ? { ...event, integration: own } : event, event, described }];
  });
  const others = definition
    .filter((each) => !events.some((event) => isSame(event, each)))
    .map((each) => ({
      operation: { ...each, integration: each.integration ?? ({ type: 'other' } as const) },
      event: undefined,
      described: each,
    }));
  return [...fromEvents, ...others];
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
