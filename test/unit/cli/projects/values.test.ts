import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PLAIN, SAM, SERVICE, withValue } from '../../../support/project-samples.ts';
import { planOf, read, refusal, sam, samWith, serverless } from './read.ts';

const OPENAPI = 'Resources.Http.Properties.Body.paths./a.get.x-amazon-apigateway-integration';

test('a value that the tool does not allow is refused by its place, and its other spellings are accepted', () => {
  for (const [sample, path, wrong, ...allowed] of [
    [SERVICE, 'provider.httpApi.payload', '3.0', '1.0', 2],
    [SERVICE, 'provider.endpointType', 'privat', 'private', 'Edge'],
    [SERVICE, 'useDotenv', 'no', true, false],
    [SERVICE, 'functions.fn.url.authorizer', { type: 'none' }, 'aws_iam', ['aws_iam'], null],
    [SERVICE, 'functions.fn.events.0.http.private', 'no', 'true', 1],
    [SERVICE, 'functions.fn.events.6.sqs.functionResponseType', false, 'ReportBatchItemFailures'],
    [SERVICE, 'resources.extensions.FnEventsRuleSchedule1.Properties.State', 'OFF', 'DISABLED'],
    [SAM, 'Resources.Fn.Properties.Events.Rule.Properties.State', 'disabled', 'DISABLED'],
    [SAM, 'Resources.Fn.Properties.Events.Http.Properties.PayloadFormatVersion', 'v1', 1],
    [SAM, 'Resources.Fn.Properties.Events.Queue.Type', 'Sqs', 'SQS'],
    [SAM, 'Resources.Rest.Properties.EndpointConfiguration', 'INTERNAL', 'EDGE', { Type: 'EDGE' }],
    [SAM, 'Resources.Rest.Properties.Auth.Authorizers.Own.FunctionPayloadType', 'COOKIE', 'REQUEST'],
    [SAM, 'Globals.Api', [{ Auth: {} }], null],
    [SAM, 'Globals.Function.LoggingConfig.LogFormat', 'json', { Ref: 'Unknown' }],
    [PLAIN, 'Resources.Open.Properties.FunctionUrlAuthType', 'IAM', 'AWS_IAM'],
    [PLAIN, 'Resources.Method.Properties.Integration.Type', 'PROXY', 'aws_proxy', 'HTTP'],
    [PLAIN, 'Resources.Url.Properties.InvokeMode', ['STREAM'], { 'Fn::Cidr': [] }],
    [PLAIN, `${OPENAPI}.payloadFormatVersion`, '1.1', '1.0'],
  ] as const) {
    assert.throws(
      () => planOf(withValue(sample, path, wrong)),
      refusal(new RegExp(path.replace(/.*\./, ''))),
      path,
    );
    for (const value of allowed) planOf(withValue(sample, path, value));
  }
  assert.throws(() => planOf(serverless([], [], 'useDotenv: no')), refusal(/useDotenv/));
  assert.throws(
    () => planOf(samWith(['A: !Ref P'], 'Parameters: {P: {Type: Text, Default: a}}')),
    refusal(/P\.Type/),
  );
  const files = { 'samconfig.toml': '[default.deploy.parameters]\nstack_name = ["a"]' };
  assert.throws(() => planOf(sam([]), { files }), refusal(/stack_name/));
});

test("a parameter's value is judged once it is given, and is not shown", () => {
  const text = withValue(PLAIN, 'Resources.Rule.Properties.State', { Ref: 'State' });
  assert.equal(read(text).questions.length, 1);
  assert.throws(
    () => planOf(text, { answers: { State: 'hunter2' } }),
    refusal(/^Rule\.State: (?!.*hunter2)/),
  );
});

test('the values of a resource whose condition is false are not judged', () => {
  planOf(
    sam(
      [],
      '  Rule: {Type: AWS::Events::Rule, Condition: Never, Properties: {State: ""}}\nConditions: {Never: !Equals [a, b]}',
    ),
  );
});

test('a private endpoint is private in any case', () => {
  const text = sam(
    ['Events: {A: {Type: Api, Properties: {Path: /a, Method: get}}}'],
    'Globals: {Api: {EndpointConfiguration: Private}}',
  );
  assert.equal(planOf(text).http?.routes[0]?.access, 'token');
});

test('fsched.json refuses values outside its schema', () => {
  const sample = { functions: { a: { routes: [{ path: '/' }], schedules: { b: { cron: '@daily' } } } } };
  for (const path of [
    'url',
    'url_payload',
    'network',
    'routes.0.access',
    'routes.0.payload',
    'schedules.b.paused',
  ])
    assert.throws(
      () => planOf(withValue(sample, `functions.a.${path}`, 'no'), { file: 'fsched.json' }),
      refusal(/^functions\.a/),
    );
});
