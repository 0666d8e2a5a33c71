/**
 * Compares fsched's reading of templates with AWS's own tools from PyPI: the output and the schema of the SAM
 * translator, and the resource schemas that cfn-lint ships.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempDisposableSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import * as fc from 'fast-check';
import { RESOURCES } from '../../cli/projects/cloudformation/verdicts.ts';
import { verdictIn } from '../../cli/projects/reading/verdicts.ts';
import { SAM_RESOURCES, SAM_SECTIONS } from '../../cli/projects/sam/verdicts.ts';
import { PLAIN, SAM } from '../support/project-samples.ts';
import { expectedOf, type Json, samTemplates, summaryOf } from '../support/sam-templates.ts';
import { keysWithoutVerdict, misreadValues } from '../support/schema-verdicts.ts';
import { planOf } from '../unit/cli/projects/read.ts';

const SEED = 20_261;
const CASES = 600;

/** It makes no network request, because the templates have no policies or applications. Null stands for a refusal. */
const TRANSLATE = `
import boto3, json, sys
from samtranslator.model.exceptions import InvalidDocumentException
from samtranslator.parser.parser import Parser
from samtranslator.translator.translator import Translator
from samtranslator.yaml_helper import yaml_parse
session = boto3.Session()
def translate(text):
    try:
        return Translator({}, Parser(), boto_session=session).translate(yaml_parse(text), {})
    except InvalidDocumentException:
        return None
json.dump([translate(text) for text in json.load(sys.stdin)], sys.stdout)
`;
const PRINT_SCHEMA = `
import json, sys
from samtranslator.internal.schema_source.schema import SamModel, get_schema
json.dump(get_schema(SamModel), sys.stdout)
`;
/** CloudFormation's schemas lack most of API Gateway's choices. The SDK's local models of its requests have them. */
const PRINT_API_SCHEMAS = `
import botocore.session, json, sys
def convert(shape):
    if shape.type_name == "structure":
        return {"properties": {key[0].upper() + key[1:]: convert(each) for key, each in shape.members.items()}}
    return convert(shape.member) if shape.type_name == "list" else {"enum": getattr(shape, "enum", [])}
def schema(_, service, name):
    model = botocore.session.get_session().get_service_model(service.lower())
    return convert(model.operation_model(("Put" if name == "Method" else "Create") + name).input_shape)
json.dump({each: schema(*each.split("::")) for each in json.load(sys.stdin)}, sys.stdout)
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
  Stage: {Type: String, Default: prod}
Globals:
  Function:
    Runtime: python3.13
    Timeout: 7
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
      InlineCode: pass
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
      InlineCode: ';'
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

const scratch = mkdtempDisposableSync(join(tmpdir(), 'fsched-sam-'));
after(() => scratch.remove());
const PIP = ['-m', 'pip', 'install', '--quiet', '--no-compile', '--target', scratch.path];
execFileSync('python3', [...PIP, 'aws-sam-translator==1.115.0', 'pyyaml'], { stdio: 'pipe' });
execFileSync('python3', [...PIP, '--no-deps', 'cfn-lint==1.64.0'], { stdio: 'pipe' });

function python(program: string, input: unknown = null): Json {
  const env = { PATH: process.env.PATH, HOME: scratch.path, PYTHONPATH: scratch.path, ...NO_AWS };
  const options = {
    input: JSON.stringify(input),
    env,
    encoding: 'utf8',
    stdio: 'pipe',
    maxBuffer: 1 << 28,
  } as const;
  return JSON.parse(execFileSync('python3', ['-c', program], options));
}

test('a template, and the plain CloudFormation that SAM makes of it, give the plan that its resources describe', async () => {
  const random = await fc.sample(samTemplates, { seed: SEED, numRuns: CASES });
  const templates = [TEMPLATE, ...random.map((each) => JSON.stringify(each))];
  const translated = python(TRANSLATE, templates);
  assert.ok(
    translated[0] !== null && translated.filter(Boolean).length > CASES / 4,
    'most templates are invalid',
  );
  for (const [index, text] of templates.entries()) {
    if (translated[index] === null) continue;
    const expected = expectedOf(translated[index]);
    for (const each of [text, JSON.stringify(translated[index])])
      try {
        assert.deepEqual(summaryOf(planOf(each)), expected);
      } catch (cause) {
        throw new Error(`case ${index} of seed ${SEED}: ${each}`, { cause });
      }
  }
});

test("each route has the same authorizer and scopes in a template and in SAM's translation of it", () => {
  const pool = 'arn:aws:cognito-idp:us-east-1:000000000000:userpool/us-east-1_a';
  const FunctionArn = { 'Fn::GetAtt': ['Fn', 'Arn'] };
  const Identity = { Headers: ['A', 'B'], Context: ['path'], ReauthorizeEvery: 7 };
  const jwt = { JwtConfiguration: { Issuer: 'https://login.test', audience: ['a'] } };
  const kinds = {
    Api: {
      Login: { UserPoolArn: [pool], AuthorizationScopes: ['shared'], Identity: { Header: 'Id' } },
      Other: { FunctionArn, Identity: { ValidationExpression: 'a+' } },
      Request: { FunctionArn, FunctionPayloadType: 'REQUEST', Identity },
    },
    HttpApi: {
      Login: { ...jwt, IdentitySource: '$request.header.Id', AuthorizationScopes: ['shared'] },
      Other: { FunctionArn, AuthorizerPayloadFormatVersion: '2.0', EnableSimpleResponses: true },
      Request: { FunctionArn, AuthorizerPayloadFormatVersion: '1.0', Identity },
    },
  };
  const uses = [
    ...[undefined, ['own'], []].flatMap((AuthorizationScopes) => [
      { AuthorizationScopes },
      { AuthorizationScopes, Authorizer: 'Login' },
    ]),
    ...['Other', 'Request', 'NONE'].map((Authorizer) => ({ Authorizer })),
  ];
  const templates = Object.entries(kinds).map(([Type, Authorizers]) => {
    // SAM refuses scopes without an authorizer in a REST API.
    const valid = uses.filter(
      (use) => Type !== 'Api' || JSON.stringify(use) !== '{"AuthorizationScopes":["own"]}',
    );
    const events = valid.map((Auth, at) => [
      `E${at}`,
      { Type, Properties: { Path: `/${at}`, Method: 'get', Auth } },
    ]);
    const Properties = {
      Handler: 'a.b',
      Runtime: 'python3.13',
      InlineCode: 'pass',
      Events: Object.fromEntries(events),
    };
    return JSON.stringify({
      Transform: 'AWS::Serverless-2016-10-31',
      Globals: { [Type]: { Auth: { DefaultAuthorizer: 'Login', Authorizers } } },
      Resources: { Fn: { Type: 'AWS::Serverless::Function', Properties } },
    });
  });
  for (const [index, translated] of python(TRANSLATE, templates).entries()) {
    const [direct, plain] = [templates[index] ?? '', JSON.stringify(translated)].map(
      (text) => planOf(text).http,
    );
    assert.equal(direct?.authorizers?.length, 3);
    // The translator reorders the paths.
    assert.deepEqual(new Set(direct?.routes), new Set(plain?.routes));
    assert.deepEqual(new Set(direct?.authorizers), new Set(plain?.authorizers));
  }
});

test("every key in SAM's schema has a verdict", () => {
  const schema = python(PRINT_SCHEMA);
  const types = Object.keys(SAM_RESOURCES).filter((type) => type.startsWith('AWS::Serverless::'));
  const missing = types.flatMap((type) => {
    const described = Object.values<Json>(schema.definitions ?? schema.$defs).find(({ properties }) =>
      [properties?.Type?.const, ...(properties?.Type?.enum ?? [])].includes(type),
    );
    assert.ok(described, type);
    return keysWithoutVerdict(described, SAM_RESOURCES[type] ?? assert.fail(type), schema, type);
  });
  assert.deepEqual([...missing, ...keysWithoutVerdict(schema, SAM_SECTIONS)], []);
});

const load = (path: string): Json =>
  JSON.parse(readFileSync(join(scratch.path, 'cfnlint/data/schemas', `${path}.json`), 'utf8'));
const files = load('providers/us-east-1');

test("every property in CloudFormation's schemas of the resources that fsched reads has a verdict", () => {
  const attributes = load('other/resources/configuration');
  const missing = Object.entries<Json>(RESOURCES).flatMap(([type, verdict]) => {
    const schema = load(`resources/${files[type]}`);
    for (const path of schema.readOnlyProperties ?? [])
      delete schema.properties[path.replace('/properties/', '')];
    const beside = Object.keys(attributes.definitions.ResourceConfiguration.properties);
    return [
      ...beside.filter((key) => verdictIn(verdict, key) === undefined).map((key) => `${type} ${key}`),
      ...keysWithoutVerdict(schema, verdict.table.Properties, schema, type),
    ];
  });
  assert.deepEqual(missing, []);
});

test("the values of AWS's schemas are accepted, and no other is read as one of them", () => {
  const resources = Object.entries(PLAIN.Resources);
  const apis = python(
    PRINT_API_SCHEMAS,
    resources.map(([, { Type }]) => Type).filter((type) => type.includes('ApiGateway')),
  );
  const check = (type: string, sample: object, place: string) =>
    [load(`resources/${files[type]}`), apis[type] ?? {}].flatMap((schema) =>
      misreadValues(schema, sample, `Resources.${place}`),
    );
  // SAM's schema leaves the properties that it passes on to those of CloudFormation.
  const passedOn = {
    'AWS::Lambda::Function': '',
    'AWS::Lambda::Url': '.FunctionUrlConfig',
    'AWS::Events::Rule': '.Events.Rule.Properties',
    'AWS::Scheduler::Schedule': '.Events.Timer.Properties',
    'AWS::Lambda::EventSourceMapping': '.Events.Queue.Properties',
  };
  assert.deepEqual(
    [
      ...misreadValues(python(PRINT_SCHEMA), SAM),
      ...Object.entries(passedOn).flatMap(([type, place]) => check(type, SAM, `Fn.Properties${place}`)),
      ...resources.flatMap(([id, { Type }]) => check(Type, PLAIN, `${id}.Properties`)),
    ],
    [],
  );
});
