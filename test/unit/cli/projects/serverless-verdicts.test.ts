// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the variables of serverless.yml look like templates
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { projectFileOf } from '../../../../cli/projects/detect.ts';
import { serviceDirectoryWarning } from '../../../../cli/projects/serverless/script.ts';
import { scratch } from '../../../support/builders/directories.ts';
import { planOf, read, refusal, serverless, variablesOf, warningsOf } from './read.ts';

const PACKAGE_FIRST = '.*serverless package.*fsched deploy \\.serverless';
const listedIn = (...given: Parameters<typeof read>) =>
  read(...given)
    .findings.map(({ path }) => path)
    .sort();
const CONDITIONS = 'Conditions: {Live: {"Fn::Equals": ["${sls:stage}", live]}}';

test('a function whose condition is false is left out with its events, and is listed once', () => {
  const other =
    '  other: {handler: a.b, condition: Live, fileSystemConfig: {arn: x}, events: [schedule: rate(1 day)]}';
  const text = serverless([], [], `${other}\nresources: {${CONDITIONS}}`);
  assert.deepEqual(
    planOf(text).functions.map(({ name }) => name),
    ['shop-dev-fn'],
  );
  assert.deepEqual(planOf(text).schedules, []);
  assert.deepEqual(listedIn(text), ['functions.other']);
  assert.throws(() => planOf(text, { stage: 'live' }), refusal(/other\.fileSystemConfig/));
  assert.throws(() => planOf(serverless(['condition: None'])), refusal(/fn\.condition: .* None/));
});

test('resources may have every section of a CloudFormation template, also in a list of parts', () => {
  const sections = `AWSTemplateFormatVersion: 2010-09-09, Description: text, Metadata: {a: b}, Rules: {}, ${CONDITIONS},
    Transform: [AWS::LanguageExtensions], Outputs: {A: {Value: !Ref Unknown}}, extensions: {FnLogGroup: {Properties: {}}}`;
  assert.deepEqual(listedIn(serverless([], [], `resources: {${sections}}`)), [
    'resources.Outputs',
    'resources.Transform',
    'resources.extensions.FnLogGroup',
  ]);
  const parts = 'resources: [{Description: text}, {Parameters: {P: {Type: String, Default: own}}}]';
  const variable = ['environment: {A: !Ref P, B: !Ref AWS::StackName}'];
  assert.equal(variablesOf(serverless(variable, [], parts))?.A, 'own');
  const provider = ['stackParameters: [{ParameterKey: P, ParameterValue: passed}]', 'stackName: stack'];
  const { A, B } = variablesOf(serverless(variable, provider, parts)) ?? {};
  assert.deepEqual([A, B], ['passed', 'stack']);
});

test('a resource with the id of a function is merged into it, and an extension replaces whole properties', () => {
  const configOf = (section: string) => {
    const properties = '{Handler: other.main, Timeout: 9, Environment: {Variables: {B: new}}}';
    const rest = `resources: {${section}: {FnLambdaFunction: {Properties: ${properties}}}}`;
    const text = serverless(['timeout: 3', 'environment: {A: own, B: own}'], [], rest);
    assert.deepEqual(listedIn(text), []);
    const { handler, time_limit_seconds, environment } = planOf(text).functions[0]?.config ?? {};
    return [handler, time_limit_seconds, environment?.A, environment?.B];
  };
  assert.deepEqual(configOf('Resources'), ['other.main', 9, 'own', 'new']);
  assert.deepEqual(configOf('extensions'), ['other.main', 9, undefined, 'new']);
});

test('changes to a generated URL or schedule are honoured, and others get a warning', () => {
  const lines = [
    'url: true',
    'events: [schedule: {rate: [rate(1 day), rate(2 days)]}, eventBridge: {schedule: rate(3 days)}]',
  ];
  const textWith = (extensions: string) =>
    serverless(lines, [], `resources: {${CONDITIONS}, extensions: {${extensions}}}`);
  const planWith = (extensions: string) => planOf(textWith(extensions));
  const plan = planWith(
    'FnLambdaFunctionUrl: {Properties: {AuthType: AWS_IAM}}, FnEventsRuleSchedule1: {Condition: Live}, FnEventsRuleSchedule2: {Properties: {State: DISABLED}}',
  );
  assert.equal(plan.functions[0]?.config.url, 'token');
  assert.deepEqual(
    plan.schedules.map(({ name, paused }) => [name, paused]),
    [
      ['shop-dev-fn-2', true],
      ['shop-dev-fn-3', false],
    ],
  );
  assert.equal(planWith('FnLambdaFunctionUrl: {Condition: Live}').functions[0]?.config.url, undefined);
  for (const extension of [
    'FnLambdaFunction: {Properties: {Code: {ZipFile: x}}}',
    'FnEventsRuleSchedule1: {Properties: {Targets: [{Input: "1"}]}}',
    'Shopdevfnrule2EventBridgeRule: {Condition: Live}',
  ])
    assert.match(warningsOf(textWith(extension)), new RegExp(`extensions${PACKAGE_FIRST}`), extension);
});

test('settings of a function, a route or a schedule that override a default are honoured', () => {
  const events = `events: [httpApi: GET /a, http: {method: put, path: b, cors: {methods: [GET]}}, schedule: {rate: rate(1 day), input: {body: '{"a": 1}'}}]`;
  const text = serverless(
    ['httpApi: {payload: "1.0"}', 'provisionedConcurrency: {executions: 2}', events],
    ['apiGateway: {stage: v1}'],
  );
  const { http, schedules, functions } = planOf(text);
  assert.deepEqual([http?.stage, http?.routes[0]?.payload], ['v1', '1.0']);
  assert.deepEqual(http?.routes[1]?.preflight?.allowMethods, ['GET', 'OPTIONS', 'PUT']);
  assert.deepEqual(schedules[0]?.event, { body: { a: 1 } });
  assert.equal(functions[0]?.config.min_instances, 2);
  assert.deepEqual(listedIn(text), []);
});

test('unknown keys, and keys that the framework ignores in their place, are listed', () => {
  const lines = ['memorysize: 1', 'module: a', 'package: {patterns: [a]}', 'url: {cors: {origin: a}}'];
  assert.deepEqual(
    listedIn(serverless(lines)),
    ['memorysize', 'module', 'package.patterns', 'url.cors.origin'].map((key) => `functions.fn.${key}`),
  );
});

test("a plugin's setting that changes code or packages gets a warning, but only if the plugin is used", () => {
  const files = {
    'plugins.js': "require('esbuild-plugin-env')",
    'webpack.config.js': 'resolve: {alias: {a: "b"}}',
  };
  for (const [plugin, custom, named] of [
    ['serverless-esbuild', 'esbuild: {define: {A: "1"}}', 'define'],
    ['serverless-esbuild', 'esbuild: {banner: {js: "globalThis.a = 1"}}', 'banner'],
    ['serverless-esbuild', 'esbuild: {plugins: plugins.js}', 'plugins'],
    ['serverless-python-requirements', 'pythonRequirements: {vendor: ./lib}', 'vendor'],
    ['serverless-python-requirements', 'pythonRequirements: {pipCmdExtraArgs: [-r more.txt]}', 'pipCmd'],
    ['serverless-dotenv-plugin', 'dotenv: {dotenvParser: parse.js}', 'dotenvParser'],
    ['serverless-webpack', '', 'alias'],
    ['serverless-bundle', 'bundle: {aliases: [a: b]}', 'aliases'],
    ['serverless-plugin-ifelse', 'serverlessIfElse: [{If: a, Exclude: [functions.fn]}]', 'ifelse'],
  ]) {
    const text = serverless([], ['runtime: python3.13'], `custom: {${custom}}`);
    assert.deepEqual(listedIn(text, { files }), []);
    assert.match(warningsOf(`${text}\nplugins: [${plugin}]`, { files }), new RegExp(named + PACKAGE_FIRST));
  }
  assert.match(warningsOf(serverless([], [], 'build: {esbuild: {alias: {a: b}}}')), /build\.esbuild\.alias/);
});

test("a plugin's setting that only shapes the package is accepted", () => {
  const files = {
    'plugins.js': "// define nothing\nmodule.exports = [require('esbuild-node-externals')()]",
    'webpack.config.js': 'resolve: {alias: {a: "src/a"}}',
    'tsconfig.json': '{"compilerOptions": {"paths": {"a": ["src/a"]}}}',
  };
  const rest = `plugins: [serverless-esbuild, serverless-webpack, serverless-python-requirements]
custom:
  pythonRequirements: {dockerizePip: true, vendor: "", pipCmdExtraArgs: [--platform, linux, --no-cache-dir]}
  esbuild:
    plugins: plugins.js
    platform: node
    define: {require.resolve: undefined}
    banner: {js: "import { createRequire } from 'module'; const require = createRequire(import.meta.url);"}`;
  assert.deepEqual(listedIn(serverless([], [], rest), { files }), [
    'custom.esbuild.banner',
    'custom.esbuild.plugins',
    'plugins[0]',
    'plugins[1]',
  ]);
});

test('a handler that a plugin generates is refused unless its file exists', () => {
  const text = serverless([], [], 'plugins: [serverless-wsgi]').replace('app.', 'wsgi_handler.');
  assert.throws(() => planOf(text), refusal(new RegExp(`handler: serverless-wsgi${PACKAGE_FIRST}`)));
  assert.equal(planOf(text, { files: { 'wsgi_handler.py': '' } }).functions.length, 1);
});

test('a configuration script is refused, and a handler with the same file name is a function', () => {
  const detect = (name: string, text: string) => {
    using directory = scratch({ [name]: text });
    return projectFileOf(join(directory.path, name));
  };
  for (const [name, text] of [
    ['serverless.ts', "import type { AWS } from '@serverless/typescript';\nmodule.exports = base() as AWS;"],
    [
      'serverless.js',
      "module.exports = { service: 'a', provider: {}, functions: { a: { handler: 'a.b' } } };",
    ],
    ['serverless.mjs', 'export const config = { service, functions };\nexport default config;'],
    ['serverless.prod.cjs', 'module.exports = (async () => ({ "service": "a", "provider": {} }))();'],
  ] as const)
    assert.throws(() => detect(name, text), { message: new RegExp(PACKAGE_FIRST) }, text);
  const answer = "({ service: 'a', provider: 'b' })";
  for (const text of [
    `exports.main = async () => ${answer};`,
    `export const handler = wrap(() => ${answer});`,
    `export const main = async () => ${answer};`,
    `export async function main() { return ${answer}; }`,
    `const main = () => ${answer};\nmodule.exports = { main };`,
    `export default async (event) => ${answer};`,
    'console.log(process.argv);',
  ])
    assert.equal(detect('serverless.js', text), null, text);
});

test('an image is asked for if the framework would build it, or if fsched lacks the runtime', () => {
  const configOf = (text: string, answers = {}) => {
    const { image, handler } = planOf(text, { answers }).functions[0]?.config ?? {};
    return [image, handler];
  };
  const withImage = (image: string) => serverless([]).replace('handler: app.handler', `image: ${image}`);
  assert.deepEqual(configOf(withImage('host.example/a')), ['host.example/a', undefined]);
  for (const [text, handler] of [
    [withImage('local'), undefined],
    [withImage('{name: local, command: [b.main]}'), 'b.main'],
    [serverless(['runtime: ruby3.3']), 'app.handler'],
  ] as const) {
    assert.deepEqual(
      read(text).questions.map(({ key }) => key),
      ['fn.image'],
    );
    assert.deepEqual(configOf(text, { 'fn.image': 'host.example/b' }), ['host.example/b', handler]);
  }
});

test('a directory with a configuration script gets a warning, unless a file says what to run', () => {
  const check = (files: Record<string, string>) => {
    using directory = scratch(files);
    return serviceDirectoryWarning(directory.path);
  };
  const script = { 'serverless.ts': "export default { service: 'a', functions };" };
  assert.match(check(script) ?? '', new RegExp(`${PACKAGE_FIRST}.*--handler`));
  assert.equal(check({ ...script, 'fsched.json': '{}' }), undefined);
  assert.equal(check({ 'serverless.js': 'exports.handler = () => 1;' }), undefined);
});

test('short forms are expanded, and malformed ones are refused', () => {
  const plan = planOf(
    serverless(['name: Mixed', 'url: {cors: true}', 'events: [http: {method: get, path: a, cors: true}]']),
  );
  assert.equal(plan.functions[0]?.name, 'mixed');
  assert.deepEqual(plan.functions[0]?.config.url_cors?.allow_origins, ['*']);
  assert.deepEqual(plan.http?.routes[0]?.preflight?.allowOrigins, ['*']);
  assert.throws(() => planOf(serverless(['events: [http: GET /a b]'])), refusal(/a method and a path/));
  assert.throws(() => planOf(serverless(['events: [schedule: {enabled: true}]'])), refusal(/schedule\.rate/));
  const builtIn = 'frameworkVersion: 4\ncustom: {pythonRequirements: true}';
  assert.deepEqual(listedIn(serverless(['runtime: python3.13'], [], builtIn)), []);
});

test("a layer given by ARN is listed, but the Python plugin's layer is not", () => {
  const layers =
    'layers: [Ref: PythonRequirementsLambdaLayer, "arn:aws:lambda:us-east-1:111122223333:layer:a:1"]';
  assert.deepEqual(listedIn(serverless([layers])), ['functions.fn.layers[1]']);
});

test('a local layer is found through variables and Fn::If', () => {
  const rest = `layers: {a: {path: a}, b: {path: b}}
custom: {layer: {Ref: ALambdaLayer}, id: BLambdaLayer}
resources: {Conditions: {Never: !Equals [a, b]}}`;
  const cases = {
    '["${self:custom.layer}", Ref: "${self:custom.id}"]': ['a', 'b'],
    '[!If [Never, !Ref ALambdaLayer, !Ref BLambdaLayer]]': ['b'],
    '[!If [Never, !Ref ALambdaLayer, !Ref "AWS::NoValue"]]': [],
    '!If [Never, [], [!Ref ALambdaLayer]]': ['a'],
  };
  for (const [layers, expected] of Object.entries(cases)) {
    const text = serverless([`layers: ${layers}`], [], rest);
    assert.deepEqual(
      planOf(text).functions[0]?.code.layers.map(({ path }) => path),
      expected,
    );
    assert.deepEqual(listedIn(text), []);
  }
  assert.deepEqual(listedIn(serverless(['layers: ["${ssm:/arn}"]'])), ['functions.fn.layers[0]']);
});

test("a function has the provider's layers unless it lists its own", () => {
  const layersWith = (...lines: string[]) =>
    planOf(serverless(lines, ['layers: [Ref: ALambdaLayer]'], 'layers: {a: {path: a}}')).functions[0]?.code
      .layers;
  assert.deepEqual([layersWith()?.length, layersWith('layers: []')?.length], [1, 0]);
});

test('an extension takes precedence over an entry of Resources', () => {
  const url = (type: string) => `{FnLambdaFunctionUrl: {Properties: {AuthType: ${type}}}}`;
  const rest = `resources: {Resources: ${url('NONE')}, extensions: ${url('AWS_IAM')}}`;
  assert.equal(planOf(serverless(['url: true'], [], rest)).functions[0]?.config.url, 'token');
});

test('a REST API whose default endpoint is disabled is not public', () => {
  for (const api of ['{endpoint: {disable: true}}', '{disableDefaultEndpoint: true}']) {
    const plan = planOf(serverless(['events: [http: GET /a]'], [`apiGateway: ${api}`]));
    assert.equal(plan.http?.routes[0]?.access, 'token');
  }
});
