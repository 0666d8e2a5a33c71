/** Management operations on functions, their versions and their settings. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { test } from 'node:test';
import { MAX_TAGS } from '../../../../../protocols/schema/lambda.ts';
import { other } from './harness.ts';
import { outcomeOf, startLambda } from './lambda-client.ts';
import { ARN, column, DIGEST, FUNCTIONS, ROLE, startManaged, ZIP } from './lambda-master.ts';

const F = `${FUNCTIONS}/f`;
const INVALID = '400 InvalidParameterValue';
const MISSING = '404 ResourceNotFound';
const STALE = '412 PreconditionFailed';
const digestOf = (code: string) => hash('sha256', code, 'base64');

test("a function has Lambda's defaults, and an update changes only the fields that it names", async () => {
  await using rest = await startManaged();
  const created = await rest.create();
  assert.deepEqual([created.status, created.headers['cache-control']], [201, 'no-store']);
  assert.partialDeepStrictEqual(created.json, {
    FunctionArn: `${ARN}:f`,
    Version: '$LATEST',
    Runtime: 'python3.12',
    Handler: 'app.handler',
    Role: ROLE,
    Description: '',
    Timeout: 3,
    MemorySize: 128,
    PackageType: 'Zip',
    CodeSha256: digestOf('PK one'),
    LastModified: '1970-01-01T00:00:00.000+0000',
    Architectures: [process.arch === 'arm64' ? 'arm64' : 'x86_64'],
  });
  assert.equal(created.json.Environment, undefined);
  assert.deepEqual(await rest.json('GET', F), {
    Configuration: created.json,
    Code: { RepositoryType: 'fsched' },
  });
  let expected = created.json;
  for (const change of [
    { Description: 'd', Timeout: 9, Environment: { Variables: { A: '1' } } },
    { MemorySize: 256, Role: `${ROLE}2`, Runtime: 'python3.13', Handler: 'app.other' },
  ]) {
    const stale = { ...change, RevisionId: 'old' };
    assert.equal(await rest.outcome('PUT', `${F}/configuration`, stale), STALE);
    const updated = await rest.json('PUT', `${F}/configuration`, {
      ...change,
      RevisionId: expected.RevisionId,
    });
    expected = { ...expected, ...change, RevisionId: updated.RevisionId };
    assert.deepEqual([updated, await rest.json('GET', `${F}/configuration`)], [expected, expected]);
  }
  assert.equal((await rest.json('PUT', `${F}/configuration`, { Environment: {} })).Environment, undefined);
});

test('an invalid Lambda request neither creates nor changes a function', async () => {
  await using rest = await startManaged();
  assert.equal(outcomeOf(await rest.create({ ...ZIP, FunctionName: 'a.b' })), '400 Validation');
  for (const fields of [
    { Layers: ['l'] },
    { Runtime: null },
    { Code: {} },
    { ImageConfig: { Command: ['a'] } },
  ])
    assert.equal(outcomeOf(await rest.create({ ...ZIP, ...fields })), INVALID);
  const { json } = await rest.create();
  assert.equal(outcomeOf(await rest.create()), '409 ResourceConflict');
  for (const [path, fields] of [
    ['/code', { ...ZIP.Code, S3Bucket: 'b' }],
    ['/code', { ...ZIP.Code, ImageUri: 'app' }],
    ['/configuration', { Layers: ['l'] }],
    ['/configuration', { ImageConfig: { Command: ['a'] } }],
    ['%3A1/configuration', { Timeout: 5 }],
  ] as const)
    assert.equal(await rest.outcome('PUT', F + path, fields), INVALID);
  assert.equal(
    await rest.outcome('PUT', `${F}/configuration`, ' '.repeat(300_000)),
    '413 RequestEntityTooLarge',
  );
  for (const url of [`${F}?Qualifier=a.b`, `${FUNCTIONS}?FunctionVersion=1`, `${FUNCTIONS}?MaxItems=10001`])
    assert.equal(await rest.outcome('GET', url), '400 Validation');
  assert.equal(await rest.outcome('GET', `${FUNCTIONS}?MasterRegion=ALL`), INVALID);
  assert.deepEqual(await rest.json('GET', `${FUNCTIONS}?MaxItems=10000`), { Functions: [json] });
  assert.deepEqual(await rest.json('GET', FUNCTIONS, '', { 'fsched-tenant': 'acme' }), { Functions: [] });
});

test('published versions keep their code, and are listed after $LATEST', async () => {
  await using rest = await startManaged();
  await rest.create();
  const publish = (code: string) =>
    rest.send('POST', `${F}/versions`, { CodeSha256: digestOf(code), Description: 'v' });
  assert.equal(outcomeOf(await publish('PK two')), INVALID);
  assert.partialDeepStrictEqual((await publish('PK one')).json, {
    FunctionArn: `${ARN}:f:1`,
    Description: 'v',
  });
  assert.equal((await rest.json('GET', `${F}/configuration`)).Description, '');
  const large = `PK${'x'.repeat(300_000)}`;
  const update = (fields: object) => rest.json('PUT', `${F}/code`, { ZipFile: btoa(large), ...fields });
  assert.partialDeepStrictEqual(await update({ DryRun: true }), {
    FunctionArn: `${ARN}:f`,
    CodeSha256: digestOf('PK one'),
  });
  assert.partialDeepStrictEqual(await update({ Publish: true }), {
    FunctionArn: `${ARN}:f:2`,
    CodeSha256: digestOf(large),
  });
  const arns = ['$LATEST', '1', '2'].map((version) => `${ARN}:f:${version}`);
  assert.deepEqual(column((await rest.json('GET', `${F}/versions`)).Versions, 'FunctionArn'), arns);
  assert.deepEqual(
    column((await rest.json('GET', `${FUNCTIONS}?FunctionVersion=ALL`)).Functions, 'FunctionArn'),
    arns,
  );
  assert.equal((await rest.json('GET', `${F}/configuration?Qualifier=1`)).CodeSha256, digestOf('PK one'));

  assert.equal(await rest.outcome('DELETE', `${F}?Qualifier=%24LATEST`), INVALID);
  assert.equal(await rest.outcome('DELETE', `${F}?Qualifier=`), '400 Validation');
  assert.equal(await rest.outcome('DELETE', `${F}?Qualifier=1`), '204');
  assert.deepEqual(
    [await rest.outcome('GET', `${F}?Qualifier=1`), await rest.outcome('GET', F)],
    [MISSING, '200'],
  );
  assert.deepEqual([await rest.outcome('DELETE', F), await rest.outcome('GET', F)], ['204', MISSING]);
});

test('a container image function reports its digest, and refuses a ZIP archive', async () => {
  await using rest = await startManaged();
  const image = { PackageType: 'Image', Code: { ImageUri: 'app:1' }, ImageConfig: { Command: ['app.main'] } };
  for (const fields of [
    { Runtime: 'python3.12' },
    { Code: { ImageUri: '' } },
    { Code: { ...image.Code, ZipFile: '' } },
  ])
    assert.equal(outcomeOf(await rest.create({ ...image, ...fields })), INVALID);
  const { json } = await rest.create(image);
  assert.deepEqual(
    [json.PackageType, json.CodeSha256, json.Handler, json.ImageConfigResponse],
    ['Image', DIGEST, undefined, { ImageConfig: image.ImageConfig }],
  );
  for (const fields of [ZIP.Code, { ImageUri: '' }])
    assert.equal(await rest.outcome('PUT', `${F}/code`, fields), INVALID);
  await rest.send('PUT', `${F}/code`, { ImageUri: 'app:2' });
  assert.deepEqual((await rest.json('GET', F)).Code, {
    RepositoryType: 'fsched',
    ImageUri: 'app:2',
    ResolvedImageUri: `registry.test/app@sha256:${DIGEST}`,
  });
  for (const fields of [{ CodeSha256: DIGEST }, {}])
    assert.equal(await rest.outcome('POST', `${F}/versions`, fields), '201');
});

test('an overwritten tag counts once against the limit', async () => {
  await using rest = await startManaged();
  const Tags = Object.fromEntries(Array.from({ length: MAX_TAGS }, (_, index) => [`t${index}`, 'old']));
  await rest.create({ ...ZIP, Tags });
  const tags = '/2017-03-31/tags/f';
  assert.equal(await rest.outcome('POST', tags, { Tags: { t0: 'new' } }), '204');
  assert.equal(await rest.outcome('POST', tags, { Tags: { extra: 'new' } }), INVALID);
  assert.deepEqual(await rest.json('GET', tags), { Tags: { ...Tags, t0: 'new' } });
});

test('tags and reserved concurrency belong to the function, not to its versions', async () => {
  await using rest = await startManaged();
  await rest.create({ ...ZIP, Tags: { a: '1', b: '2' }, Publish: true });
  const tags = '/2017-03-31/tags/f';
  const concurrency = '/2017-10-31/functions/f/concurrency';
  assert.equal(await rest.outcome('POST', tags, { Tags: { c: '3' } }), '204');
  assert.equal(await rest.outcome('DELETE', tags), '400 Validation');
  assert.equal(await rest.outcome('DELETE', `${tags}?tagKeys=a`), '204');
  assert.equal(await rest.outcome('PUT', concurrency, { ReservedConcurrentExecutions: 0 }), INVALID);
  const Tags = { b: '2', c: '3' };
  const Concurrency = { ReservedConcurrentExecutions: 4 };
  assert.deepEqual(await rest.json('PUT', concurrency, Concurrency), Concurrency);
  assert.deepEqual(await rest.json('GET', tags), { Tags });
  assert.partialDeepStrictEqual(await rest.json('GET', F), { Tags, Concurrency });
  assert.deepEqual(Object.keys(await rest.json('GET', `${F}?Qualifier=1`)), ['Configuration', 'Code']);
  await rest.send('DELETE', concurrency);
  assert.deepEqual(await rest.json('GET', '/2019-09-30/functions/f/concurrency'), {});
});

test('only the current master serves management requests, and audit entries omit field values', async () => {
  await using master = await startManaged();
  await using entry = await startLambda();
  entry.stub.authorityNow = other(master);
  await master.create();
  assert.equal((await entry.send('PUT', `${F}/configuration`, { Timeout: 7 })).json.Timeout, 7);
  await master.send('GET', F);
  await master.send('POST', `${F}/aliases`, { Name: 'live', FunctionVersion: '$LATEST' });
  await master.send('DELETE', `${F}/policy/s?Qualifier=live`);
  assert.deepEqual(column(master.stub.auditEvents, 'subject'), [
    'CreateFunction in default: f (FunctionName, Role, Runtime, Handler, Code)',
    'UpdateFunctionConfiguration in default: f (Timeout)',
    'CreateAlias in default: f live (Name, FunctionVersion)',
    'RemovePermission in default: f live s',
  ]);
  master.stub.leads = async () => false;
  assert.equal(await master.outcome('PUT', `${F}/configuration`, { Timeout: 7 }), '503 Service');
});

test('a function can be created from more code than other requests may hold', async () => {
  await using rest = await startManaged();
  const large = `PK${'x'.repeat(300_000)}`;
  assert.equal(
    (await rest.create({ ...ZIP, Code: { ZipFile: btoa(large) } })).json.CodeSha256,
    digestOf(large),
  );
});

test('versions are listed in the order of their numbers', async () => {
  await using rest = await startManaged();
  await rest.create({ ...ZIP, Publish: true });
  for (let version = 2; version <= 10; version++)
    await rest.send('PUT', `${F}/code`, { ZipFile: btoa(`PK ${version}`), Publish: true });
  assert.equal(
    column((await rest.json('GET', `${F}/versions`)).Versions, 'Version').join(),
    '$LATEST,1,2,3,4,5,6,7,8,9,10',
  );
});
