/** Projects from the command line on three daemons, with the master killed during a deployment. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { requestUrl } from '../../support/lambda/url-request.ts';

/** If GATE is set, the module connects to that port while it loads, and waits until the test closes the connection. */
const APP = `import os, socket
from greeting import TEXT
if os.environ.get("GATE"):
    socket.create_connection(("127.0.0.1", int(os.environ["GATE"]))).recv(1)
def handler(event, context):
    return {"statusCode": 200, "body": f"{TEXT} {os.environ['TABLE']} {event['pathParameters']['id']}"}
`;

const template = (release: string, second = '') => `\ufeffGlobals:
  Function:
    Runtime: python3.13
    Handler: app.handler
    Layers: [!Ref Layer]
    Environment: {Variables: {TABLE: !Ref Table}}
Resources:
  Table: {Type: AWS::Serverless::SimpleTable}
  Layer: {Type: AWS::Serverless::LayerVersion, Properties: {ContentUri: layer}}
  First:
    Type: AWS::Serverless::Function
    Properties:
      AutoPublishAlias: live
      Events:
        Get: {Type: Api, Properties: {Path: "/${release}/{id}", Method: get}}
        ${release}: {Type: Schedule, Properties: {Schedule: "cron(0 0 29 2 ? *)"}}
  Second:
    Type: AWS::Serverless::Function
    Properties:
      Events: {Get: {Type: Api, Properties: {Path: "/closed/{id}", Method: get, Auth: {Authorizer: Cognito}}}}
      ${second}
`;

const plainTemplate = (release: string) => `Resources:
  Fn:
    Type: AWS::Lambda::Function
    Properties:
      Runtime: python3.13
      Handler: index.handler
      Code: {ZipFile: "def handler(event, context): return {'statusCode': 200, 'body': '${release}'}"}
  Live: {Type: AWS::Lambda::Alias, Properties: {FunctionName: !Ref Fn, FunctionVersion: $LATEST, Name: live}}
  Url: {Type: AWS::Lambda::Url, Properties: {TargetFunctionArn: !Ref Live, AuthType: NONE}}
  Open:
    Type: AWS::Lambda::Permission
    Properties: {FunctionName: !Ref Live, Principal: "*", Action: lambda:InvokeFunctionUrl}
`;

test('a SAM project can be deployed, updated and deleted', async (t) => {
  await using cluster = await TestCluster.of(3, ['--function-urls', '127.0.0.1:0', '--allow-network']);
  await cluster.untilVoters(3);
  using user = new FunctionUser(await cluster.follower());
  const base = ['deploy', 'shop/template.yaml', '--runtime', 'python', '--network'];
  const deploy = (table: string, ...more: string[]) => [...base, '--param', `Table=${table}`, ...more];
  const save = (release: string, second?: string) =>
    user.write({ 'shop/template.yaml': template(release, second) });
  user.write({ 'shop/app.py': APP, 'shop/layer/python/greeting.py': 'TEXT = "hello"' });

  /** Returns the project's function versions, alias, routes and schedules. */
  async function state() {
    const paths = [
      '/functions/shop-first',
      '/functions/shop-second',
      '/aliases',
      '/routes/shop',
      '/schedules',
    ];
    const [first, second, { aliases }, { routes }, { schedules }] = await eventually('a master', async () => {
      const replies = await Promise.all(paths.map((path) => user.node.get(path)));
      return replies.every(({ status }) => status === 200) && replies.map(({ json }) => json);
    });
    const names = schedules.map(({ name }: { name: string }) => name);
    const alias = aliases.find(
      ({ function_name }: { function_name: string }) => function_name === 'shop-first',
    );
    return [first.version, second.version, alias.version, routes[0].path, ...names];
  }
  const release = (first: number, second: number, name: string) => [
    first,
    second,
    first,
    `/${name}/{id}`,
    `shop-first-${name}`,
  ];

  await t.test(
    'the project deploys once its missing values are given, and its routes serve requests',
    async () => {
      save('a');
      assert.match(await user.fails(2, ...base), /--param Table=VALUE/);
      const { url, unsupported } = await user.json(...deploy('items'));
      assert.equal(String((await requestUrl(`${url}/a/7`)).bytes), 'hello items 7');
      assert.equal((await requestUrl(`${url}/closed/7`)).status, 401);
      assert.ok(unsupported.some(({ path }: { path: string }) => path === 'Table'));
      assert.deepEqual(await state(), release(1, 1, 'a'));
    },
  );

  await t.test(
    'a redeploy creates versions only for changed functions, and replaces routes and schedules',
    async () => {
      save('b', 'Timeout: 9');
      assert.equal(await user.ok(...deploy('items')), 'shop-first@1\nshop-second@2');
      assert.deepEqual(await state(), release(1, 2, 'b'));
    },
  );

  await t.test('if one function fails to load, the whole project stays at its old version', async () => {
    user.write({ 'shop/broken.py': 'import missing\ndef handler(event, context): pass' });
    save('c', 'Handler: broken.handler');
    assert.match(await user.fails(1, ...deploy('other')), /shop-second.*missing/s);
    assert.deepEqual(await state(), release(1, 2, 'b'));
  });

  await t.test('a deploy warns of what it does not apply, and of the routes that it changes', async () => {
    const warnings = async (path: string): Promise<string> => {
      user.write({
        'old/shared/greeting.py': 'TEXT = "made"',
        'old/src/app.py': APP,
        'old/src/Makefile': 'build-Fn:\n\tcp app.py ../shared/*.py $(ARTIFACTS_DIR)',
        'old/template.yaml': `Globals: {Function: {Runtime: python3.13, Handler: app.handler, CodeUri: src}}
Resources:
  Plain: {Type: AWS::Lambda::Function, Properties: {Runtime: python3.13, Handler: none.a, Code: src}}
  Fn:
    Type: AWS::Serverless::Function
    Metadata: {BuildMethod: makefile, ProjectRootDirectory: ., ContextPath: src, WorkingDirectory: src}
    Properties:
      DurableConfig: {ExecutionTimeout: 1}
      Events: {Get: {Type: Api, Properties: {Path: "/${path}/{id}", Method: get}}}`,
      });
      const result = await user.json(
        'deploy',
        'old/template.yaml',
        '--runtime',
        'python',
        '--env',
        'TABLE=t',
      );
      assert.equal(String((await requestUrl(`${result.url}/${path}/7`)).bytes), 'made t 7');
      return result.warnings.join('\n');
    };
    assert.match(await warnings('a'), /^Plain: .*\nFn\.DurableConfig: .*$/);
    assert.match(await warnings('b'), /GET \/a\/\{id\} was removed\n.*GET \/b\/\{id\} is public$/);
  });

  await t.test('a handler beside a serverless.js deploys as one function', async () => {
    user.write({
      'beside/serverless.js':
        "module.exports = { service: 'a', functions: { a: { handler: 'index.handler' } } };",
      'beside/index.js': 'exports.handler = async () => 7;',
    });
    await user.ok('deploy', 'beside');
    assert.equal(await user.ok('invoke', 'beside'), '7');
  });

  await t.test('the URL of a plain CloudFormation alias follows a rollback', async () => {
    const deployed = async (release: string) => {
      user.write({ 'plain/stack.template': plainTemplate(release) });
      const { functions } = await user.json('deploy', 'plain/stack.template', '--runtime', 'python');
      return functions[0].function_url;
    };
    await deployed('good');
    const url = await deployed('bad');
    const answers = async (release: string) => String((await requestUrl(url)).bytes) === release;
    await eventually('the new release', () => answers('bad'));
    await user.ok('alias', 'set', 'plain-fn@live', '1');
    await eventually('the old release', () => answers('good'));
  });

  const loading: Socket[] = [];
  let isOpen = false;
  const gate = createServer((socket) => {
    socket.on('error', () => {});
    if (isOpen) socket.end();
    else loading.push(socket);
  }).listen(0, '127.0.0.1');
  await once(gate, 'listening');
  t.after(() => {
    for (const socket of loading) socket.destroy();
    gate.close();
  });
  const gated = deploy('other', '--env', `GATE=${(gate.address() as AddressInfo).port}`);

  await t.test(
    'if the master is killed, the old project stays live until the CLI has redeployed all of it',
    async () => {
      save('c');
      const deployed = user.ok(...gated);
      await eventually('both functions to load', () => loading.length >= 2);
      loading[0]?.end();
      await (await cluster.master()).kill('SIGKILL');
      await cluster.master();
      assert.deepEqual(await state(), release(1, 2, 'b'));
      isOpen = true;
      for (const socket of loading) socket.end();
      assert.equal(await deployed, 'shop-first@2\nshop-second@3');
      assert.deepEqual(await state(), release(2, 3, 'c'));
      await cluster.untilStatesAreEqual();
    },
  );

  await t.test('deleting the project removes its routes and schedules', async () => {
    await user.ok('project', 'delete', 'shop');
    assert.equal((await user.node.get('/routes/shop')).status, 404);
    assert.deepEqual((await user.node.get('/schedules')).json.schedules, []);
    assert.equal((await user.node.get('/functions/shop-first')).status, 200);
  });
});
