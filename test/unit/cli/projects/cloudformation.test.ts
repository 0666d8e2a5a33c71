import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { PlannedFunction } from '../../../../cli/projects/reading/plan.ts';
import { planOf, read, refusal, warningsOf } from './read.ts';
import { arn, lambda, listedIn, NEVER, ref, resource, samFunction, template } from './templates.ts';

const VERSION = resource('Lambda::Version', { FunctionName: ref('Fn') });
const alias = (properties: object = {}) =>
  resource('Lambda::Alias', {
    FunctionName: ref('Fn'),
    FunctionVersion: { 'Fn::GetAtt': ['V', 'Version'] },
    Name: 'live',
    ...properties,
  });
const url = (properties: object = {}) =>
  resource('Lambda::Url', { AuthType: 'NONE', TargetFunctionArn: arn('Fn'), ...properties });
const permission = (properties: object = {}, rest: object = {}) =>
  resource(
    'Lambda::Permission',
    { FunctionName: arn('Fn'), Principal: '*', Action: 'lambda:InvokeFunctionUrl', ...properties },
    rest,
  );

test('a plain function has its code, settings, layers, alias and URL', () => {
  const text = template({
    Fn: lambda({
      FunctionName: 'Orders',
      Code: 'src/',
      MemorySize: 256,
      Timeout: 9,
      Layers: [ref('Layer')],
      LoggingConfig: { ApplicationLogLevel: 'DEBUG', LogFormat: 'Text' },
      Environment: { Variables: { SELF: ref('Live'), VERSION: ref('V') } },
    }),
    Layer: resource('Lambda::LayerVersion', { Content: 'layer' }),
    V: VERSION,
    Live: alias({ ProvisionedConcurrencyConfig: { ProvisionedConcurrentExecutions: 2 } }),
    Url: url({ TargetFunctionArn: ref('Live'), Cors: { AllowOrigins: ['https://a.example'] } }),
    Open: permission({ FunctionName: ref('Live') }),
  });
  const [planned] = planOf(text).functions;
  const own = 'arn:aws:lambda:local:000000000000:function:orders';
  assert.deepEqual(
    [
      planned?.name,
      planned?.alias,
      planned?.code.type === 'path' && planned.code.path,
      planned?.code.layers[0]?.path,
    ],
    ['orders', 'live', 'src', 'layer'],
  );
  assert.deepEqual(planned?.config, {
    handler: 'index.handler',
    runtime: 'python3.13',
    environment: { AWS_LAMBDA_LOG_LEVEL: 'DEBUG', SELF: `${own}:live`, VERSION: own },
    memory_bytes: 256 * 2 ** 20,
    time_limit_seconds: 9,
    min_instances: 2,
    url: 'public',
    url_alias: 'live',
    url_cors: { allow_origins: ['https://a.example'] },
  });
  assert.deepEqual(listedIn(text), []);
});

test('inline code is index.py or index.js, and a function without a URL keeps its capitals', () => {
  const { functions } = planOf(
    template({ A: lambda({ FunctionName: 'Orders' }), B: lambda({ Runtime: 'nodejs22.x' }) }),
  );
  assert.deepEqual(
    functions.map(({ name, code }) => [name, code]),
    [
      ['Orders', { type: 'inline', file: 'index.py', text: 'pass', layers: [] }],
      ['shop-b', { type: 'inline', file: 'index.js', text: 'pass', layers: [] }],
    ],
  );
});

test('a URL is public only with a permission for everyone on that function', () => {
  const configOf = (resources: object) =>
    planOf(template({ Fn: lambda(), Other: lambda(), Url: url(), ...resources }, NEVER)).functions[0]?.config;
  assert.deepEqual(
    [configOf({ P: permission() })?.url, configOf({ P: permission() })?.url_alias],
    ['public', undefined],
  );
  for (const resources of [
    {},
    { P: permission({ Principal: '111122223333' }) },
    { P: permission({ Action: 'lambda:GetFunction' }) },
    { P: permission({ FunctionName: ref('Other') }) },
    { P: permission({}, { Condition: 'Never' }) },
    { P: permission(), Url: url({ AuthType: 'AWS_IAM' }) },
  ])
    assert.equal(configOf(resources)?.url, 'token', JSON.stringify(resources));
  assert.deepEqual(listedIn(template({ Fn: lambda(), Url: url() })), ['Url.AuthType']);
  assert.equal(configOf({ V: VERSION, A: alias(), Url: url({ Qualifier: 'live' }) })?.url_alias, 'live');
  assert.equal(configOf({ Url: url({ Qualifier: 'other' }) })?.url, undefined);
});

test('what a deploy cannot do with aliases and URLs is refused', () => {
  for (const [resources, message] of [
    [{ A: alias({ FunctionVersion: 3 }) }, /A.FunctionVersion: /],
    [{ V: VERSION, A: alias(), B: alias({ Name: 'next' }) }, /^B: .* live/],
    [{ A: url(), B: url() }, /^B: .*one URL/],
  ] as const)
    assert.throws(() => planOf(template({ Fn: lambda(), ...resources })), refusal(message));
});

test('rules and schedules call the functions and aliases of the project', () => {
  const text = template(
    {
      Fn: lambda(),
      V: VERSION,
      Live: alias(),
      Rule: resource('Events::Rule', {
        ScheduleExpression: 'rate(5 minutes)',
        State: 'DISABLED',
        Targets: [
          { Arn: arn('Fn') },
          { Arn: arn('Queue'), InputPath: '$.a' },
          { Arn: ref('Live'), Input: '{"a":1}' },
        ],
      }),
      Daily: resource('Scheduler::Schedule', {
        ScheduleExpression: 'cron(0 9 * * ? *)',
        ScheduleExpressionTimezone: 'Europe/Berlin',
        FlexibleTimeWindow: { Mode: 'OFF' },
        Target: { Arn: { 'Fn::Sub': `arn:aws:lambda:\${AWS::Region}:\${AWS::AccountId}:function:\${Fn}` } },
      }),
      Off: resource(
        'Events::Rule',
        { ScheduleExpression: 'rate(1 day)', Targets: [{ Arn: arn('Fn') }] },
        { Condition: 'Never' },
      ),
      Pattern: resource('Events::Rule', { EventPattern: { source: ['a'] }, Targets: [{ Arn: arn('Fn') }] }),
      Foreign: resource('Events::Rule', {
        ScheduleExpression: 'at(2030-01-01T00:00:00)',
        Targets: [{ Arn: arn('Queue') }],
      }),
      Mapping: resource('Lambda::EventSourceMapping', { FunctionName: ref('Fn') }),
      Queue: resource('SQS::Queue'),
    },
    NEVER,
  );
  const rate = { cron: 'rate(5 minutes)', timezone: 'UTC', paused: true };
  assert.deepEqual(planOf(text).schedules, [
    { ...rate, name: 'shop-rule', functionName: 'shop-fn', event: undefined },
    { ...rate, name: 'shop-rule-3', functionName: 'shop-fn@live', event: { a: 1 } },
    {
      name: 'shop-daily',
      functionName: 'shop-fn',
      cron: '0 9 * * *',
      timezone: 'Europe/Berlin',
      event: undefined,
      paused: false,
    },
  ]);
  assert.deepEqual(listedIn(text), ['Foreign', 'Mapping', 'Pattern', 'Queue', 'Rule.Targets[1]']);
  const transformed = resource('Events::Rule', {
    ScheduleExpression: 'rate(1 day)',
    Targets: [{ Arn: arn('Fn'), InputPath: '$.a' }],
  });
  assert.throws(() => planOf(template({ Fn: lambda(), R: transformed })), refusal(/InputPath/));
});

test('a target that depends on a missing parameter is asked for', () => {
  const Targets = [{ Arn: { 'Fn::If': ['IsA', arn('A'), arn('B')] } }];
  const text = template(
    { A: lambda(), B: lambda(), R: resource('Events::Rule', { ScheduleExpression: 'rate(1 day)', Targets }) },
    { Parameters: { Which: { Type: 'String' } }, Conditions: { IsA: { 'Fn::Equals': [ref('Which'), 'a'] } } },
  );
  assert.deepEqual(
    read(text).questions.map(({ key }) => key),
    ['Which'],
  );
  assert.equal(planOf(text, { answers: { Which: 'b' } }).schedules[0]?.functionName, 'shop-b');
});

test('functions with a false condition, and those that only CloudFormation calls, are left out', () => {
  const text = template(
    {
      Fn: lambda(),
      Off: lambda({}, { Condition: 'Never' }),
      Provider: lambda({ Environment: { Variables: { A: ref('Unknown') } } }),
      Custom: resource('Custom::Seed', { ServiceToken: arn('Provider') }),
      Waiter: lambda({}, { Metadata: { 'aws:cdk:path': 'S/P/framework-isComplete/Resource' } }),
    },
    NEVER,
  );
  assert.deepEqual(
    planOf(text).functions.map(({ name }) => name),
    ['shop-fn'],
  );
  assert.deepEqual(listedIn(text), ['Custom', 'Provider', 'Waiter']);
});

test('a key that changes what the code does is refused, or in SAM gets a warning, and an unknown one is listed', () => {
  for (const key of ['DurableConfig', 'FileSystemConfigs', 'TenancyConfig']) {
    const named = new RegExp(`^Fn.${key}: `);
    assert.throws(() => planOf(template({ Fn: lambda({ [key]: { A: 1 } }) })), refusal(named));
  }
  assert.match(warningsOf(template({ Fn: samFunction({ DurableConfig: { A: 1 } }) })), /^Fn.DurableConfig: /);
  const logging = template({
    Fn: samFunction({ LoggingConfig: { ApplicationLogLevel: ref('A'), LogFormat: ref('B') } }),
  });
  assert.deepEqual(read(logging).questions, []);
  assert.match(warningsOf(logging), /ApplicationLogLevel/);
  const unset = { FileSystemConfigs: { 'Fn::If': ['Never', [{}], ref('AWS::NoValue')] }, Tags: [] };
  assert.deepEqual(listedIn(template({ Fn: lambda(unset) }, NEVER)), []);
  const odd = lambda(
    { Timout: 1, LoggingConfig: { LogFormat: 'JSON' }, Role: arn('Role') },
    { Conditon: 'A' },
  );
  assert.deepEqual(listedIn(template({ Fn: odd }, { Output: { A: 1 } })), [
    'Fn.Conditon',
    'Fn.LoggingConfig.LogFormat',
    'Fn.Role',
    'Fn.Timout',
    'Output',
  ]);
});

test('beside SAM functions, a plain resource that cannot be deployed is listed and stops nothing', () => {
  const rule = (ScheduleExpression: unknown, Input?: unknown) =>
    resource('Events::Rule', { ScheduleExpression, Targets: [{ Arn: arn('Fn'), Input }] });
  const text = template(
    {
      Fn: samFunction({ FunctionName: 'Orders' }),
      Good: lambda(),
      InS3: lambda({ Code: { S3Bucket: 'a', S3Key: 'b' } }),
      Needy: lambda({ Environment: { Variables: { A: ref('Rate') } } }),
      Missing: lambda({ Code: 'nowhere' }),
      Old: lambda({ Runtime: 'cobol' }),
      Durable: lambda({ DurableConfig: { A: 1 } }),
      Url: url(),
      Daily: rule('rate(1 day)'),
      Once: rule('at(2030-01-01T00:00:00)'),
      Open: rule(ref('Rate')),
    },
    { Parameters: { Rate: { Type: 'String' } } },
  );
  const plan = planOf(text);
  assert.deepEqual(
    [plan.functions.map(({ name }) => name), plan.schedules.length],
    [['Orders', 'shop-good'], 1],
  );
  assert.deepEqual(listedIn(text), ['Durable', 'InS3', 'Missing', 'Needy', 'Old', 'Once', 'Open', 'Url']);
  assert.match(read(text).findings.find(({ path }) => path === 'Open')?.effect ?? '', /--param for Rate$/);
  const answered = planOf(text, { answers: { Rate: 'rate(2 days)' } });
  assert.deepEqual([answered.functions.length, answered.schedules.length], [3, 2]);
});

test('an image that has to be built, or a runtime that fsched lacks, needs the name of an image', () => {
  for (const [properties, handler] of [
    [{ PackageType: 'Image' }, undefined],
    [{ Runtime: 'dotnet8', Handler: 'A::B::C' }, 'A::B::C'],
    [{ Runtime: 'ruby3.4' }, 'app.handler'],
  ] as const) {
    const text = template({ Fn: samFunction(properties) });
    assert.deepEqual(
      read(text).questions.map(({ key }) => key),
      ['Fn.ImageUri'],
    );
    const [planned] = planOf(text, { answers: { 'Fn.ImageUri': 'a.example/b:1' } }).functions;
    assert.deepEqual(
      [planned?.code.type, planned?.config.image, planned?.config.handler],
      ['registry', 'a.example/b:1', handler],
    );
  }
  const ruby = template({ Fn: samFunction({ Runtime: 'ruby3.4' }) });
  const amend = (planned: PlannedFunction) => ({
    ...planned,
    config: { ...planned.config, runtime: 'provided.al2023' },
  });
  assert.equal(planOf(ruby, { runtime: 'provided.al2023', amend }).functions[0]?.code.type, 'path');
});

test('of a key that a template has twice, the later value counts and the key is listed', () => {
  const text =
    'Resources:\n  Fn:\n    Type: AWS::Serverless::Function\n    Properties: {Handler: a.b, Runtime: python3.13, Handler: c.d}';
  assert.equal(planOf(text).functions[0]?.config.handler, 'c.d');
  assert.deepEqual(listedIn(text), ['project.yaml line 4 (Handler)']);
  assert.throws(() => planOf('service: a\nservice: b'), refusal(/appears twice/));
});

test('a mistake in a JSON file is explained as JSON', () => {
  for (const file of ['fsched.json', 'template.json'])
    assert.throws(
      () => planOf('{\n  // the API\n  "functions": {}\n}', { file }),
      refusal(/is not valid JSON/),
    );
});

test("an alias of another stack's function is left out, and an ARN matches a name in other capitals only with a URL", () => {
  const foreign = { Live: alias({ FunctionName: 'other', FunctionVersion: '$LATEST' }) };
  const text = template({ Fn: lambda({ Environment: { Variables: { A: ref('Live') } } }), ...foreign });
  assert.deepEqual([read(text).questions.map(({ key }) => key), listedIn(text)], [['Live'], ['Live']]);
  const Targets = [{ Arn: 'arn:aws:lambda:a:1:function:Orders' }];
  const Rule = resource('Events::Rule', { ScheduleExpression: 'rate(1 day)', Targets });
  assert.equal(planOf(template({ Fn: lambda({ FunctionName: 'orders' }), Rule })).schedules.length, 0);
  assert.equal(
    planOf(template({ Fn: lambda({ FunctionName: 'Orders' }), Url: url(), Rule })).schedules.length,
    1,
  );
});

test('resources that only serve AWS itself are not listed', () => {
  const others = {
    P: permission(),
    Log: resource('Logs::LogGroup'),
    M: resource('CDK::Metadata'),
    T: resource('SNS::Topic'),
  };
  assert.deepEqual(listedIn(template({ Fn: lambda(), ...others })), ['T']);
});

test('a permission for everyone that has a condition does not make a URL public', () => {
  const accessWith = (condition: object) =>
    planOf(
      template({
        Fn: lambda(),
        Url: url(),
        Allow: permission(condition),
      }),
    ).functions[0]?.config.url;
  assert.equal(accessWith({ FunctionUrlAuthType: 'NONE' }), 'public');
  for (const condition of [
    { FunctionUrlAuthType: 'AWS_IAM' },
    { PrincipalOrgID: 'o-1' },
    { SourceAccount: ref('AWS::AccountId') },
    { SourceArn: 'arn:aws:s3:::a' },
  ])
    assert.equal(accessWith(condition), 'token', JSON.stringify(condition));
});

test("Scheduler's context attributes in an event are listed", () => {
  const Target = { Arn: arn('Fn'), Input: '{"at": "<aws.scheduler.scheduled-time>"}' };
  const Hourly = resource('Scheduler::Schedule', { ScheduleExpression: 'rate(1 hour)', Target });
  assert.deepEqual(listedIn(template({ Fn: lambda(), Hourly })), ['Hourly.Target.Input']);
});

test('a template whose functions are all in nested stacks says so', () => {
  const Inner = resource('CloudFormation::Stack', { TemplateURL: 'inner.yaml' });
  assert.throws(
    () => planOf(template({ Inner })),
    refusal(/^Inner: .*deploy the template of the nested stack/),
  );
  assert.deepEqual(listedIn(template({ Inner, Fn: lambda() })), ['Inner']);
});

test('a resource that is only a reference is refused', () => {
  assert.throws(
    () => planOf(template({ Odd: ref('Fn'), Fn: lambda() })),
    refusal(/^Odd: expected a mapping/),
  );
});

test('a target with another alias or a version number is listed, and never gets the alias of the project', () => {
  for (const qualifier of ['beta', '7']) {
    const Targets = [{ Arn: { 'Fn::Sub': `\${Fn.Arn}:${qualifier}` } }];
    const Rule = resource('Events::Rule', { ScheduleExpression: 'rate(1 hour)', Targets });
    const text = template({ Fn: lambda(), V: VERSION, Live: alias(), Rule });
    assert.deepEqual([planOf(text).schedules, listedIn(text)], [[], ['Rule']]);
  }
});
