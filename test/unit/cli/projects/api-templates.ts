/** Builds templates with API Gateway's resources, plain and SAM's. */
import { arn, lambda, NEVER, ref, resource, routesOf, samFunction, template, uri } from './templates.ts';

export const ROOT = { 'Fn::GetAtt': ['Api', 'RootResourceId'] };

export const part = (ParentId: object, PathPart: string) =>
  resource('ApiGateway::Resource', { RestApiId: ref('Api'), ParentId, PathPart });

export const method = (properties: object = {}, rest: object = {}) =>
  resource(
    'ApiGateway::Method',
    {
      RestApiId: ref('Api'),
      ResourceId: ref('Item'),
      HttpMethod: 'GET',
      AuthorizationType: 'NONE',
      Integration: { Type: 'AWS_PROXY', Uri: uri('Fn.Arn') },
      ...properties,
    },
    rest,
  );

export const rest = (resources: object, api: object = {}): string =>
  template(
    {
      Fn: lambda(),
      Api: resource('ApiGateway::RestApi', { Policy: '', ...api }),
      Items: part(ROOT, 'items'),
      Item: part(ref('Items'), '{id}'),
      ...resources,
    },
    NEVER,
  );

export const route = (RouteKey: string, integration: string, properties: object = {}) =>
  resource('ApiGatewayV2::Route', {
    ApiId: ref('Api'),
    RouteKey,
    Target: { 'Fn::Join': ['/', ['integrations', ref(integration)]] },
    ...properties,
  });

export const integration = (properties: object) =>
  resource('ApiGatewayV2::Integration', {
    ApiId: ref('Api'),
    IntegrationType: 'AWS_PROXY',
    IntegrationUri: arn('Fn'),
    ...properties,
  });

export const operation = (fields: object = {}, settings: object = {}) => ({
  'x-amazon-apigateway-integration': { type: 'aws_proxy', uri: uri('Fn.Arn'), ...settings },
  ...fields,
});

export const event = (properties: object = {}, Type = 'Api') => ({
  Type,
  Properties: {
    [Type === 'Api' ? 'RestApiId' : 'ApiId']: ref('Api'),
    Path: '/a',
    Method: 'get',
    ...properties,
  },
});

export const samApi = (api: object, events: object, type = 'Api', others: object = {}): string =>
  template({ Fn: samFunction({ Events: events }), Api: resource(`Serverless::${type}`, api, others) }, NEVER);

export const accessOf = (text: string): string =>
  routesOf(text)
    .map((each) => each.split(' ')[3])
    .join();
