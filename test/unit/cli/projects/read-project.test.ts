/** The parts of a plan, and its checks, that all formats share. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { eventFieldsOf } from '../../../../cli/projects/deploy/plan-view.ts';
import { planOf, read, refusal, sam, samWith } from './read.ts';
import { listedIn, ref, resource, samFunction, template } from './templates.ts';

const scheduled = (properties: string) => sam([`Events: {T: {Type: Schedule, Properties: {${properties}}}}`]);

test('a value that cannot be deployed is refused with its place', () => {
  const image = { PackageType: 'Image', ImageUri: 'host.example/a', ImageConfig: { Command: ['a', 'b'] } };
  for (const [text, message] of [
    [sam(['ReservedConcurrentExecutions: 0']), /ReservedConcurrentExecutions: 0 disables/],
    [sam(['Timeout: 0']), /^shop-fn: .*time_limit_seconds/],
    [
      sam([`Events: {E: {Type: HttpApi, Properties: {Method: get, Path: /${'a'.repeat(5000)}}}}`]),
      /routes.0.\.?path/,
    ],
    [scheduled('Schedule: often'), /Schedule: often is not supported/],
    [scheduled('Schedule: rate(1 day), Input: "{"'), /Input: it .*JSON/],
    [template({ Fn: resource('Serverless::Function', image) }), /Command: only one word/],
    [template({ Table: resource('DynamoDB::Table') }), /has no functions to deploy$/],
  ] as const)
    assert.throws(() => read(text), refusal(message));
  assert.throws(() => read('', { read: () => null }), refusal(/^there is no file project\.yaml$/));
});

test("a schedule's event keeps the digits of a large integer in every format", () => {
  const event = '{"id":9007199254740993}';
  const native = `{"functions":{"f":{"path":".","schedules":{"a":{"cron":"@daily","event":${event}}}}}}`;
  for (const plan of [
    planOf(scheduled(`Schedule: rate(1 day), Input: '${event}'`)),
    planOf(scheduled('Schedule: rate(1 day), Input: {id: 9007199254740993}')),
    planOf(native, { file: 'fsched.json' }),
  ])
    assert.equal(JSON.stringify(eventFieldsOf(plan).schedules?.[0]?.event), event);
});

test('reserved concurrency limits runs, and instances up to their maximum', () => {
  for (const [max_running, max_instances] of [
    [5, 5],
    [2000, 1000],
  ])
    assert.partialDeepStrictEqual(
      planOf(sam([`ReservedConcurrentExecutions: ${max_running}`])).functions[0]?.config,
      { max_running, max_instances },
    );
});

test('a secret region replaces the plain one', () => {
  const text = samWith(['AWS_REGION: !Ref P'], 'Parameters: {P: {NoEcho: true, Default: hidden}}');
  const [planned] = planOf(text, { region: 'eu-west-1' }).functions;
  assert.deepEqual(
    [planned?.config.environment, planned?.secretEnvironment],
    [{ AWS_DEFAULT_REGION: 'eu-west-1' }, { AWS_REGION: 'hidden' }],
  );
});

test("APIs share equal CORS settings, and otherwise each route answers its own API's preflight requests", () => {
  const cors = { allowOrigins: ['https://a.test'] };
  const open = { CorsConfiguration: { AllowOrigins: [' https://a.test '] } };
  const event = (id: string) => ({
    Type: 'HttpApi',
    Properties: { ApiId: ref(id), Path: `/${id}`, Method: 'get' },
  });
  for (const [second, expected] of [
    [open, [cors, [undefined, undefined], []]],
    [{}, [undefined, [cors, undefined], ['A (CORS)']]],
  ] as const) {
    const text = template({
      A: resource('Serverless::HttpApi', open),
      B: resource('Serverless::HttpApi', second),
      Fn: samFunction({ Events: { A: event('A'), B: event('B') } }),
    });
    const { http } = planOf(text);
    assert.deepEqual([http?.cors, http?.routes.map(({ preflight }) => preflight), listedIn(text)], expected);
  }
});

test('a Python handler is imported from a layer only if the code lacks it, and is neither inline nor built', () => {
  const layer = (ContentUri: string) => resource('Serverless::LayerVersion', { ContentUri });
  for (const [paths, properties, rest, handler] of [
    [['b/app.py'], {}, {}, 'layer_handler.handler'],
    [['b/python/lib/python3.13/site-packages/app/__init__.py'], {}, {}, 'layer_handler.handler'],
    [[], {}, {}, 'app.handler'],
    [['b/app.py', 'app.py'], {}, {}, 'app.handler'],
    [['b/app.py'], { Runtime: 'nodejs22.x' }, {}, 'app.handler'],
    [['b/app.py'], { InlineCode: 'pass' }, {}, 'app.handler'],
    [['b/app.py', 'Makefile'], {}, { Metadata: { BuildMethod: 'makefile' } }, 'app.handler'],
  ] as const) {
    const Fn = samFunction({ Layers: [ref('A'), ref('B')], ...properties }, rest);
    const files = Object.fromEntries(paths.map((path) => [path, '']));
    const { functions } = planOf(template({ Fn, A: layer('a'), B: layer('b') }), { files });
    assert.equal(functions[0]?.config.handler, handler, paths.join());
  }
});
