import assert from 'node:assert/strict';
import { test } from 'node:test';
import { planOf, read, refusal, sam, samWith, variablesOf } from './read.ts';

test("a SAM function inherits the Globals section, and its event sources invoke the function's alias", () => {
  const events = [
    'Get: {Type: Api, Properties: {Path: "/items/{id}/", Method: get}}',
    'Rest: {Type: HttpApi}',
    'Tick: {Type: ScheduleV2, Properties: {ScheduleExpression: "cron(0 9 ? * 2 *)", ScheduleExpressionTimezone: Europe/Berlin, Input: \'{"a": 1}\'}}',
  ];
  const plan = planOf(
    sam(
      [
        'CodeUri: ./src/',
        'Timeout: 9',
        'Environment: {Variables: {B: own}}',
        'Layers: [!Ref Own]',
        'Events:',
        ...events.map((each) => `  ${each}`),
      ],
      `  Own: {Type: AWS::Serverless::LayerVersion, Properties: {ContentUri: own}, Metadata: {BuildMethod: python3.13}}
  Shared: {Type: AWS::Serverless::LayerVersion, Properties: {ContentUri: shared}}
Globals:
  Function: {Timeout: 3, MemorySize: 256, AutoPublishAlias: live, Layers: [!Ref Shared], Environment: {Variables: {A: global, B: global}}}
  Api: {Cors: "'https://shop.example'"}`,
    ),
  );
  const layers = [
    { path: 'shared', origin: 'Shared' },
    { path: 'own', build: { logicalId: 'Own', method: 'python3.13' }, origin: 'Own' },
  ];
  const config = {
    handler: 'app.handler',
    runtime: 'python3.13',
    environment: { A: 'global', B: 'own' },
    memory_bytes: 256 * 2 ** 20,
    time_limit_seconds: 9,
  };
  const functionName = 'shop-fn@live';
  const preflight = { allowOrigins: ['https://shop.example'], allowMethods: ['*'] };
  assert.deepEqual(plan, {
    name: 'shop',
    functions: [
      {
        name: 'shop-fn',
        alias: 'live',
        code: { type: 'path', path: 'src', layers, patterns: [] },
        config,
        secretEnvironment: {},
      },
    ],
    schedules: [
      {
        name: 'shop-fn-tick',
        functionName,
        cron: '0 9 * * 1',
        timezone: 'Europe/Berlin',
        event: { a: 1 },
        paused: false,
      },
    ],
    http: {
      routes: [
        { method: 'GET', path: '/items/{id}', functionName, payload: '1.0', access: 'public', preflight },
        { method: 'ANY', path: '$default', functionName, payload: '2.0', access: 'public' },
      ],
      stage: 'Prod',
    },
  });
});

const SECTIONS = `  Table: {Type: AWS::DynamoDB::Table, Properties: {TableName: !Sub "\${Stage}-items"}}
  Queue: {Type: AWS::SQS::Queue}
  Debug: {Type: AWS::Serverless::Function, Condition: IsProd, Properties: {Handler: a.b, Runtime: nodejs22.x}}
Parameters:
  Stage: {Type: String, Default: dev, AllowedValues: [dev, prod]}
  Hosts: {Type: CommaDelimitedList, Default: "a, b"}
  Password: {Type: String, NoEcho: true}
  Stored: {Type: "AWS::SSM::Parameter::Value<String>", Default: /a/path}
  Unused: {Type: String}
Mappings: {Sizes: {dev: {Pool: 1}, prod: {Pool: 9}}}
Conditions:
  IsDev: !Equals [!Ref Stage, dev]
  IsProd: !And [!Not [!Condition IsDev], !Or [false, true]]`;

test("intrinsic functions and conditions are evaluated with the template's parameters", () => {
  const template = samWith(
    [
      'A: !Ref Table',
      `B: !Sub ["\${AWS::StackName}/\${Own}/\${!Literal}", {Own: !Select [1, !Ref Hosts]}]`,
      'C: !Join ["-", !Split [".", x.y]]',
      'D: !FindInMap [Sizes, !Ref Stage, Pool]',
      'E: !If [IsDev, !Ref AWS::NoValue, !GetAtt Debug.Arn]',
      'F: {"Fn::Base64": !Ref Fn}',
    ],
    SECTIONS,
  );
  const common = { B: `shop/b/\${Literal}`, C: 'x-y', F: btoa('shop-fn') };
  assert.deepEqual(variablesOf(template), { ...common, A: 'dev-items', D: '1' });
  assert.equal(planOf(template).functions.length, 1);
  const answers = { Stage: 'prod' };
  const E = 'arn:aws:lambda:local:000000000000:function:shop-debug';
  assert.deepEqual(variablesOf(template, { answers }), { ...common, A: 'prod-items', D: '9', E });
  assert.equal(planOf(template, { answers }).functions.length, 2);
  assert.throws(() => planOf(template, { answers: { Stage: 'qa' } }), refusal(/one of dev, prod/));
  assert.throws(
    () => planOf(template, { answers: { Stgae: 'prod' } }),
    refusal(/does not use the parameter Stgae/),
  );
});

test('the SAM reader asks the user for each needed value that only AWS knows, and keeps secret values secret', () => {
  const template = samWith(
    [
      `A: !Sub "\${Queue}@\${Queue.Arn}"`,
      `B: !Sub "db://\${Password}"`,
      'C: !Ref Stored',
      'D: "{{resolve:secretsmanager:key}}"',
      'E: !ImportValue Other',
    ],
    SECTIONS,
  );
  const keys = read(template).questions.map(({ key }) => key);
  assert.deepEqual(keys, ['Queue', 'Queue.Arn', 'Password', 'Stored', 'secretsmanager:key', 'import:Other']);
  const [planned] = planOf(template, {
    answers: Object.fromEntries(keys.map((key, n) => [key, `v${n}`])),
  }).functions;
  assert.deepEqual(planned?.config.environment, { A: 'v0@v1', C: 'v3', E: 'v5' });
  assert.deepEqual(planned?.secretEnvironment, { B: 'db://v2', D: 'v4' });
  assert.deepEqual(variablesOf(samWith(['A: !Ref Queue'], SECTIONS), { overridden: new Set(['A']) }), {});
  assert.throws(() => planOf(samWith(['A:'])), refusal(/Variables.A: it has no value/));
});

test('samconfig.toml supplies the project name, the region and parameter values', () => {
  const toml = `[default.global.parameters]\nstack_name = "Store"\n[default.deploy.parameters]\nregion = "eu-west-1"\nparameter_overrides = 'Stage="prod" Hosts="x y"'`;
  const plan = planOf(samWith(['A: !Ref Table', 'B: !Select [0, !Ref Hosts]'], SECTIONS), {
    files: { 'samconfig.toml': toml },
  });
  assert.equal(plan.name, 'store');
  assert.deepEqual(plan.functions[0]?.config.environment, {
    AWS_REGION: 'eu-west-1',
    AWS_DEFAULT_REGION: 'eu-west-1',
    A: 'prod-items',
    B: 'x y',
  });
});

test('every SAM resource and property that fsched does not support is reported', () => {
  const { findings } = read(
    sam(
      [
        'Policies: [!Ref Unknown]',
        'Invented: 1',
        'Layers: [arn:aws:lambda:x]',
        'Events: {Q: {Type: SQS}, A: {Type: HttpApi, Properties: {RouteSettings: {ThrottlingRateLimit: 1}}}}',
      ],
      '  Queue: {Type: AWS::SQS::Queue}\n  Api: {Type: AWS::Serverless::Api}\nOutputs: {A: 1}',
    ),
  );
  assert.deepEqual(findings.map(({ path }) => path).sort(), [
    'Api',
    'Fn.Events.A.Properties.RouteSettings',
    'Fn.Events.Q',
    'Fn.Invented',
    'Fn.Layers[0]',
    'Fn.Policies',
    'Outputs',
    'Queue',
  ]);
});

test('a SAM route with any kind of access restriction is never public', () => {
  const accessOf = (api: string, event = '', rest = '') =>
    planOf(
      sam(
        [`Events: {E: {Type: Api, Properties: {Path: /, Method: get, RestApiId: !Ref Api, ${event}}}}`],
        `  Api: {Type: AWS::Serverless::Api, Properties: {${api}}}\n${rest}`,
      ),
    ).http?.routes[0]?.access;
  for (const api of [
    'Auth: {DefaultAuthorizer: Cognito, Authorizers: {Cognito: {UserPoolArn: !GetAtt Pool.Arn}}}',
    'Auth: {ApiKeyRequired: true}',
    'Auth: {ResourcePolicy: {IpRangeWhitelist: [10.0.0.0/8]}}',
    'Auth: {Invented: 1}',
    'EndpointConfiguration: PRIVATE',
    'EndpointConfiguration: {Type: PRIVATE}',
    'Domain: {MutualTlsAuthentication: {TruststoreUri: x}}',
    'DisableExecuteApiEndpoint: true',
    'DefinitionUri: api.yaml',
    'DefinitionBody: {security: [{key: []}]}',
  ])
    assert.equal(accessOf(api), 'token', api);
  assert.equal(accessOf('', 'Auth: {Authorizer: AWS_IAM}'), 'token');
  assert.equal(accessOf('', '', 'Globals: {Api: {Auth: {DefaultAuthorizer: AWS_IAM}}}'), 'token');
  assert.equal(accessOf('', '', '  Waf: {Type: AWS::WAFv2::WebACLAssociation}'), 'token');
  assert.equal(
    accessOf('Auth: {DefaultAuthorizer: A, ApiKeyRequired: true}', 'Auth: {Authorizer: NONE}'),
    'token',
  );
  assert.equal(accessOf('Auth: {DefaultAuthorizer: A}', 'Auth: {Authorizer: NONE}'), 'public');
  assert.equal(accessOf('EndpointConfiguration: REGIONAL'), 'public');
  for (const [type, url] of [
    ['NONE', 'public'],
    ['AWS_IAM', 'token'],
  ])
    assert.equal(planOf(sam([`FunctionUrlConfig: {AuthType: ${type}}`])).functions[0]?.config.url, url);
});

test('a function with a registry image runs as a Runtime API client, with its command as the handler', () => {
  const [planned] = planOf(
    sam(['PackageType: Image', 'ImageUri: a.example/b:1', 'ImageConfig: {Command: [x.y]}']),
  ).functions;
  assert.deepEqual(
    [planned?.code.type, planned?.config],
    ['registry', { image: 'a.example/b:1', image_mode: 'lambda', handler: 'x.y', environment: {} }],
  );
});

test("a SAM template is refused if ignoring an unsupported feature would change the template's meaning", () => {
  const route = '{Type: Api, Properties: {Path: /, Method: get}}';
  for (const [template, message] of [
    [sam(['ImageUri: a.example/b', 'ImageConfig: {EntryPoint: [x]}']), /EntryPoint/],
    [sam(['ReservedConcurrentExecutions: 0']), /0 disables.*remove this key to let it run/],
    [sam([]).replace('python3.13', 'JAVA_VERSION'), /no runtime JAVA_VERSION.*--runtime/],
    [sam([], 'Transform: [AWS::Serverless-2016-10-31, MyMacro]'), /MyMacro/],
    [sam(['Fn::Transform: {Name: AWS::Include}']), /Fn::Transform/],
    [sam([`Events: {A: ${route}, B: ${route}}`]), /match the same requests/],
    [samWith(['A: !If [X, a, b]'], 'Conditions: {X: !Not [!Condition X]}'), /cycle/],
    [sam(['FunctionName: !Ref Fn']), /cycle/],
  ] as const)
    assert.throws(() => planOf(template), refusal(message));
});

const bundled = (handler: string, options: string): string => `Resources:
  Fn:
    Type: AWS::Serverless::Function
    Properties: {Handler: ${handler}, Runtime: nodejs22.x}
    Metadata: {BuildMethod: esbuild, BuildProperties: {${options}}}`;

test("the handler of an esbuild function is mapped from the bundle's layout to the sources", () => {
  const handlerOf = (handler: string, entries: string) =>
    planOf(bundled(handler, `EntryPoints: [${entries}]`)).functions[0]?.config.handler;
  assert.equal(handlerOf('app.run', 'app.ts'), 'app.run');
  assert.equal(handlerOf('app.run', './src/app.ts'), 'src/app.run');
  assert.equal(handlerOf('src/app.run', 'src/app.ts'), 'src/app.run');
  assert.equal(handlerOf('b/app.run', 'src/a/app.ts, src/b/app.ts'), 'src/b/app.run');
  assert.equal(handlerOf('app.run', 'src/a/app.ts, src/app.ts'), 'src/app.run');
});

test('the SAM reader reports an esbuild option that only affects bundling, and refuses any other esbuild option', () => {
  const harmless = {
    Format: 'esm',
    External: '[pg]',
    Target: 'es2020',
    Minify: 'false',
    MainFields: '"module,main"',
    Banner: `["js=import { createRequire } from 'module'; const require = createRequire(import.meta.url);"]`,
  };
  const written = Object.entries(harmless).map(([key, value]) => `${key}: ${value}`);
  const { findings } = read(
    bundled('app.run', [...written, 'Loader: []', 'EntryPoints: [app.ts]'].join(', ')),
  );
  assert.deepEqual(
    findings.map(({ path }) => path.split('.').at(-1)),
    Object.keys(harmless),
  );
  const refused = {
    Define: '{DEBUG: "false"}',
    Loader: '[.sql=text]',
    Banner: '["js=globalThis.stage = 1"]',
    MainFields: 'browser',
    constructor: 'x',
  };
  for (const [key, value] of Object.entries(refused))
    assert.throws(
      () => read(bundled('app.run', `${key}: ${value}`)),
      refusal(new RegExp(`BuildProperties\\.${key}:`)),
    );
});

test('esbuild options are ignored in a template written by sam build, because its code is already bundled', () => {
  const source = bundled('app.run', 'EntryPoints: [src/app.ts], Loader: [.sql=text]');
  const { plan, findings } = read(source.replace('Metadata: {', 'Metadata: {SamResourceId: Fn, '));
  assert.deepEqual([plan?.functions[0]?.config.handler, findings], ['app.run', []]);
});

test('IgnoreGlobals keeps all or some global properties from a resource', () => {
  const withIgnored = (ignored: string) =>
    `Globals: {Function: {Timeout: 3, Environment: {Variables: {PASSWORD: a}}}}\n${sam([], `    IgnoreGlobals: ${ignored}`)}`;
  const settingsOf = (ignored: string) => {
    const { config } = planOf(withIgnored(ignored)).functions[0] ?? assert.fail();
    return [config.time_limit_seconds, config.environment];
  };
  assert.deepEqual(settingsOf('"*"'), [undefined, {}]);
  assert.deepEqual(settingsOf('[Environment]'), [3, {}]);
  assert.deepEqual(settingsOf('[]'), [3, { PASSWORD: 'a' }]);
  assert.throws(() => settingsOf('[Enviroment]'), refusal(/Fn.IgnoreGlobals: .*Enviroment/));
  assert.throws(() => settingsOf('Environment'), refusal(/Fn.IgnoreGlobals/));
});

test("the URL of a function with AutoPublishAlias calls the function's alias", () => {
  const aliasOf = (...lines: string[]) =>
    planOf(sam(['FunctionUrlConfig: {AuthType: NONE}', ...lines])).functions[0]?.config.url_alias;
  assert.deepEqual([aliasOf('AutoPublishAlias: live'), aliasOf()], ['live', undefined]);
});

test('pseudo parameters follow the region, and a parameter is checked against its type', () => {
  const template = samWith(['A: !Ref AWS::Partition', 'B: !Ref AWS::URLSuffix']);
  for (const [region, A, B] of [
    ['eu-west-1', 'aws', 'amazonaws.com'],
    ['us-gov-west-1', 'aws-us-gov', 'amazonaws.com'],
    ['cn-north-1', 'aws-cn', 'amazonaws.com.cn'],
  ])
    assert.deepEqual(variablesOf(template, { region }), {
      AWS_REGION: region,
      AWS_DEFAULT_REGION: region,
      A,
      B,
    });
  const account = samWith(['A: !Ref AWS::AccountId', 'B: !Ref AWS::Region']);
  assert.deepEqual(
    read(account).questions.map(({ key }) => key),
    ['AWS::AccountId', 'AWS::Region'],
  );
  const counted = samWith(['A: !Ref Count'], 'Parameters: {Count: {Type: Number}}');
  assert.equal(read(counted).questions.length, 1);
  assert.deepEqual(variablesOf(counted, { answers: { Count: '7' } }), { A: '7' });
  assert.throws(() => planOf(counted, { answers: { Count: 'many' } }), refusal(/must be a number/));
});

test("a function's alias and version can be referred to only if it publishes them", () => {
  const own = 'arn:aws:lambda:local:000000000000:function:shop-fn';
  const template = samWith(['A: !Ref Fn.Alias', 'B: !Ref Fn.Version']);
  assert.deepEqual(variablesOf(`Globals: {Function: {AutoPublishAlias: live}}\n${template}`), {
    A: `${own}:live`,
    B: own,
  });
  assert.deepEqual(
    read(template).questions.map(({ key }) => key),
    ['Fn.Alias', 'Fn.Version'],
  );
});

test('a global list is replaced by an own value that is not a list, and the reverse', () => {
  const typesOf = (global: string, own: string) =>
    planOf(
      sam(
        ['Events: {E: {Type: Api, Properties: {Path: /, Method: get, RestApiId: Api}}}'],
        `  Api: {Type: AWS::Serverless::Api, Properties: {BinaryMediaTypes: ${own}}}\nGlobals: {Api: {BinaryMediaTypes: ${global}}}`,
      ),
    ).http?.binaryMediaTypes;
  assert.deepEqual(typesOf('[a/a]', '[b/b]'), ['a/a', 'b/b']);
  assert.deepEqual(typesOf('[a/a]', '!Split [",", b/b]'), ['b/b']);
  assert.deepEqual(typesOf('!Split [",", a/a]', '[b/b]'), ['b/b']);
});

test('a Schedule event has its expression, its input and its state', () => {
  const event =
    'Events: {T: {Type: Schedule, Properties: {Schedule: rate(2 days), Enabled: false, Input: "[1]"}}}';
  assert.deepEqual(planOf(sam([event])).schedules, [
    {
      name: 'shop-fn-t',
      functionName: 'shop-fn',
      cron: 'rate(2 days)',
      timezone: 'UTC',
      event: [1],
      paused: true,
    },
  ]);
});

test('a malformed samconfig.toml is refused, and --stage selects one of its environments', () => {
  const withConfig = (toml: string, stage?: string) =>
    planOf(sam([]), { files: { 'samconfig.toml': toml }, stage });
  for (const value of ['"A=1 stray"', '7'])
    assert.throws(
      () => withConfig(`[default.deploy.parameters]\nparameter_overrides = ${value}`),
      refusal(/parameter_overrides/),
    );
  const toml = '[live.deploy.parameters]\nstack_name = "store"';
  assert.deepEqual([withConfig(toml, 'live').name, withConfig(toml).name], ['store', 'shop']);
  assert.throws(() => withConfig(toml, 'test'), refusal(/no environment test/));
});

test('the question for AWS::StackId shows a form that a template can split', () => {
  const text = samWith(['A: !Select [2, !Split [/, !Ref AWS::StackId]]']);
  const [form = ''] = /arn:\S+/.exec(read(text).questions[0]?.about ?? '') ?? [];
  assert.deepEqual(variablesOf(text, { answers: { 'AWS::StackId': form } }), { A: 'ID' });
});
