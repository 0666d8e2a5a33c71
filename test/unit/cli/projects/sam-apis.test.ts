import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accessOf, event, integration, method, operation, rest, route, samApi } from './api-templates.ts';
import { planOf, refusal } from './read.ts';
import { listedIn, ref, resource, routesOf, samFunction, template } from './templates.ts';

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

test('two APIs cannot have the same route, and a stage variable with different values is left out', () => {
  const second = (Path: string, Variables: object = {}) =>
    template({
      Fn: samFunction({ Events: { A: event(), B: event({ RestApiId: ref('Other'), Path }) } }),
      Api: resource('Serverless::Api', { Variables: { a: '1' } }),
      Other: resource('Serverless::Api', { Variables }),
    });
  assert.throws(() => planOf(second('/a')), refusal(/Api also has the route GET \/a/));
  const differing = second('/b', { a: '2', b: '3' });
  assert.deepEqual(planOf(differing).http?.stageVariables, { b: '3' });
  assert.deepEqual(listedIn(differing), ['Api (stage variable a)', 'Other (stage variable a)']);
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
