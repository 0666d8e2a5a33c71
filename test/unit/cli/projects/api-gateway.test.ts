import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fallbackOf } from '../../../../node/base/lib/route-fallback.ts';
import type { Route } from '../../../../protocols/schema/route-set.ts';
import { integration, method, operation, part, ROOT, rest, route } from './api-templates.ts';
import { planOf } from './read.ts';
import { arn, lambda, listedIn, ref, resource, routesOf, template, uri } from './templates.ts';

test("a REST API's methods become routes, and the others are listed", () => {
  const text = rest(
    {
      Get: method(),
      Root: method({ ResourceId: ROOT, HttpMethod: 'ANY' }),
      Off: method({ HttpMethod: 'PUT' }, { Condition: 'Never' }),
      Mapped: method({ HttpMethod: 'POST', Integration: { Type: 'AWS', Uri: uri('Fn.Arn') } }),
      Mock: method({ HttpMethod: 'HEAD', Integration: { Type: 'MOCK' } }),
      Foreign: method({ HttpMethod: 'PATCH', Integration: { Type: 'AWS_PROXY', Uri: uri('Elsewhere') } }),
      OtherApi: method({ HttpMethod: 'DELETE', RestApiId: 'abc123' }),
      Stage: resource('ApiGateway::Stage', {
        RestApiId: ref('Api'),
        StageName: 'v1',
        Variables: { a: 'b', c: ref('Unknown') },
      }),
      Deployment: resource('ApiGateway::Deployment', { RestApiId: ref('Api'), StageName: 'v2' }),
    },
    { BinaryMediaTypes: ['image~1png'] },
  );
  assert.deepEqual(routesOf(text), ['GET /items/{id} shop-fn public 1.0', 'ANY / shop-fn public 1.0']);
  const { routes: _, ...shared } = planOf(text).http ?? assert.fail();
  assert.deepEqual(shared, { stage: 'v1', stageVariables: { a: 'b' }, binaryMediaTypes: ['image/png'] });
  assert.deepEqual(listedIn(text), [
    'Deployment',
    'Foreign',
    'Mapped',
    'Mock',
    'OtherApi',
    'Stage.Variables.c',
  ]);
});

test('a REST route with any kind of access restriction is never public', () => {
  for (const [resources, api] of [
    [{ Get: method({ AuthorizationType: 'COGNITO_USER_POOLS' }) }],
    [{ Get: method({ ApiKeyRequired: true }) }],
    [{ Waf: resource('WAFv2::WebACLAssociation') }],
    [{ Domain: resource('ApiGateway::DomainName', { MutualTlsAuthentication: { TruststoreUri: 'a' } }) }],
    [{}, { Policy: { Statement: [] } }],
    [{}, { EndpointConfiguration: { Types: ['PRIVATE'] } }],
    [{}, { DisableExecuteApiEndpoint: true }],
    [{}, { BodyS3Location: { Bucket: 'a', Key: 'b' } }],
    [{}, { Body: { paths: {}, 'x-amazon-apigateway-policy': { Statement: [] } } }],
  ] as const)
    assert.deepEqual(
      routesOf(rest({ Get: method(), ...resources }, api)),
      ['GET /items/{id} shop-fn token 1.0'],
      JSON.stringify([resources, api]),
    );
  const plain = { Domain: resource('ApiGateway::DomainName'), Get: method() };
  assert.match(routesOf(rest(plain, { EndpointConfiguration: { Types: ['EDGE'] } }))[0] ?? '', /public/);
});

test("a mock integration for OPTIONS answers the preflight requests of its path's routes", () => {
  const header = 'method.response.header.Access-Control';
  const response = {
    ResponseParameters: {
      [`${header}-Allow-Origin`]: "'https://a.example'",
      [`${header}-Allow-Methods`]: "'GET,PUT'",
      [`${header}-Allow-Headers`]: "'X-A'",
      [`${header}-Expose-Headers`]: 'integration.response.header.X',
      [`${header}-Allow-Credentials`]: "'true'",
      [`${header}-Max-Age`]: "'60'",
    },
    ResponseTemplates: {
      'application/json':
        '#if($origin == "https://b.example" || $origin.matches("https://.+[.]c[.]example"))',
    },
  };
  const text = rest({
    Get: method(),
    List: method({ ResourceId: ref('Items') }),
    Options: method({
      HttpMethod: 'OPTIONS',
      Integration: { Type: 'MOCK', IntegrationResponses: [response] },
    }),
  });
  assert.deepEqual(
    planOf(text).http?.routes.map(({ preflight }) => preflight),
    [
      {
        allowOrigins: ['https://a.example', 'https://b.example', 'https://*.c.example'],
        allowMethods: ['GET', 'PUT'],
        allowHeaders: ['X-A'],
        allowCredentials: true,
        maxAgeSeconds: 60,
      },
      undefined,
    ],
  );
  assert.deepEqual(listedIn(text), []);
});

test("an HTTP API's routes have their integration's payload format", () => {
  const resources = {
    Fn: lambda(),
    Api: resource('ApiGatewayV2::Api', { ProtocolType: 'HTTP', CorsConfiguration: { AllowOrigins: ['*'] } }),
    Stage: resource('ApiGatewayV2::Stage', {
      ApiId: ref('Api'),
      StageName: '$default',
      StageVariables: { a: 'b' },
    }),
    New: integration({ PayloadFormatVersion: '2.0' }),
    Old: integration({ PayloadFormatVersion: '1.0' }),
    Mapped: integration({ RequestParameters: { 'overwrite:path': '/x' } }),
    Proxy: integration({ IntegrationType: 'HTTP_PROXY' }),
    A: route('$default', 'New'),
    B: route('GET /b', 'Old', { AuthorizationType: 'JWT' }),
    C: route('GET /c', 'Mapped'),
    D: route('GET /d', 'Proxy'),
  };
  const text = template(resources);
  assert.deepEqual(routesOf(text), ['ANY $default shop-fn public 2.0', 'GET /b shop-fn token 1.0']);
  const { routes: _, ...shared } = planOf(text).http ?? assert.fail();
  assert.deepEqual(shared, { cors: { allowOrigins: ['*'] }, stageVariables: { a: 'b' } });
  assert.deepEqual(listedIn(text), ['B.AuthorizationType', 'C', 'D', 'Mapped', 'Proxy']);
  const sockets = template({
    ...resources,
    Api: resource('ApiGatewayV2::Api', { ProtocolType: 'WEBSOCKET' }),
  });
  assert.deepEqual(routesOf(sockets), []);
  const quick = resource('ApiGatewayV2::Api', {
    ProtocolType: 'HTTP',
    Target: arn('Fn'),
    RouteKey: 'PUT /q',
  });
  assert.deepEqual(routesOf(template({ Fn: lambda(), quick })), ['PUT /q shop-fn public 2.0']);
});

test("an OpenAPI definition's operations become routes, with the definition's security", () => {
  const Body = {
    security: [{ key: [] }],
    'x-amazon-apigateway-cors': { allowOrigins: ['https://a.example'] },
    paths: {
      '/a': {
        parameters: [],
        get: operation(),
        put: operation({ security: [] }, { payloadFormatVersion: '1.0' }),
      },
      '/b': { get: operation({ security: [], 'x-amazon-apigateway-auth': { type: 'AWS_IAM' } }), put: {} },
      '/c': {
        get: operation({}, { requestParameters: { a: 'b' } }),
        put: operation({}, { type: 'http_proxy' }),
      },
      '/$default': { 'x-amazon-apigateway-any-method': operation({ security: [{}] }) },
    },
  };
  const expected = [
    'GET /a shop-fn token 2.0',
    'PUT /a shop-fn public 1.0',
    'GET /b shop-fn token 2.0',
    // These three are left out, and must not fall through to the public default route.
    'PUT /b shop-fn token 2.0',
    'GET /c shop-fn token 2.0',
    'PUT /c shop-fn token 2.0',
    'ANY $default shop-fn public 2.0',
  ];
  const withApi = (api: object) => template({ Fn: lambda(), Api: resource('ApiGatewayV2::Api', api) });
  assert.deepEqual(routesOf(withApi({ Body })), expected);
  assert.deepEqual(planOf(withApi({ Body })).http?.cors, { allowOrigins: ['https://a.example'] });
  assert.equal(listedIn(withApi({ Body })).filter((path) => /paths..(?:b.put|c)/.test(path)).length, 3);
  const files = { 'api.json': JSON.stringify(Body) };
  const included = { 'Fn::Transform': { Name: 'AWS::Include', Parameters: { Location: 'api.json' } } };
  assert.deepEqual(routesOf(withApi({ Body: included }), { files }), expected);
  assert.deepEqual(routesOf(withApi({ BodyS3Location: 'api.json' }), { files }), expected);
  assert.deepEqual(
    [routesOf(withApi({ Body: included })), listedIn(withApi({ Body: included }))],
    [[], ['Api.Body']],
  );
});

test('a restricted route that is left out does not fall through to a public one', () => {
  const mapped = { Integration: { Type: 'AWS', Uri: uri('Fn.Arn') } };
  const textWith = (item: object, wide: object = {}) =>
    rest({
      Proxy: part(ROOT, '{proxy+}'),
      Wide: method({ ResourceId: ref('Proxy'), HttpMethod: 'ANY', ...wide }),
      Get: method({ ...mapped, ...item }),
    });
  const iam = { AuthorizationType: 'AWS_IAM' };
  assert.deepEqual(routesOf(textWith(iam)), [
    'ANY /{proxy+} shop-fn public 1.0',
    'GET /items/{id} shop-fn token 1.0',
  ]);
  assert.deepEqual(listedIn(textWith(iam)), ['Get', 'Get.AuthorizationType']);
  assert.deepEqual(routesOf(textWith({})), ['ANY /{proxy+} shop-fn public 1.0']);
  assert.deepEqual(routesOf(textWith(iam, iam)), ['ANY /{proxy+} shop-fn token 1.0']);
});

test('the fallback of a route shares requests with it, and is wider', () => {
  const keyOf = (text: string) => {
    const [method, path] = text.split(' ');
    return { method: method as Route['method'], path: path ?? '' };
  };
  const cases = [
    ['GET /a', 'ANY $default', true],
    ['GET /a', 'ANY /a', true],
    ['GET /a', 'GET /{id}', true],
    ['ANY /a/b', 'POST /{proxy+}', true],
    ['GET /a/{id}', 'GET /a/{proxy+}', true],
    ['GET /a/{proxy+}', 'GET /{x}/b/c', true],
    ['ANY $default', 'ANY /{proxy+}', false],
    ['ANY /a', 'GET /a', false],
    ['GET /a', 'POST /{id}', false],
    ['GET /', 'ANY /{proxy+}', false],
    ['GET /a/b', 'ANY /{id}', false],
    ['GET /a/b', 'ANY /c/{proxy+}', false],
    ['GET /a/{proxy+}', 'GET /a/b', false],
  ] as const;
  for (const [missing, other, expected] of cases)
    assert.equal(fallbackOf(keyOf(missing), [keyOf(other)]) !== undefined, expected, `${missing}, ${other}`);
  const routes = ['ANY $default', 'ANY /{proxy+}', 'ANY /a/{proxy+}'].map(keyOf);
  assert.equal(fallbackOf(keyOf('GET /a/b'), routes), routes[2]);
});

test("a route has its own API's restrictions, and not those of another API", () => {
  const route = (id: string) =>
    resource('ApiGatewayV2::Route', { ApiId: ref(id), RouteKey: `GET /${id}`, Target: ref('Proxy') });
  const text = template({
    Fn: lambda(),
    Open: resource('ApiGatewayV2::Api'),
    Closed: resource('ApiGatewayV2::Api', { DisableExecuteApiEndpoint: true }),
    Proxy: resource('ApiGatewayV2::Integration', { IntegrationType: 'AWS_PROXY', IntegrationUri: arn('Fn') }),
    A: route('Open'),
    B: route('Closed'),
  });
  assert.deepEqual(routesOf(text), ['GET /Open shop-fn public 2.0', 'GET /Closed shop-fn token 2.0']);
});

test('IAM authorization at the top of a definition protects every operation', () => {
  const Body = { 'x-amazon-apigateway-auth': { type: 'AWS_IAM' }, paths: { '/a': { get: operation() } } };
  assert.deepEqual(routesOf(rest({}, { Body })), ['GET /a shop-fn token 1.0']);
});
