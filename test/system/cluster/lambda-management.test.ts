/** boto3 manages functions through a follower. test/external/lambda-tools.test.ts tests the AWS CLI and OpenTofu. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { Boto3, installClients, type Key } from '../../support/lambda/clients.ts';
import { codeOf, ROLE, RUNTIME } from '../../support/lambda/managed-function.ts';
import { requestUrl } from '../../support/lambda/url-request.ts';
import { testOnLoopback } from '../../support/loopback-only.ts';

const FunctionName = 'orders';
const zipOf = (edition: string, more = {}) => ({ $zip: { 'app.py': codeOf(edition), ...more } });
const NEW = {
  Role: ROLE,
  Runtime: RUNTIME,
  Handler: 'app.handler',
  Timeout: 120,
  Code: { ZipFile: zipOf('a') },
};
const PUBLIC = {
  StatementId: 'public',
  Action: 'lambda:InvokeFunctionUrl',
  Principal: '*',
  FunctionUrlAuthType: 'NONE',
};

testOnLoopback(
  "boto3 manages a function's whole life",
  { file: import.meta.filename, prepare: installClients },
  async (t) => {
    await using cluster = await TestCluster.of(2, ['--function-urls', '127.0.0.1:0']);
    const node = await cluster.follower();
    using boto3 = new Boto3();
    const send = (method: string, path: string, body: object) =>
      node.request(path, {
        method,
        body: JSON.stringify(body),
        headers: { 'content-type': 'application/json' },
      });
    const newKey = async (fields: object): Promise<Key> => {
      const { json } = await node.post('/tokens', { kind: 'api', aws: true, ...fields });
      return [json.aws_access_key_id, json.aws_secret_access_key];
    };
    const key = await newKey({ scope: 'operate', name: 'pipeline' });
    const call = async (operation: string, parameters: object = {}, as = key) => {
      const { ResponseMetadata: _metadata, ...response } = await boto3.call(
        node.rest,
        as,
        operation,
        parameters,
      );
      assert.equal(response.Error, undefined, `${operation}: ${response.Error?.Message}`);
      return response;
    };
    const on = (operation: string, parameters: object = {}) =>
      call(operation, { FunctionName, ...parameters });
    const errorOf = async (operation: string, parameters: object = {}, as = key) => {
      const { Error: error, ResponseMetadata } = await boto3.call(node.rest, as, operation, {
        FunctionName,
        ...parameters,
      });
      return `${ResponseMetadata.HTTPStatusCode} ${error?.Code.replace('Exception', '')}`;
    };
    const pages = async (operation: string, parameters: object, list: string, field: string) => {
      const all = await boto3.call(node.rest, key, `paginate ${operation}`, {
        ...parameters,
        PaginationConfig: { PageSize: 2 },
      });
      return all.map((page: Record<string, Record<string, string>[]>) =>
        page[list]?.map((item) => item[field]),
      );
    };
    const invoke = async (Qualifier = '$LATEST', event = {}) => {
      const { ExecutedVersion, Payload } = await on('invoke', { Qualifier, Payload: JSON.stringify(event) });
      return [ExecutedVersion, Payload.edition, Payload.word];
    };
    const withWord = (WORD: string) => ({ Environment: { Variables: { WORD } } });
    const versionsInFsched = async () =>
      (await node.get('/tasks')).json.tasks
        .flatMap((task: { name: string; version: number }) =>
          task.name === FunctionName ? task.version : [],
        )
        .sort();

    await t.test(
      'a new Lambda function has only $LATEST, and its environment variables are encrypted',
      async () => {
        const Environment = { Variables: { WORD: 'geheim-größe', EMPTY: '' } };
        const created = await on('create_function', { ...NEW, Environment, Tags: { team: 'a' } });
        await on('wait function_active_v2');
        const { Configuration, Tags } = await on('get_function');
        assert.deepEqual([Configuration, Tags], [created, { team: 'a' }]);
        assert.deepEqual(
          [created.FunctionArn, created.Version, created.Environment, created.MemorySize, created.Runtime],
          ['arn:aws:lambda:eu-west-1:000000000000:function:orders', '$LATEST', Environment, 128, RUNTIME],
        );
        assert.deepEqual(await invoke(), ['$LATEST', 'a', 'geheim-größe']);
        for (const InvocationType of ['RequestResponse', 'Event'])
          assert.equal(await errorOf('invoke', { Qualifier: '1', InvocationType }), '404 ResourceNotFound');
        for (const path of ['/tasks', '/audit'])
          assert.doesNotMatch(JSON.stringify((await node.get(path)).json), /geheim/);
      },
    );

    await t.test('Lambda updates replace $LATEST without losing any running or queued call', async () => {
      const running = node.post(`/functions/${FunctionName}/invoke`, { sleep: 2 });
      const queued = await boto3.call(node.rest, key, 'invoke', {
        FunctionName,
        InvocationType: 'Event',
        Payload: '{"sleep":2}',
      });
      const before = await on('update_function_configuration', withWord('one'));
      assert.deepEqual(before.Environment, withWord('one').Environment);
      const after = await on('update_function_code', {
        ZipFile: zipOf('b', { 'data.txt': randomBytes(400_000).toString('hex') }),
        RevisionId: before.RevisionId,
      });
      await on('wait function_updated');
      assert.notEqual(after.CodeSha256, before.CodeSha256);
      const broken = { ZipFile: { $zip: { 'app.py': `import missing\n${codeOf('x')}` } } };
      assert.equal(await errorOf('update_function_code', broken), '400 InvalidParameterValue');
      assert.deepEqual([await invoke(), await versionsInFsched()], [['$LATEST', 'b', 'one'], [1]]);
      assert.equal((await running).status, 200);
      const run = await eventually('the end of the run', async () => {
        const { json } = await node.get(`/runs/${queued.ResponseMetadata.RequestId}`);
        return json.finished_at !== null && json;
      });
      assert.deepEqual([run.state, run.result.value.edition], ['succeeded', 'a']);
    });

    await t.test(
      'published versions count from 1, never change, and have the same numbers in fsched',
      async () => {
        const first = await on('publish_version', { Description: 'first' });
        assert.deepEqual([first.Version, first.Description], ['1', 'first']);
        await on('update_function_configuration', withWord('one'));
        assert.deepEqual(await on('publish_version'), first);
        await on('update_function_configuration', withWord('draft'));
        await on('update_function_configuration', withWord('two'));
        assert.equal((await on('update_function_code', { ZipFile: zipOf('c'), Publish: true })).Version, '2');
        assert.deepEqual(await on('get_function_configuration', { Qualifier: '1' }), first);
        assert.deepEqual(await invoke('1'), ['1', 'b', 'one']);
        assert.equal((await node.post(`/functions/${FunctionName}@2/invoke`, {})).json.word, 'two');
        await on('delete_function', { Qualifier: '2' });
        assert.deepEqual(await invoke(), ['$LATEST', 'c', 'two']);
        assert.equal((await on('publish_version')).Version, '3');
        await send('PATCH', `/functions/${FunctionName}`, { environment: { PLAIN: '1' } });
        assert.deepEqual((await on('get_function_configuration')).Environment.Variables, {
          PLAIN: '1',
          WORD: 'two',
        });
        assert.deepEqual(await pages('list_versions_by_function', { FunctionName }, 'Versions', 'Version'), [
          ['$LATEST', '1'],
          ['3', '4'],
        ]);
        assert.deepEqual(await versionsInFsched(), [1, 3, 4]);
      },
    );

    await t.test('Lambda aliases route calls and protect their versions', async () => {
      const RoutingConfig = { AdditionalVersionWeights: { 3: 1 } };
      await on('create_alias', { Name: 'live', FunctionVersion: '1', RoutingConfig });
      for (const Name of ['dev', 'beta']) await on('create_alias', { Name, FunctionVersion: '$LATEST' });
      assert.deepEqual(await pages('list_aliases', { FunctionName }, 'Aliases', 'Name'), [
        ['beta', 'dev'],
        ['live'],
      ]);
      assert.deepEqual(await invoke('live'), ['3', 'c', 'two']);
      assert.equal(await errorOf('delete_function', { Qualifier: '3' }), '409 ResourceConflict');
      await on('update_alias', { Name: 'live', RoutingConfig: {} });
    });

    await t.test(
      'a Lambda function URL is public only with a matching permission, and adding it creates no version',
      async () => {
        for (const [target, edition] of [
          [{}, 'c'],
          [{ Qualifier: 'live' }, 'b'],
        ] as const) {
          const Cors = { AllowOrigins: ['https://shop.example'] };
          const { FunctionUrl: url } = await on('create_function_url_config', {
            ...target,
            AuthType: 'NONE',
            Cors,
          });
          assert.equal((await requestUrl(url)).status, 403);
          await on('add_permission', { ...target, ...PUBLIC });
          const open = await requestUrl(url, { origin: 'https://shop.example' });
          assert.deepEqual(
            [open.json().edition, open.headers['access-control-allow-origin']],
            [edition, 'https://shop.example'],
          );
          assert.equal(JSON.parse((await on('get_policy', target)).Policy).Statement[0].Sid, 'public');
          assert.deepEqual(
            (await on('update_function_url_config', { ...target, AuthType: 'AWS_IAM' })).Cors,
            Cors,
          );
          assert.equal((await requestUrl(url)).status, 401);
        }
        assert.deepEqual(
          await pages('list_function_url_configs', { FunctionName }, 'FunctionUrlConfigs', 'AuthType'),
          [['AWS_IAM', 'AWS_IAM']],
        );
        const { address, access } = (await node.get(`/functions/${FunctionName}`)).json.configured_url;
        assert.deepEqual(
          [`${address}/`, access],
          [(await on('get_function_url_config')).FunctionUrl, 'token'],
        );
        const { FunctionUrl: url } = await on('get_function_url_config', { Qualifier: 'live' });
        await on('delete_function_url_config', { Qualifier: 'live' });
        await on('remove_permission', { StatementId: 'public' });
        assert.deepEqual(
          [(await requestUrl(url)).status, await errorOf('get_policy')],
          [404, '404 ResourceNotFound'],
        );
        assert.deepEqual(await versionsInFsched(), [1, 3, 4]);
      },
    );

    await t.test("Lambda's concurrency setting and tags belong to the function as a whole", async () => {
      await on('put_function_concurrency', { ReservedConcurrentExecutions: 3 });
      await on('update_function_configuration', { Description: 'limited' });
      assert.equal((await node.get(`/functions/${FunctionName}`)).json.max_running, 3);
      const Resource = (await on('get_function_configuration')).FunctionArn;
      await call('tag_resource', { Resource, Tags: { 'cost centre': 'ü', 'a+b': '' } });
      await call('untag_resource', { Resource, TagKeys: ['team', 'a+b'] });
      assert.deepEqual(await call('list_tags', { Resource }), { Tags: { 'cost centre': 'ü' } });
    });

    await t.test(
      "Lambda's management API needs the operate scope, stays inside the caller's tenant and is audited",
      async () => {
        const caller = await newKey({});
        assert.equal((await call('get_caller_identity', {}, caller)).Account, '000000000000');
        for (const operation of ['get_function', 'delete_function']) {
          assert.equal(await errorOf(operation, {}, caller), '403 AccessDenied');
          assert.equal(await errorOf(operation, {}, [key[0], 'wrong']), '403 InvalidSignature');
        }
        await send('PUT', '/tenants/acme', {});
        const tenant = await newKey({ scope: 'operate', tenant: 'acme' });
        assert.equal(await errorOf('delete_function', {}, tenant), '404 ResourceNotFound');
        const own = { FunctionName: 'Mixed_Case' };
        await call('create_function', { ...own, ...NEW, Publish: true }, tenant);
        const { FunctionUrl: url } = await call(
          'create_function_url_config',
          { ...own, AuthType: 'NONE' },
          tenant,
        );
        await call('add_permission', { ...own, ...PUBLIC }, tenant);
        assert.equal((await requestUrl(url)).json().edition, 'a');
        assert.equal((await call('list_functions', {}, tenant)).Functions.length, 1);
        assert.deepEqual(await pages('list_functions', {}, 'Functions', 'FunctionName'), [[FunctionName]]);
        const { entries } = (await node.get('/audit')).json;
        const entry = entries.find(({ subject }: { subject: string }) =>
          subject.startsWith('TagResource in default'),
        );
        assert.deepEqual([entry.who, entry.node], ['pipeline', node.peer]);
      },
    );

    await t.test(
      "Lambda's API no longer shows an environment variable once a secret replaces it",
      async () => {
        await on('update_function_configuration', { Environment: { Variables: { WORD: 'old', KEPT: 'k' } } });
        const { status } = await node.request(`/functions/${FunctionName}`, {
          method: 'PATCH',
          headers: { 'content-type': 'application/json' },
          body: JSON.stringify({ secret_environment: { WORD: 'hidden' } }),
        });
        assert.deepEqual([status, (await invoke())[2]], [200, 'hidden']);
        assert.deepEqual((await on('get_function_configuration')).Environment, { Variables: { KEPT: 'k' } });
      },
    );

    await t.test(
      'the handler setting can be updated before the code that defines the new handler',
      async () => {
        assert.equal(
          (await on('update_function_configuration', { Handler: 'src.moved.handler' })).Handler,
          'src.moved.handler',
        );
        assert.equal((await on('invoke')).FunctionError, 'Unhandled');
        assert.equal(
          await errorOf('update_function_code', { ZipFile: zipOf('x') }),
          '400 InvalidParameterValue',
        );
        await on('update_function_code', { ZipFile: { $zip: { 'src/moved.py': codeOf('moved') } } });
        assert.equal((await invoke())[1], 'moved');
      },
    );

    await t.test(
      'a deleted function leaves nothing behind for a later function with the same name',
      async () => {
        await on('delete_function');
        assert.equal(await errorOf('get_function'), '404 ResourceNotFound');
        assert.deepEqual(await versionsInFsched(), []);
        assert.equal((await on('create_function', { ...NEW, Publish: true })).Version, '1');
        assert.equal((await on('get_function')).Tags, undefined);
        assert.deepEqual(await on('list_aliases'), { Aliases: [] });
        assert.equal(await errorOf('get_function_url_config'), '404 ResourceNotFound');
        await cluster.untilStatesAreEqual();
      },
    );
  },
);
