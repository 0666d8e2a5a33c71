import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fallbackOf } from '../../../cli/projects/cloudformation/fallback.ts';
import type { Route } from '../../../protocols/schema/route-set.ts';
import { planOf, refusal } from './read.ts';
import {
  arn,
  lambda,
  listedIn,
  NEVER,
  ref,
  resource,
  routesOf,
  samFunction,
  template,
  uri,
} from './templates.ts';

const ROOT = { 'Fn::GetAtt': ['Api', 'RootResourceId'] };
const part = (ParentId: object, PathPart: string) =>
  resource('ApiGateway::Resource', { RestApiId: ref('Api'), ParentId, PathPart });
const method = (properties: object = {}, rest: object = {}) =>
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
const rest = (resources: object, api: object = {}): string =>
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

const route = (RouteKey: string, integration: string, properties: object = {}) =>
  resource('ApiGatewayV2::Route', {
    ApiId: ref('Api'),
    RouteKey,
    Target: { 'Fn::Join': ['/', ['integrations', ref(integration)]] },
    ...properties,
  });
const integration = (properties: object) =>
  resource('ApiGatewayV2::Integration', {
    ApiId: ref('Api'),
    IntegrationType: 'AWS_PROXY',
    IntegrationUri: arn('Fn'),
    ...properties,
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

const operation = (fields: object = {}, settings: object = {}) => ({
  'x-amazon-apigateway-integration': { type: 'aws_proxy', uri: uri('Fn.Arn'), ...settings },
  ...fields,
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

const event = (properties: object = {}, Type = 'Api') => ({
  Type,
  Properties: {
    [Type === 'Api' ? 'RestApiId' : 'ApiId']: ref('Api'),
    Path: '/a',
    Method: 'get',
    ...properties,
  },
});
const samApi = (api: object, events: object, type = 'Api', others: object = {}): string =>
  template({ Fn: samFunction({ Events: events }), Api: resource(`Serverless::${type}`, api, others) }, NEVER);
const accessOf = (text: string): string =>
  routesOf(text)
    .map((each) => each.split(' ')[3])
    .join();

test("under a REST API's own definition, an event relaxes access only with OverrideApiAuth or MergeDefinitions", () => {
  const DefinitionBody = { paths: { '/a': { get: operation() } } };
  for (const [Auth, relaxed] of [
    [{ DefaultAuthorizer: 'AWS_IAM' }, { Authorizer: 'NONE' }],
    [{ ApiKeyRequired: true }, { ApiKeyRequired: false }],
  ]) {
    const access = (api: object, more: object = {}) =>
      accessOf(samApi({ Auth, ...api }, { E: event({ Auth: { ...relaxed, ...more } }) }));
    assert.equal(access({}), 'public');
    assert.equal(access({ DefinitionBody }), 'token');
    assert.equal(access({ DefinitionBody }, { OverrideApiAuth: true }), 'public');
    assert.equal(access({ DefinitionBody, MergeDefinitions: true }), 'public');
  }
  assert.equal(
    accessOf(samApi({ DefinitionBody }, { E: event({ Auth: { Authorizer: 'AWS_IAM' } }) })),
    'token',
  );
  const exempt = { paths: { '/a': { get: operation({ security: [{ NONE: [] }] }), put: operation() } } };
  assert.equal(
    accessOf(samApi({ DefinitionBody: exempt, Auth: { DefaultAuthorizer: 'AWS_IAM' } }, {})),
    'public,token',
  );
});

test("a REST API's own definition decides which routes exist, and an event names a function that it leaves open", () => {
  const paths = {
    '/b': { get: operation() },
    '/c': { get: operation({}, { uri: 'arn:aws:lambda:a:1:function:x' }) },
  };
  const events = { A: event(), C: event({ Path: '/c' }) };
  const text = samApi({ DefinitionBody: { paths } }, events);
  assert.deepEqual(routesOf(text), ['GET /c shop-fn public 1.0', 'GET /b shop-fn public 1.0']);
  assert.deepEqual(listedIn(text), ['Fn.Events.A.Properties']);
  assert.equal(routesOf(samApi({ DefinitionBody: { paths }, MergeDefinitions: true }, events)).length, 3);
  const mapped = { paths: { '/a': { get: operation({}, { type: 'aws' }) } } };
  assert.deepEqual(routesOf(samApi({ DefinitionBody: mapped }, { A: event() })), []);
});

test("SAM's default authorizer spares preflight routes as the translator does", () => {
  const Auth = { DefaultAuthorizer: 'AWS_IAM' };
  const both = (type?: string) => ({ A: event({}, type), B: event({ Method: 'options' }, type) });
  assert.equal(accessOf(samApi({ Auth }, both())), 'token,token');
  assert.equal(
    accessOf(samApi({ Auth: { ...Auth, AddDefaultAuthorizerToCorsPreflight: false } }, both())),
    'token,public',
  );
  assert.equal(
    accessOf(samApi({ Auth: { ApiKeyRequired: true, AddApiKeyRequiredToCorsPreflight: false } }, both())),
    'token,public',
  );
  assert.equal(accessOf(samApi({ Auth }, both('HttpApi'), 'HttpApi')), 'token,public');
});

test("an event's resource policy restricts the whole API", () => {
  const events = {
    A: event(),
    B: event({ Path: '/b', Auth: { ResourcePolicy: { IpRangeWhitelist: ['10.0.0.0/8'] } } }),
  };
  assert.equal(accessOf(samApi({}, events)), 'token,token');
});

test('an API with a false condition has no routes', () => {
  assert.deepEqual(routesOf(samApi({}, { A: event() }, 'Api', { Condition: 'Never' })), []);
});

test('a SAM event for a plain API adds no route of its own', () => {
  const text = rest({ Fn: samFunction({ Events: { A: event() } }), Get: method() });
  assert.deepEqual(routesOf(text), ['GET /items/{id} shop-fn public 1.0']);
});

test('two APIs cannot have the same route, or different values of a stage variable', () => {
  const second = (Path: string, Variables: object = {}) =>
    template({
      Fn: samFunction({ Events: { A: event(), B: event({ RestApiId: ref('Other'), Path }) } }),
      Api: resource('Serverless::Api', { Variables: { a: '1' } }),
      Other: resource('Serverless::Api', { Variables }),
    });
  assert.throws(() => planOf(second('/a')), refusal(/Api also has the route GET \/a/));
  assert.throws(() => planOf(second('/b', { a: '2' })), refusal(/stage variable a/));
  assert.deepEqual(planOf(second('/b', { a: '1', b: '2' })).http?.stageVariables, { a: '1', b: '2' });
  const events = { A: { Type: 'Api', Properties: { Path: '/items/{key}', Method: 'get' } } };
  const beside = rest({ Fn: samFunction({ Events: events }), Get: method() });
  assert.deepEqual([routesOf(beside), listedIn(beside)], [['GET /items/{key} shop-fn public 1.0'], ['Get']]);
});

test('a secret is never stored as a stage variable', () => {
  const text = samApi({ Variables: { a: '{{resolve:secretsmanager:key}}' } }, { A: event() });
  const answers = { 'secretsmanager:key': 'hidden' };
  assert.equal(planOf(text, { answers }).http?.stageVariables, undefined);
  assert.deepEqual(listedIn(text, { answers }), ['Api.Variables.a']);
});

test("SAM's HTTP API has its own CORS and stage, and its definition's integration wins over an event", () => {
  const paths = {
    '/a': {
      get: operation({}, { payloadFormatVersion: '1.0' }),
      put: operation({ security: [{ key: [] }] }),
    },
  };
  const api = { CorsConfiguration: true, StageVariables: { a: 'b' }, DefinitionBody: { paths } };
  const text = samApi(api, { A: event({}, 'HttpApi'), B: event({ Method: 'post' }, 'HttpApi') }, 'HttpApi');
  assert.deepEqual(routesOf(text), [
    'GET /a shop-fn public 1.0',
    'POST /a shop-fn public 2.0',
    'PUT /a shop-fn token 2.0',
  ]);
  const { routes: _, ...shared } = planOf(text).http ?? assert.fail();
  assert.deepEqual(shared, { cors: { allowOrigins: ['*'] }, stageVariables: { a: 'b' } });
  assert.throws(
    () => planOf(samApi({}, { A: event() }, 'HttpApi')),
    refusal(/RestApiId: Api is not an AWS::Serverless::Api/),
  );
});

test("an event's Auth is listed only where SAM ignores it", () => {
  const api = {
    Auth: { DefaultAuthorizer: 'AWS_IAM' },
    DefinitionBody: { paths: { '/a': { get: operation() } } },
  };
  const guard = 'Api.Auth.DefaultAuthorizer';
  assert.deepEqual(listedIn(samApi(api, { A: event() })), [guard]);
  const relaxed = samApi(api, { A: event({ Auth: { Authorizer: 'NONE' } }) });
  assert.deepEqual(listedIn(relaxed), [guard, 'Fn.Events.A.Properties.Auth.Authorizer']);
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

test("a second API's stage name is listed, because events have the first one's", () => {
  const api = (StageName: string) => resource('Serverless::Api', { StageName });
  const event = (id: string) => ({
    Type: 'Api',
    Properties: { Path: `/${id}`, Method: 'get', RestApiId: ref(id) },
  });
  const textWith = (second: string) =>
    template({
      A: api('one'),
      B: api(second),
      Fn: samFunction({ Events: { A: event('A'), B: event('B') } }),
    });
  assert.deepEqual([listedIn(textWith('one')), listedIn(textWith('two'))], [[], ['B (stage)']]);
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

test("a plain route on one of SAM's APIs is served with its own access, also beside a public catch-all", () => {
  const http = template({
    Fn: samFunction({ Events: { All: { Type: 'HttpApi', Properties: { ApiId: ref('Api') } } } }),
    Api: resource('Serverless::HttpApi'),
    Live: resource('Lambda::Alias', { FunctionName: ref('Fn'), FunctionVersion: '$LATEST', Name: 'live' }),
    Call: integration({ IntegrationUri: ref('Live') }),
    Proxy: integration({ IntegrationType: 'HTTP_PROXY' }),
    A: route('GET /a', 'Call', { AuthorizationType: 'JWT' }),
    B: route('GET /b', 'Proxy', { AuthorizationType: 'JWT' }),
  });
  assert.deepEqual(routesOf(http), [
    'ANY $default shop-fn public 2.0',
    'GET /a shop-fn@live token 2.0',
    'GET /b shop-fn token 2.0',
  ]);
  const text = rest({
    Fn: samFunction({ Events: { All: event({ Path: '/{proxy+}' }) } }),
    Api: resource('Serverless::Api'),
    Get: method({ AuthorizationType: 'AWS_IAM' }),
  });
  assert.deepEqual(routesOf(text), ['GET /{proxy+} shop-fn public 1.0', 'GET /items/{id} shop-fn token 1.0']);
});
