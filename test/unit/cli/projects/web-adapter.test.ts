import assert from 'node:assert/strict';
import { test } from 'node:test';
import { planOf, read, refusal, serverless, warningsOf } from './read.ts';

const LAYER = `Layers: [!Sub "arn:aws:lambda:\${AWS::Region}:753240598075:layer:LambdaAdapterLayerArm64:26"]`;
const WRAPPER = 'AWS_LAMBDA_EXEC_WRAPPER: /opt/bootstrap';
const SCRIPT = `Runtime: python3.13, Handler: run.sh, ${LAYER}`;

const template = (properties: string, variables = '') => `Resources:
  Fn:
    Type: AWS::Serverless::Function
    Properties: {${properties}, Environment: {Variables: {${variables}}},
      Events: {All: {Type: HttpApi, Properties: {Path: "/v1/{proxy+}", Method: ANY}}}}`;

function configOf(properties: string, variables = '', files = {}) {
  const { environment: _, ...config } =
    planOf(template(properties, variables), { files }).functions[0]?.config ?? {};
  return config;
}
const startOf = (...given: Parameters<typeof configOf>) => configOf(...given).serve?.replace(/^.*?; /, '');
const listed = (properties: string, variables: string) =>
  read(template(properties, variables)).findings.map(({ path }) => path.replace(/^shop-fn \((.*)\)$/, '$1'));

test("the adapter's handler becomes the command of a server, with the adapter's defaults", () => {
  assert.deepEqual(configOf(SCRIPT, WRAPPER), {
    runtime: 'python3.13',
    serve: 'export LAMBDA_TASK_ROOT="$PWD" AWS_LAMBDA_FUNCTION_NAME="$K_SERVICE"; exec ./run.sh',
    port: 8080,
    event_path: '/events',
    concurrency: 1,
  });
  assert.deepEqual(listed(SCRIPT, WRAPPER), ['Lambda Web Adapter']);
  assert.equal(configOf(SCRIPT, `${WRAPPER}, PORT: 3000`).port, 3000);
  const both = configOf(SCRIPT, `${WRAPPER}, PORT: 3000, AWS_LWA_PORT: 80, AWS_LWA_PASS_THROUGH_PATH: /in`);
  assert.deepEqual([both.port, both.event_path], [80, '/in']);
  assert.match(both.serve ?? '', / PORT=3000;/);
});

test("the adapter's variables count also if they are secret", () => {
  const plan = planOf(template(SCRIPT, WRAPPER), {
    amend: (each) => ({ ...each, secretEnvironment: { PORT: '3000' } }),
  });
  assert.equal(plan.functions[0]?.config.port, 3000);
});

test('a custom runtime starts its bootstrap, and otherwise its handler', () => {
  const custom = (handler: string) => `Runtime: provided.al2023, Handler: ${handler}, ${LAYER}`;
  assert.equal(configOf(custom('bootstrap')).runtime, undefined);
  assert.equal(startOf(custom('bootstrap')), 'exec ./bootstrap');
  assert.equal(startOf(custom('"my app"')), "test -e bootstrap && exec ./bootstrap; exec ./'my app'");
});

test('without its ARN, the adapter is recognized by its wrapper with a file to start, or by its variables', () => {
  assert.equal(startOf('Runtime: nodejs22.x, Handler: run.sh', WRAPPER), 'exec ./run.sh');
  assert.equal(
    startOf('Runtime: java21, Handler: app, CodeUri: src', WRAPPER, { 'src/app': '' }),
    'exec ./app',
  );
  assert.equal(startOf('Runtime: java21, Handler: app', `${WRAPPER}, AWS_LWA_PORT: 1`), 'exec ./app');
  assert.equal(startOf('Runtime: provided, Handler: bootstrap', 'AWS_LWA_PORT: 1'), 'exec ./bootstrap');
  assert.equal(startOf('Runtime: provided, Handler: bootstrap', `${WRAPPER}, PORT: 1`), undefined);
});

test('a handler stays one if the adapter would not start it, and the unused part is listed', () => {
  const handler = 'Runtime: python3.13, Handler: app.handler';
  assert.equal(configOf(handler, WRAPPER).handler, 'app.handler');
  assert.deepEqual(listed(handler, WRAPPER), ['AWS_LAMBDA_EXEC_WRAPPER']);
  assert.equal(configOf(`${handler}, ${LAYER}`).handler, 'app.handler');
  assert.deepEqual(listed(`${handler}, ${LAYER}`, ''), ['Lambda Web Adapter']);
  assert.deepEqual(listed(handler, 'REMOVE_BASE_PATH: /v1'), []);
});

test("an image with the adapter's variables is a server", () => {
  const image = 'PackageType: Image, ImageUri: registry.example/app:1';
  const common = {
    image: 'registry.example/app:1',
    image_mode: 'server',
    event_path: '/events',
    concurrency: 1,
  };
  assert.deepEqual(configOf(image, 'AWS_LWA_PORT: 81'), { ...common, port: 81 });
  assert.deepEqual(configOf(image, 'AWS_LWA_INVOKE_MODE: response_stream'), common);
  assert.equal(configOf(image, 'PORT: 81').image_mode, 'lambda');
  const withCommand = `${image}, ImageConfig: {Command: [a]}`;
  assert.deepEqual(configOf(withCommand, 'AWS_LWA_PORT: 1'), configOf(withCommand));
  assert.match(warningsOf(template(withCommand, 'AWS_LWA_PORT: 1')), /Dockerfile/);
  assert.equal(warningsOf(template(withCommand)) + warningsOf(template(image, 'AWS_LWA_PORT: 1')), '');
});

test("each of the adapter's variables is without effect, listed or refused", () => {
  const verdictOf = (variable: string) => listed(SCRIPT, `${WRAPPER}, ${variable}`).slice(0, -1);
  for (const variable of [
    ...['AWS_LWA_INVOKE_MODE: response_stream', 'ASYNC_INIT: true', 'HOST: 0.0.0.0', 'OTHER: 1'],
    ...['AWS_LWA_READINESS_CHECK_PROTOCOL: TCP', 'AWS_LWA_ENABLE_COMPRESSION: false'],
    'HOST: example.com, AWS_LWA_HOST: localhost',
  ])
    assert.deepEqual(verdictOf(variable), [], variable);
  for (const variable of [
    ...['READINESS_CHECK_PATH: /up', 'AWS_LWA_READINESS_CHECK_PORT: 1', 'READINESS_CHECK_PROTOCOL: http'],
    ...['AWS_LWA_ENABLE_COMPRESSION: true', 'AWS_LWA_ERROR_STATUS_CODES: 500', 'AWS_LWA_NEW: 1'],
    'AWS_LWA_REMOVE_BASE_PATH: /Prod',
  ])
    assert.deepEqual(verdictOf(variable), [variable.split(':')[0]]);
  for (const variable of [
    ...[
      'REMOVE_BASE_PATH: /v1',
      'AWS_LWA_AUTHORIZATION_SOURCE: x',
      'AWS_LWA_HOST: example.com',
      'PORT: http',
    ],
    'AWS_LWA_LAMBDA_RUNTIME_API_PROXY: x',
  ])
    assert.throws(() => verdictOf(variable), refusal(new RegExp(`^shop-fn: ${variable.split(':')[0]}:`)));
});

test('serverless.yml names the adapter in an ARN with variables, or in a variable', () => {
  const arn = `"arn:aws:lambda:\${aws:region}:753240598075:layer:LambdaAdapterLayerX86:26"`;
  for (const layer of [arn, `"\${self:custom.adapter}"`]) {
    const text = serverless(
      [`layers: [${layer}]`],
      ['runtime: provided.al2023'],
      `custom: {adapter: ${arn}}`,
    );
    const { plan, findings } = read(text);
    assert.equal(plan?.functions[0]?.config.port, 8080);
    assert.deepEqual(
      findings.map(({ path }) => path),
      ['shop-dev-fn (Lambda Web Adapter)'],
    );
  }
});

test('settings from the command line win over those of the adapter', () => {
  const flags = { serve: 'gunicorn app', port: 1, concurrency: 9 };
  const { config } =
    planOf(template(SCRIPT, WRAPPER), {
      amend: (each) => ({ ...each, config: { ...each.config, ...flags } }),
    }).functions[0] ?? {};
  assert.deepEqual(
    [config?.serve, config?.port, config?.concurrency, config?.handler],
    ['gunicorn app', 1, 9, undefined],
  );
});

test('with --image-mode server, an unsupported variable of the adapter is a warning', () => {
  const { findings } = read(template('ImageUri: a.example/b', 'AWS_LWA_AUTHORIZATION_SOURCE: a'), {
    amend: (each) => ({ ...each, config: { ...each.config, image_mode: 'server' } }),
  });
  assert.equal(findings[0]?.warning, true);
});

test('a script of a custom runtime is a server only with the wrapper, and the layer suffices for any handler', () => {
  for (const [properties, variables, expected] of [
    ['Runtime: provided, Handler: run.sh', WRAPPER, ['Lambda Web Adapter']],
    ['Runtime: provided, Handler: run.sh', '', []],
    ['Runtime: provided, Handler: app', WRAPPER, []],
    [`Runtime: java21, Handler: app, ${LAYER}`, WRAPPER, ['Lambda Web Adapter']],
  ] as const)
    assert.deepEqual(listed(properties, variables), expected, properties);
});

test("PORT is exported only if it differs from the adapter's port", () => {
  for (const variable of ['PORT: 3000', 'AWS_LWA_PORT: 3000'])
    assert.doesNotMatch(configOf(SCRIPT, `${WRAPPER}, ${variable}`).serve ?? assert.fail(), /PORT/);
});

test("a base path conflicts only with the function's own routes", () => {
  const file = `${template('Runtime: python3.13, Handler: a.b')}
  Web:
    Type: AWS::Serverless::Function
    Properties: {${SCRIPT}, Environment: {Variables: {${WRAPPER}, REMOVE_BASE_PATH: /v1}}}`;
  assert.equal(planOf(file).functions[1]?.config.port, 8080);
});
