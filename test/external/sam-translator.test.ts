/**
 * Compares fsched's interpretation of a SAM template with the output of AWS's own SAM translator, which is installed
 * from PyPI.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { planOf } from '../unit/projects/read.ts';

const TRANSLATOR = 'aws-sam-translator==1.115.0';

/** Runs the translator. It makes no network request, because the template has no policies or applications. */
const TRANSLATE = `
import json, sys
from samtranslator.parser.parser import Parser
from samtranslator.translator.translator import Translator
from samtranslator.yaml_helper import yaml_parse
template = Translator({}, Parser()).translate(yaml_parse(sys.stdin.read()), {"Stage": "prod"})
json.dump(template["Resources"], sys.stdout)
`;
const NO_AWS = {
  AWS_DEFAULT_REGION: 'us-east-1',
  AWS_ACCESS_KEY_ID: 'test',
  AWS_SECRET_ACCESS_KEY: 'test',
  AWS_ENDPOINT_URL: 'http://127.0.0.1:9',
  AWS_EC2_METADATA_DISABLED: 'true',
};

const TEMPLATE = `
Transform: AWS::Serverless-2016-10-31
Parameters:
  Stage: {Type: String, Default: dev}
Globals:
  Function:
    Runtime: python3.13
    Timeout: 7
    CodeUri: s3://bucket/code.zip
    Environment:
      Variables: &shared {A: global, B: global}
  Api:
    Auth:
      DefaultAuthorizer: Pool
      Authorizers: {Pool: {UserPoolArn: "arn:aws:cognito-idp:us-east-1:000000000000:userpool/x"}}
Resources:
  Keyed:
    Type: AWS::Serverless::Api
    Properties: {StageName: v1, Auth: {ApiKeyRequired: true}}
  Http:
    Type: AWS::Serverless::HttpApi
    Properties: {Auth: {EnableIamAuthorizer: true, DefaultAuthorizer: AWS_IAM}}
  First:
    Type: AWS::Serverless::Function
    Properties:
      Handler: first.handler
      MemorySize: 256
      Timeout: 9
      AutoPublishAlias: !Ref Stage
      Environment:
        Variables: {B: own, C: "010", D: True}
      Events:
        Default: {Type: Api, Properties: {Path: "/a/{id}/", Method: GET}}
        Open: {Type: Api, Properties: {Path: /b, Method: any, Auth: {Authorizer: NONE}}}
        Key: {Type: Api, Properties: {RestApiId: !Ref Keyed, Path: /c, Method: post, Auth: {Authorizer: NONE}}}
        NoKey:
          Type: Api
          Properties: {RestApiId: Keyed, Path: /d, Method: post, Auth: {Authorizer: NONE, ApiKeyRequired: false}}
        Stopped: {Type: Schedule, Properties: {Schedule: rate(5 minutes), Enabled: off}}
  Second:
    Type: AWS::Serverless::Function
    Properties:
      Handler: second.handler
      Runtime: nodejs22.x
      Environment:
        Variables: {<<: *shared, A: own}
      Events:
        All: {Type: HttpApi}
        Iam: {Type: HttpApi, Properties: {ApiId: !Ref Http, Path: "/e/{proxy+}", Method: ANY}}
        Old:
          Type: HttpApi
          Properties: {ApiId: !Ref Http, Path: /f, Method: get, PayloadFormatVersion: "1.0", Auth: {Authorizer: NONE}}
        Running: {Type: Schedule, Properties: {Schedule: rate(2 days), Input: '{"a": 1}'}}
`;

// biome-ignore lint/suspicious/noExplicitAny: CloudFormation resources have no types here.
type Json = any;

function routesOf({ Type, Properties }: Json): string[] {
  return Object.entries<Json>(Properties.Body.paths).flatMap(([path, methods]) =>
    Object.entries<Json>(methods).map(
      ([method, { security = [], 'x-amazon-apigateway-integration': integration }]) => {
        const isOpen = security.every((scheme: Json) => 'NONE' in scheme || 'api_key_false' in scheme);
        const payload = Type === 'AWS::ApiGateway::RestApi' ? '1.0' : integration.payloadFormatVersion;
        const [, target = ''] = /\$\{(First|Second)/.exec(integration.uri['Fn::Sub']) ?? [];
        const name = `shop-${target.toLowerCase()}${/Alias/.test(integration.uri['Fn::Sub']) ? '@prod' : ''}`;
        // The one known difference: the translator keeps a final slash, and fsched's routes have none.
        return [
          method.replace(/.*any.*/, 'any').toUpperCase(),
          path.replace(/(.)\/$/, '$1'),
          name,
          payload,
          isOpen ? 'public' : 'token',
        ].join(' ');
      },
    ),
  );
}

test('fsched derives the same functions, routes, route access and schedules as the SAM translator', () => {
  using scratch = mkdtempDisposableSync(join(tmpdir(), 'fsched-sam-'));
  execFileSync('python3', [
    '-m',
    'pip',
    'install',
    '--quiet',
    '--no-compile',
    '--target',
    scratch.path,
    TRANSLATOR,
  ]);
  const env = { PATH: process.env.PATH, HOME: scratch.path, PYTHONPATH: scratch.path, ...NO_AWS };
  const resources = JSON.parse(
    execFileSync('python3', ['-c', TRANSLATE], { input: TEMPLATE, env, encoding: 'utf8' }),
  );
  const ofType = (type: RegExp): Json[] =>
    Object.values<Json>(resources).filter(({ Type }) => type.test(Type));
  const plan = planOf(TEMPLATE, { answers: { Stage: 'prod', 'First.CodeUri': '.', 'Second.CodeUri': '.' } });

  assert.deepEqual(
    plan.functions.map(({ config }) => config),
    [resources.First, resources.Second].map(
      ({ Properties: { Handler, Runtime, Timeout, MemorySize, Environment } }) => ({
        handler: Handler,
        runtime: Runtime,
        time_limit_seconds: Timeout,
        ...(MemorySize && { memory_bytes: MemorySize * 2 ** 20 }),
        environment: Object.fromEntries(
          Object.entries(Environment.Variables).map(([name, value]) => [name, String(value)]),
        ),
      }),
    ),
  );
  assert.deepEqual(
    plan.http?.routes
      .map(({ method, path, functionName, payload, access }) =>
        [method, path, functionName, payload, access].join(' '),
      )
      .sort(),
    ofType(/::(?:RestApi|Api)$/)
      .flatMap(routesOf)
      .sort(),
  );
  assert.deepEqual(
    plan.schedules.map(({ cron, paused, event }) => [cron, paused, event]),
    ofType(/Events::Rule/).map(
      ({
        Properties: {
          ScheduleExpression,
          State,
          Targets: [{ Input }],
        },
      }) => [ScheduleExpression, State === 'DISABLED', Input && JSON.parse(Input)],
    ),
  );
});
