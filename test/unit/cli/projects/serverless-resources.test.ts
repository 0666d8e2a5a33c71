import assert from 'node:assert/strict';
import { test } from 'node:test';
import { planOf, serverless } from './read.ts';
import { arn, listedIn, ref, resource, routesOf } from './templates.ts';

const withResources = (resources: object): string =>
  serverless([], [], `resources: ${JSON.stringify(resources)}`);
const rule = (rest: object = {}) =>
  resource(
    'Events::Rule',
    { ScheduleExpression: 'rate(1 day)', Targets: [{ Arn: arn('FnLambdaFunction') }] },
    rest,
  );

test('a plain rule under resources calls a function of the service, if its condition holds', () => {
  const text = withResources({
    Conditions: { Never: { 'Fn::Equals': ['a', 'b'] } },
    Resources: { Daily: rule(), Off: rule({ Condition: 'Never' }), Table: resource('DynamoDB::Table') },
  });
  assert.deepEqual(
    planOf(text).schedules.map(({ name, functionName }) => [name, functionName]),
    [['shop-dev-daily', 'shop-dev-fn']],
  );
  assert.deepEqual(listedIn(text), ['resources.Resources.Table']);
});

test('a plain route is served, unless the framework or another part of the file could restrict it', () => {
  const api = (id: string) => ({
    [id]: resource('ApiGatewayV2::Api', { ProtocolType: 'HTTP' }),
    Call: resource('ApiGatewayV2::Integration', {
      IntegrationType: 'AWS_PROXY',
      IntegrationUri: arn('FnLambdaFunction'),
    }),
    Get: resource('ApiGatewayV2::Route', {
      ApiId: ref(id),
      RouteKey: 'GET /a',
      Target: { 'Fn::Join': ['/', ['integrations', ref('Call')]] },
    }),
  });
  assert.deepEqual(routesOf(withResources({ Resources: api('Own') })), ['GET /a shop-dev-fn public 2.0']);
  const restricted = { Get: { Properties: { AuthorizationType: 'AWS_IAM' } } };
  for (const resources of [
    { Resources: api('HttpApi') },
    { Resources: api('Own'), extensions: restricted },
    [{ Resources: api('Own') }, { Resources: restricted }],
  ]) {
    assert.deepEqual(routesOf(withResources(resources)), []);
    assert.ok(listedIn(withResources(resources)).some((path) => path.endsWith('Resources.Get')));
  }
});

test('turning the built-in esbuild off is not listed', () => {
  assert.deepEqual(listedIn(serverless([], [], 'build: {esbuild: false}')), []);
});

test('a public route never gets the requests of a restricted route that is not served', () => {
  const events = (...items: string[]) =>
    serverless(['events:', ...items.map((item) => `  - http: {${item}}`)]);
  const mapped = (settings: string) => `method: get, path: admin, integration: lambda, ${settings}`;
  const open = 'method: any, path: "{proxy+}"';
  const wide = 'ANY /{proxy+} shop-dev-fn public 1.0';
  for (const guard of ['authorizer: aws_iam', 'private: true']) {
    assert.deepEqual(routesOf(events(mapped(guard), open)), ['GET /admin shop-dev-fn token 1.0', wide]);
    assert.deepEqual(routesOf(events(mapped(guard))), []);
  }
  assert.deepEqual(routesOf(events(mapped('private: false'), open)), [wide]);
});
