/** API Gateway's REST APIs (AWS::ApiGateway) and HTTP APIs (AWS::ApiGatewayV2). */
import { DEFAULT_ROUTE } from '../../../protocols/schema/route-set.ts';
import { readCors, routeOf } from '../aws/lambda-parts.ts';
import { Section } from '../reading/section.ts';
import { hasValue } from '../reading/verdicts.ts';
import { CORS_KEYS } from './aliases.ts';
import { describeResource, HTTP_AUTHORIZER, REST_AUTHORIZER } from './authorizers.ts';
import type { Draft } from './draft.ts';
import {
  addRoutes,
  type Integration,
  NOT_SERVED,
  type Operation,
  payloadOf,
  proxyTo,
  readMediaTypes,
  readMock,
  readStageVariables,
  restrictionsOf,
} from './gateway.ts';
import { readDefinition } from './openapi.ts';
import type { Resources } from './resources.ts';

export const REST_API = 'AWS::ApiGateway::RestApi';
export const HTTP_API = 'AWS::ApiGatewayV2::Api';
const RESOURCE = 'AWS::ApiGateway::Resource';
const INTEGRATION = 'AWS::ApiGatewayV2::Integration';

export function readApis(resources: Resources, draft: Draft): void {
  for (const type of [REST_API, HTTP_API])
    resources.each(type, (id, properties) => new ApiReader(resources, draft, id, properties).read());
}

/** Returns the plain methods or routes that are added to one of SAM's APIs. */
export const attachedTo = (resources: Resources, draft: Draft, id: string): Operation[] =>
  new ApiReader(resources, draft, id, resources.properties(id)).attached();

class ApiReader {
  readonly #resources: Resources;
  readonly #draft: Draft;
  readonly #id: string;
  readonly #properties: Section;
  readonly #type: string;
  readonly #isRest: boolean;

  constructor(resources: Resources, draft: Draft, id: string, properties: Section) {
    this.#resources = resources;
    this.#draft = draft;
    this.#id = id;
    this.#properties = properties;
    this.#type = resources.typeOf(id) ?? '';
    this.#isRest = this.#type === REST_API || this.#type === 'AWS::Serverless::Api';
  }

  read(): string | null {
    const resources = this.#resources;
    const properties = this.#properties;
    const isRest = this.#isRest;
    if (properties.get('ProtocolType').settled() === 'WEBSOCKET')
      return 'a WebSocket API is not served; a web server can accept WebSockets itself';
    const found = readDefinition(
      this.#draft,
      properties.get('Body'),
      properties.get('BodyS3Location'),
      isRest,
    );
    const definition = found instanceof Section ? undefined : found;
    const operations = [
      ...(definition?.operations ?? []).map((each) => ({ ...each, integration: each.integration ?? OTHER })),
      ...this.#quickCreate(),
      ...this.attached(),
    ];
    const cors = properties.get('CorsConfiguration');
    const api = {
      path: properties.path,
      cors: cors.isSet ? readCors(cors, CORS_KEYS) : definition?.cors,
      binaryMediaTypes: readMediaTypes(properties.get('BinaryMediaTypes')) ?? definition?.binaryMediaTypes,
      ...this.#stage(),
    };
    const restrictions = [
      ...restrictionsOf(resources, properties),
      ...(found instanceof Section ? [found] : (found?.restrictions ?? [])),
    ];
    resources.requireAnswers(api);
    addRoutes(resources, this.#draft, { api, restrictions, operations });
    return null;
  }

  /** The operations that are resources of their own. */
  attached(): Operation[] {
    const resources = this.#resources;
    const operations: Operation[] = [];
    for (const id of this.#owned(this.#isRest ? 'AWS::ApiGateway::Method' : 'AWS::ApiGatewayV2::Route'))
      resources.read(id, (properties) => {
        const operation = this.#isRest ? this.#method(properties) : this.#route(properties);
        const { type } = operation.integration;
        operations.push(operation);
        return type === 'foreign' || type === 'other' ? NOT_SERVED[type] : null;
      });
    return operations;
  }

  #owned(type: string): string[] {
    const resources = this.#resources;
    const ownerOf = (id: string) => resources.properties(id).get(this.#isRest ? 'RestApiId' : 'ApiId').raw;
    return resources.ofType(type).filter((id) => resources.idIn(ownerOf(id), this.#type) === this.#id);
  }

  /** The resources of a type that belong to this API, and whose conditions hold. */
  #parts(type: string): { readonly id: string; readonly properties: Section }[] {
    return this.#owned(type).flatMap((id) => {
      const properties = this.#resources.use(id);
      return properties ? [{ id, properties }] : [];
    });
  }

  /** Routes are served once and without a stage in their path, so only the first stage counts. */
  #stage(): { readonly stage: string | undefined; readonly variables: Record<string, string> | undefined } {
    const deployments = this.#parts(
      this.#isRest ? 'AWS::ApiGateway::Deployment' : 'AWS::ApiGatewayV2::Deployment',
    );
    const [first, ...others] = [
      ...this.#parts(this.#isRest ? 'AWS::ApiGateway::Stage' : 'AWS::ApiGatewayV2::Stage'),
      ...deployments.filter(({ properties }) => properties.get('StageName').isSet),
    ];
    for (const { id } of others) this.#resources.leaveOut(id, 'a project serves one stage of an API');
    if (first === undefined) return { stage: undefined, variables: undefined };
    const { properties } = first;
    const variables = properties
      .get('Variables')
      .or(properties.get('StageVariables'))
      .or(properties.get('StageDescription').get('Variables'));
    const stage = properties.get('StageName').text();
    return { stage: stage === DEFAULT_ROUTE ? undefined : stage, variables: readStageVariables(variables) };
  }

  #method(method: Section): Operation {
    const route = routeOf(
      method,
      method.get('HttpMethod').required(),
      this.#pathOf(method.get('ResourceId')),
    );
    const integration = method.get('Integration');
    const type = integration.get('Type').settled()?.toUpperCase();
    const [response = integration.with({})] = integration.get('IntegrationResponses').items();
    const mock = () =>
      readMock(route.method, response.get('ResponseParameters'), response.get('ResponseTemplates'));
    const proxy = () => proxyTo(this.#draft, integration.get('Uri'), '1.0');
    return {
      ...route,
      place: method,
      integration: type === 'AWS_PROXY' ? proxy() : type === 'MOCK' ? mock() : OTHER,
      ...this.#access(method),
    };
  }

  #pathOf(reference: Section): string {
    const resources = this.#resources;
    const id = resources.idIn(reference.raw, RESOURCE, this.#type);
    if (id === this.#id) return '';
    const resource = (id && resources.use(id)) || reference.refuse('expected a resource of this template');
    return reference.reading.step(
      () => `${this.#pathOf(resource.get('ParentId'))}/${resource.get('PathPart').required()}`,
    );
  }

  #route(route: Section): Operation {
    const id = this.#resources.idIn(route.get('Target').raw, INTEGRATION);
    const integration = id === undefined ? undefined : this.#resources.use(id);
    const isProxy =
      integration?.get('IntegrationType').required().toUpperCase() === 'AWS_PROXY' &&
      !['IntegrationSubtype', 'RequestParameters', 'ResponseParameters'].some((key) =>
        hasValue(integration.get(key)),
      );
    const target = isProxy
      ? proxyTo(
          this.#draft,
          integration.get('IntegrationUri'),
          payloadOf(integration.get('PayloadFormatVersion')),
        )
      : OTHER;
    if (id !== undefined && target.type !== 'function') this.#resources.leaveOut(id, NOT_SERVED.other);
    return {
      ...routeKeyIn(route.get('RouteKey')),
      place: route,
      integration: target,
      ...this.#access(route),
    };
  }

  #access(operation: Section): Pick<Operation, 'restrictions' | 'claim'> {
    const place = operation.get('AuthorizationType');
    const key = operation.get('ApiKeyRequired');
    const type = (place.settled() ?? 'NONE').toUpperCase();
    const read = () => {
      if (type === 'AWS_IAM') return null;
      const reference = operation.get('AuthorizerId');
      const id = this.#resources.idIn(reference.raw, this.#isRest ? REST_AUTHORIZER : HTTP_AUTHORIZER);
      const properties = id === undefined ? undefined : this.#resources.use(id);
      if (id === undefined || properties === undefined)
        return reference.refuse('expected a Ref to an authorizer of this template');
      const described = describeResource(id, properties, this.#isRest, this.#draft.reference);
      return { ...described, scopes: operation.get('AuthorizationScopes') };
    };
    return {
      restrictions: [...(type === 'NONE' ? [] : [place]), ...(key.flag() ? [key] : [])],
      claim: { place, read },
    };
  }

  /** With `Target`, an HTTP API creates one route by itself. */
  #quickCreate(): Operation[] {
    const place = this.#properties.get('Target');
    if (place.raw == null) return [];
    const integration = proxyTo(this.#draft, place, '2.0');
    return [{ ...routeKeyIn(this.#properties.get('RouteKey')), place, integration, restrictions: [] }];
  }
}

const OTHER: Integration = { type: 'other' };

function routeKeyIn(key: Section): Pick<Operation, 'method' | 'path'> {
  const [method = '', path = method] = (key.settled() ?? DEFAULT_ROUTE).trim().split(/\s+/);
  return routeOf(key, method, path);
}
