import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { projectFileOf } from '../../../../cli/projects/detect.ts';
import { directoryWith } from '../../../support/builders/directories.ts';
import { planOf, read } from './read.ts';
import { lambda, ref, resource, routesOf, template, uri } from './templates.ts';

const json = JSON.stringify;
const inS3 = (S3Key: string, rest: object = {}) => lambda({ Code: { S3Bucket: ref('Bucket'), S3Key } }, rest);
const pathsOf = ({ functions }: ReturnType<typeof planOf>) =>
  functions.map(({ code }) =>
    [code.type === 'path' && code.path, ...code.layers.map(({ path }) => path)].join(' '),
  );

const assembly = (environment: string) => ({
  file: 'Store.template.json',
  files: {
    'cdk.out': '{}',
    'manifest.json': json({
      artifacts: {
        Other: { environment: 'aws://1/us-west-2', properties: { templateFile: 'Other.template.json' } },
        Store: { environment, properties: { templateFile: 'Store.template.json', stackName: 'store-prod' } },
        'Store.assets': { type: 'cdk:asset-manifest', properties: { file: 'Store.assets.json' } },
      },
    }),
    'Store.assets.json': json({
      files: {
        a: { source: { path: 'asset.a' }, destinations: { here: { objectKey: 'a.zip' } } },
        b: { source: { path: 'asset.b.zip' }, destinations: { here: { objectKey: 'b.zip' } } },
      },
      dockerImages: { d: {}, c: { destinations: { here: { imageTag: 'c0ffee' } } } },
    }),
  },
});

test('a CDK assembly gives the name, the region and the code of its stack', () => {
  const text = template({
    A: lambda({
      Code: { S3Bucket: { 'Fn::Sub': `cdk-\${AWS::AccountId}` }, S3Key: 'a.zip' },
      Layers: [ref('L')],
    }),
    L: resource('Lambda::LayerVersion', { Content: { S3Key: 'b.zip' } }),
    B: inS3('unknown.zip', { Metadata: { 'aws:asset:path': 'asset.x' } }),
  });
  const plan = planOf(text, assembly('aws://1/eu-west-1'));
  assert.deepEqual([plan.name, pathsOf(plan)], ['store-prod', ['asset.a asset.b.zip', 'asset.x']]);
  assert.equal(plan.functions[0]?.config.environment?.AWS_REGION, 'eu-west-1');
  assert.deepEqual(Object(plan.functions[0]?.code).patterns, ['**/.env', '**/.env.*']);
  assert.deepEqual(
    planOf(text, assembly('aws://unknown-account/unknown-region')).functions[0]?.config.environment,
    {},
  );
});

test('code that is only in S3, and an image that CDK would build, are asked for', () => {
  const image = (ImageUri: unknown) =>
    resource('Lambda::Function', { PackageType: 'Image', Code: { ImageUri } });
  const text = template({
    A: inS3('elsewhere.zip'),
    B: image({ 'Fn::Sub': `\${AWS::AccountId}.dkr.ecr.example/assets:c0ffee` }),
    C: image('a.example/b:1'),
  });
  assert.deepEqual(
    read(text, assembly('aws://1/eu-west-1')).questions.map(({ key }) => key),
    ['A.Code', 'B.ImageUri'],
  );
});

test('the output of serverless package gives the name, the region and the archives of its service', () => {
  const service = {
    service: 'store',
    provider: { stage: 'live', region: 'eu-west-1' },
    initialServerlessConfig: { functions: { b: { package: { artifact: 'target/b.jar' } } } },
    functions: { $ref: '$["service"]["initialServerlessConfig"]["functions"]' },
  };
  const files = { 'serverless-state.json': json({ service }), 'a.zip': '', '../target/b.jar': '' };
  const text = template({
    A: inS3('serverless/store/live/1/a.zip'),
    B: inS3('serverless/store/live/1/b.jar'),
  });
  const plan = planOf(text, { file: 'cloudformation-template-update-stack.json', files });
  assert.deepEqual([plan.name, pathsOf(plan)], ['store-live', ['a.zip', '../target/b.jar']]);
  assert.equal(plan.functions[0]?.config.environment?.AWS_REGION, 'eu-west-1');
});

test('the project has the stage that serverless package was given, not the one in the file', () => {
  const state = {
    service: { service: 'store', provider: { stage: 'dev' } },
    package: { artifactDirectoryName: 'team/sls/store/live/1798315012724-2026-12-26T19:56:52.724Z' },
  };
  const options = {
    file: 'cloudformation-template-update-stack.json',
    files: { 'serverless-state.json': json(state) },
  };
  assert.equal(planOf(template({ A: lambda() }), options).name, 'store-live');
});

test('a handwritten template beside a CDK application keeps its name, and its .env stays private', () => {
  const text = template({ A: lambda({ Code: 'src' }) });
  for (const file of ['template.yaml', 'own.template.json'])
    for (const marker of ['cdk.out/manifest.json', '../cdk.out/manifest.json']) {
      const { name, functions } = planOf(text, { file, files: { [marker]: '{}' } });
      assert.deepEqual([name, Object(functions[0]?.code).patterns], ['shop', []]);
    }
});

test('an OpenAPI definition that is an asset of the assembly is read from there', () => {
  const { file, files } = assembly('aws://unknown-account/unknown-region');
  const integration = { type: 'aws_proxy', uri: uri('Fn.Arn') };
  const definition = json({ paths: { '/a': { get: { 'x-amazon-apigateway-integration': integration } } } });
  const options = { file, files: { ...files, 'asset.a': definition } };
  const bucket = `cdk-\${AWS::AccountId}`;
  const included = (key: string) => ({
    Body: {
      'Fn::Transform': {
        Name: 'AWS::Include',
        Parameters: { Location: { 'Fn::Sub': `s3://${bucket}/${key}` } },
      },
    },
  });
  const routesWith = (api: object) =>
    routesOf(template({ Fn: lambda(), Api: resource('ApiGateway::RestApi', api) }), options);
  for (const api of [included('a.zip'), { BodyS3Location: { Bucket: { 'Fn::Sub': bucket }, Key: 'a.zip' } }])
    assert.deepEqual(routesWith(api), ['GET /a store-prod-fn public 1.0']);
  assert.deepEqual(routesWith(included('elsewhere.yaml')), []);
});

test('the output directory of either tool stands for its template', (t) => {
  const stack = {
    'cdk.out': '{}',
    'manifest.json': '{}',
    'A.template.json': '{}',
    'N.nested.template.json': '{}',
  };
  const one = directoryWith(t, stack);
  assert.equal(projectFileOf(one), join(one, 'A.template.json'));
  const two = directoryWith(t, { ...stack, 'assembly-Prod/B.template.json': '{}' });
  assert.throws(() => projectFileOf(two), /several stacks.*A\.template\.json.*B\.template\.json/);
  assert.throws(
    () => projectFileOf(directoryWith(t, { 'cdk.out': '{}', 'manifest.json': '{}' })),
    /no stack/,
  );
  assert.equal(
    projectFileOf(directoryWith(t, { 'manifest.json': '{}', 'cdk.out/A.template.json': '{}' })),
    null,
  );
  const file = 'cloudformation-template-update-stack.json';
  assert.equal(projectFileOf(directoryWith(t, { [file]: '{}' })), null);
  const packaged = directoryWith(t, { [file]: '{}', 'serverless-state.json': '{}' });
  assert.equal(projectFileOf(packaged), join(packaged, file));
  assert.equal(projectFileOf(join(one, 'A.template.json')), join(one, 'A.template.json'));
});

test("a stage's assembly, which is inside cdk.out, is recognized too", () => {
  const { file, files } = assembly('aws://1/eu-west-1');
  const { 'cdk.out': marker, ...others } = files;
  const nameWith = (more: object) =>
    planOf(template({ A: lambda() }), { file, files: { ...others, ...more } }).name;
  assert.deepEqual([nameWith({ '../cdk.out': marker }), nameWith({})], ['store-prod', 'shop']);
});

test('a layer that is only in S3 is listed, until --param gives its local path', () => {
  const L = resource('Lambda::LayerVersion', { Content: { S3Bucket: 'a', S3Key: 'b.zip' } });
  const text = template({ A: lambda({ Code: 'src', Layers: [ref('L')] }), L });
  assert.deepEqual(
    read(text).findings.map(({ path }) => path),
    ['A.Layers[0]'],
  );
  assert.deepEqual(pathsOf(planOf(text, { answers: { 'L.Content': 'layer' } })), ['src layer']);
});
