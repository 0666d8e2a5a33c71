// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the variables of serverless.yml look like templates
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { planOf, read, refusal, serverless, variablesOf } from './read.ts';

const withVariable = (value: string, rest = ''): string =>
  serverless(['environment:', `  A: ${value}`], [], rest);

test('a serverless.yml service is translated into functions, routes and schedules', () => {
  const plan = planOf(
    serverless(
      [
        'timeout: 20',
        'events:',
        '  - http: GET users/{id}',
        "  - httpApi: '*'",
        '  - schedule: {rate: [rate(2 hours)], enabled: false, input: {n: 1.50}}',
      ],
      ['runtime: nodejs22.x', 'timeout: 5', 'memorySize: 512', 'region: eu-west-1'],
    ),
    { stage: 'prod' },
  );
  const functionName = 'shop-prod-fn';
  assert.equal(plan.name, 'shop-prod');
  assert.deepEqual(plan.functions[0]?.config, {
    handler: 'app.handler',
    runtime: 'nodejs22.x',
    environment: { AWS_REGION: 'eu-west-1', AWS_DEFAULT_REGION: 'eu-west-1' },
    memory_bytes: 512 * 2 ** 20,
    time_limit_seconds: 20,
  });
  assert.deepEqual(plan.http?.routes, [
    { method: 'GET', path: '/users/{id}', functionName, payload: '1.0', access: 'public' },
    { method: 'ANY', path: '$default', functionName, payload: '2.0', access: 'public' },
  ]);
  assert.deepEqual(plan.schedules, [
    {
      name: 'shop-prod-fn-1',
      functionName,
      cron: 'rate(2 hours)',
      timezone: 'UTC',
      event: { n: 1.5 },
      paused: true,
    },
  ]);
});

test('serverless.yml variables resolve from every source, and support nesting and fallbacks', () => {
  const rest = `useDotenv: true
custom: {dev: {size: 3}, list: [x, y], more: "\${file(./more.yml)}"}
params: {default: {a: default, b: default}, dev: {a: dev}}
resources: {Resources: {Table: {Type: AWS::DynamoDB::Table, Properties: {TableName: "\${self:service}-items"}}}}`;
  const files = {
    'more.yml': 'key: ${sls:stage}',
    'key.pem': 'text',
    '.env': 'D: x',
    '.env.dev': 'D=dotenv\nE=dotenv',
  };
  for (const [written, value] of [
    ['${self:service}-${opt:stage, self:provider.stage}', 'shop-dev'],
    ['${self:custom.${sls:stage}.size}', '3'],
    ['${self:custom.list.1}', 'y'],
    ["${env:MISSING, 'a, b}'}", 'a, b}'],
    ['${env:MISSING, ${env:E}}', 'shell'],
    ['${env:MISSING, 0}', '0'],
    ["${env:MISSING, ''}", ''],
    ['${env:D}', 'dotenv'],
    ['${param:a} ${param:b}', 'dev default'],
    ['${self:custom.more.key} ${file(key.pem)}', 'dev text'],
    ['${strToBool(0)}', 'false'],
    ['\\${self:service}', '${self:service}'],
    ['!Sub ${AWS::Region}/${Table}/${aws:region}', 'us-east-1/shop-items/us-east-1'],
    ['{Ref: FnLambdaFunction}', 'shop-dev-fn'],
  ] as const)
    assert.equal(
      variablesOf(withVariable(written, rest), { files, environment: { E: 'shell' } })?.A,
      value,
      written,
    );
});

test('a variable without a value becomes a question for the user, and never an empty string', () => {
  for (const [written, key] of [
    ['${env:MISSING}', 'env:MISSING'],
    ['${env:EMPTY}', 'env:EMPTY'],
    ['${env:constructor}', 'env:constructor'],
    ['x${self:custom.none}', 'self:custom.none'],
    ['${opt:other}', 'opt:other'],
    ["${cf:stack.Out, 'fallback'}", 'cf:stack.Out'],
    ['${file(./config.js):value}', 'file(./config.js):value'],
  ] as const) {
    const options = { environment: { EMPTY: '' } };
    assert.deepEqual(
      read(withVariable(written), options).questions.map((each) => each.key),
      [key],
    );
    assert.match(variablesOf(withVariable(written), { ...options, answers: { [key]: 'v' } })?.A ?? '', /v$/);
  }
  const stored = withVariable('${self:custom.db.password}', 'custom:\n  db: ${ssm:/db}');
  const answers = { 'ssm:/db': '{"password": "p"}' };
  assert.deepEqual(planOf(stored, { answers }).functions[0]?.secretEnvironment, { A: 'p' });
});

test('variables that form a cycle or expand exponentially are refused', () => {
  assert.throws(
    () => planOf(withVariable('${self:custom.a}', 'custom:\n  a: x${self:custom.a}')),
    refusal(/cycle/),
  );
  const doubling = Array.from(
    { length: 40 },
    (_, n) => `  a${n + 1}: \${self:custom.a${n}}\${self:custom.a${n}}`,
  );
  const rest = ['custom:', `  a0: ${'x'.repeat(1000)}`, ...doubling].join('\n');
  assert.throws(() => planOf(withVariable('${self:custom.a40}', rest)), refusal(/expands to more than/));
});

test('a serverless.yml route with any kind of access restriction is never public', () => {
  const accessOf = (event: string, provider: string[] = [], rest = '') =>
    planOf(serverless([`events: [${event}]`], provider, rest)).http?.routes[0]?.access;
  for (const event of [
    'http: {method: get, path: a, authorizer: {arn: "${cf:auth.Arn}"}}',
    'http: {method: get, path: a, authorizer: "${env:AUTHORIZER}"}',
    'http: {method: get, path: a, private: true}',
    'httpApi: {method: get, path: /a, authorizer: {type: aws_iam}}',
  ])
    assert.equal(accessOf(event), 'token', event);
  const plain = 'http: GET a';
  for (const provider of [
    'endpointType: private',
    'apiGateway: {resourcePolicy: [{}]}',
    'apiGateway: {restApiId: x}',
  ])
    assert.equal(accessOf(plain, [provider]), 'token', provider);
  assert.equal(accessOf(plain, [], 'plugins: [serverless-associate-waf]'), 'token');
  assert.equal(accessOf(plain, [], 'resources: {extensions: {ApiGatewayMethodAGet: {}}}'), 'token');
  assert.equal(accessOf('http: {method: get, path: a, private: false}'), 'public');
  assert.equal(accessOf('http: {method: get, path: a, integration: lambda}'), undefined);
  assert.throws(() => accessOf('{http: GET a, authorizer: auth}'), refusal(/indent authorizer under http/));
});

test('plugins, resources, events and keys that fsched does not support are reported', () => {
  const rest =
    'plugins: [serverless-offline, other]\nresources: {Resources: {Queue: {Type: AWS::SQS::Queue}}}';
  const { findings } = read(serverless(['onError: x', 'events: [s3: bucket]'], ['iam: {role: admin}'], rest));
  assert.deepEqual(findings.map(({ path }) => path).sort(), [
    'functions.fn.events[0].s3',
    'functions.fn.onError',
    'plugins[1]',
    'provider.iam',
    'resources.Resources.Queue',
  ]);
});

test('the refusal of a missing file says to create it', () => {
  const text = withVariable('${self:custom.env.A}', 'custom:\n  env: ${file(./dev.json)}');
  assert.throws(() => planOf(text), refusal(/dev\.json is missing or empty; create it/));
  assert.equal(variablesOf(text, { files: { 'dev.json': '{"A": "a"}' } })?.A, 'a');
});

test('a runtime that no node can have is named before the deploy', () => {
  const counts = ['nodejs18.x', 'python3.7', 'nodejs20.x', 'python3.10', 'python3', 'java8'].map(
    (runtime) => read(serverless([], [`runtime: ${runtime}`])).findings.length,
  );
  assert.deepEqual(counts, [1, 1, 0, 0, 0, 0]);
});
