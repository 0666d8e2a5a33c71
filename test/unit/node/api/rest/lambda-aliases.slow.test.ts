/** Management operations on aliases, URL configurations and permissions. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ARN, column, FUNCTIONS, startManaged, ZIP } from './lambda-master.ts';

const F = `${FUNCTIONS}/f`;
const ALIASES = `${F}/aliases`;
const URL = '/2021-10-31/functions/f/url';
const INVALID = '400 InvalidParameterValue';
const MISSING = '404 ResourceNotFound';

test('updating an alias keeps its version and canary unless the update sets them', async () => {
  await using rest = await startManaged();
  await rest.create({ ...ZIP, Publish: true });
  await rest.send('PUT', `${F}/code`, { ZipFile: btoa('PK two'), Publish: true });
  const RoutingConfig = { AdditionalVersionWeights: { 2: 0.25 } };
  const live = { Name: 'live', FunctionVersion: '1', Description: 'd', RoutingConfig };
  await rest.send('POST', ALIASES, { Name: 'dev', FunctionVersion: '$LATEST' });
  const { RevisionId, ...created } = await rest.json('POST', ALIASES, live);
  assert.deepEqual(created, { ...live, AliasArn: `${ARN}:f:live` });
  assert.equal(await rest.outcome('POST', ALIASES, live), '409 ResourceConflict');
  assert.deepEqual(await rest.json('GET', `${ALIASES}/live`), { ...created, RevisionId });
  const revisionOf = async (version: string) =>
    (await rest.json('GET', `${F}/configuration?Qualifier=${version}`)).RevisionId;
  assert.equal(await revisionOf('live'), await revisionOf('1'));
  for (const [query, names] of [
    ['', ['dev', 'live']],
    ['?MaxItems=1', ['dev']],
    ['?FunctionVersion=%24LATEST', ['dev']],
    ['?FunctionVersion=1', ['live']],
    ['?FunctionVersion=2', ['live']],
  ] as const)
    assert.deepEqual(column((await rest.json('GET', ALIASES + query)).Aliases, 'Name'), names);

  const update = (fields: object) => rest.send('PUT', `${ALIASES}/live`, fields);
  assert.partialDeepStrictEqual((await update({ Description: 'e', RevisionId })).json, {
    ...live,
    Description: 'e',
  });
  assert.equal((await update({ RevisionId })).status, 412);
  assert.equal(
    (await update({ RoutingConfig: { AdditionalVersionWeights: { 2: 0.1, 3: 0.1 } } })).status,
    400,
  );
  const { json } = await update({ FunctionVersion: '2', RoutingConfig: {} });
  assert.deepEqual([json.FunctionVersion, json.RoutingConfig], ['2', undefined]);
  assert.equal(await rest.outcome('DELETE', `${ALIASES}/live`), '204');
  assert.equal(await rest.outcome('GET', `${ALIASES}/live`), MISSING);
});

test('a function or alias has at most one URL, which keeps its CORS settings until they are cleared', async () => {
  await using rest = await startManaged(true);
  await rest.create({ ...ZIP, Publish: true });
  for (const Name of ['live', 'dev']) await rest.send('POST', ALIASES, { Name, FunctionVersion: '1' });
  const Cors = { AllowOrigins: ['*'], MaxAge: 5 };
  const own = await rest.json('POST', URL, { AuthType: 'NONE', Cors });
  assert.partialDeepStrictEqual(own, { FunctionArn: `${ARN}:f`, AuthType: 'NONE', InvokeMode: 'BUFFERED' });
  assert.deepEqual([own.Cors, await rest.json('GET', URL)], [Cors, own]);
  assert.match(String(own.FunctionUrl), /^http:\/\/f\.fn\.test:\d+\/$/);
  assert.equal(await rest.outcome('POST', `${URL}?Qualifier=1`, { AuthType: 'NONE' }), INVALID);
  const aliased = await rest.json('POST', `${URL}?Qualifier=live`, { AuthType: 'AWS_IAM' });
  assert.deepEqual(await rest.json('GET', `${URL}s`), { FunctionUrlConfigs: [own, aliased] });
  const change = { InvokeMode: 'RESPONSE_STREAM' };
  assert.deepEqual(await rest.json('PUT', URL, change), { ...own, ...change });
  assert.equal((await rest.json('PUT', URL, { Cors: {} })).Cors, undefined);
  assert.deepEqual([await rest.outcome('DELETE', URL), await rest.outcome('GET', URL)], ['204', MISSING]);
});

test('a master without a function URL listener refuses to store a URL configuration', async () => {
  await using rest = await startManaged();
  await rest.create();
  for (const method of ['POST', 'PUT'])
    assert.equal(await rest.outcome(method, URL, { AuthType: 'NONE' }), INVALID);
  assert.equal(await rest.outcome('GET', URL), MISSING);
});

test('a function policy lists its statements, and refuses a change with an outdated revision id', async () => {
  await using rest = await startManaged();
  await rest.create();
  const policy = `${F}/policy`;
  assert.equal(await rest.outcome('GET', policy), MISSING);
  const add = (fields: object) => rest.send('POST', policy, { Principal: '*', ...fields });
  const open = { StatementId: 'a', Action: 'lambda:InvokeFunctionUrl', FunctionUrlAuthType: 'NONE' };
  const via = { StatementId: 'b', Action: 'lambda:InvokeFunction', InvokedViaFunctionUrl: true };
  assert.equal((await add({ ...via, Action: 'lambda:GetFunction' })).status, 400);
  const added = [await add(open), await add(via)].map(({ json }) => JSON.parse(String(json.Statement)));
  assert.partialDeepStrictEqual(added, [
    { Sid: 'a', Resource: `${ARN}:f`, Condition: { StringEquals: { 'lambda:FunctionUrlAuthType': 'NONE' } } },
    { Sid: 'b', Resource: `${ARN}:f`, Condition: { Bool: { 'lambda:InvokedViaFunctionUrl': 'true' } } },
  ]);
  const statements = async () => JSON.parse(String((await rest.json('GET', policy)).Policy)).Statement;
  assert.deepEqual(await statements(), added);
  assert.equal(await rest.outcome('DELETE', `${policy}/a?RevisionId=old`), '412 PreconditionFailed');
  assert.equal(await rest.outcome('DELETE', `${policy}/a`), '204');
  assert.deepEqual(await statements(), added.slice(1));
});
