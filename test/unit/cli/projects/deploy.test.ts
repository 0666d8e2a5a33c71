import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { EXIT } from '../../../../cli/exit-codes.ts';
import { answersOf, flagFor } from '../../../../cli/projects/deploy/questions.ts';
import { SUPPORTED_LEVEL } from '../../../../protocols/schema/features.ts';
import { storedZip } from '../../../support/builders/archives.ts';
import { scratch } from '../../../support/builders/directories.ts';
import { deployed } from './fake-cluster.ts';
import { planOf, read, sam, samWith, serverless } from './read.ts';

const SHOP = {
  'template.yaml': `Parameters: {Password: {NoEcho: true, Default: hunter2}}
Globals: {Function: {Runtime: python3.13, Handler: app.handler, CodeUri: src}}
Resources:
  A:
    Type: AWS::Serverless::Function
    Properties:
      AutoPublishAlias: live
      Tracing: Active
      Timeout: 9
      Environment: {Variables: {PLAIN: a, PASSWORD: !Ref Password}}
      Events:
        Get: {Type: HttpApi, Properties: {Path: /a, Method: get}}
        Tick: {Type: Schedule, Properties: {Schedule: rate(1 day), Enabled: false}}
  B: {Type: AWS::Serverless::Function}
  C: {Type: AWS::Serverless::Function, Properties: {InlineCode: pass}}`,
  'src/app.py': '',
};
const PLAN = '/deployments/plan';

test("a secret counts as the file's only while it has the parameter's default", async () => {
  const isDeclared = async (param: string[]) =>
    (await deployed(SHOP, { level: 11, flags: { param } })).project?.functions[0]?.declared?.includes(
      'secret_environment.PASSWORD',
    );
  assert.deepEqual([await isDeclared([]), await isDeclared(['Password=mine'])], [true, false]);
});

test('a deploy uploads each bundle once, plans every function, and then sends one request', async () => {
  const { steps, project, stdout, stderr, error } = await deployed(SHOP);
  assert.equal(error, undefined);
  assert.deepEqual(steps, [
    '/projects/shop',
    '/files',
    '/files',
    '/cluster',
    PLAN,
    PLAN,
    PLAN,
    'start',
    '/projects/shop',
  ]);
  assert.deepEqual(
    project?.functions.map((each) => [each.name, each.sha256, each.alias, each.secret_environment]),
    [
      ['shop-a', '0', 'live', { PASSWORD: 'hunter2' }],
      ['shop-b', '0', undefined, {}],
      ['shop-c', '1', undefined, {}],
    ],
  );
  assert.deepEqual(
    [project?.http?.routes[0]?.function_name, project?.schedules?.[0]?.function_name],
    ['shop-a@live', 'shop-a@live'],
  );
  assert.equal(stdout, 'shop-a@7\nshop-b@7\nshop-c@7\n');
  for (const fact of [
    'A.Tracing',
    '2 bundles',
    'GET /a (public)',
    'of-function',
    'of-project',
    'shop-a-tick',
    'http://shop.localhost',
  ])
    assert.ok(stderr.includes(fact), fact);
});

test("a deploy names the triggers that it removes, but not those of a sub-tenant's project", async () => {
  const triggers = ['acme', 'acme.team'].map((tenant) => ({ name: `of-${tenant}`, tenant, project: 'shop' }));
  assert.match((await deployed(SHOP, { triggers })).stderr, /removed triggers: of-acme\n/);
});

test('a project without findings, schedules or routes reports none, and --json prints only the result', async () => {
  const plain = await deployed({ 'template.yaml': sam([]), 'app.py': '' });
  assert.equal(plain.error, undefined);
  assert.doesNotMatch(plain.stderr, /equivalent|schedules|route/);
  const { stdout, stderr } = await deployed(SHOP, { flags: { json: true } });
  assert.deepEqual([JSON.parse(stdout).unsupported[0].path, stderr], ['A.Tracing', '']);
});

test("the command line's settings override the file for every function", async () => {
  const fields = {
    time_limit_seconds: 2,
    environment: { NEW: 'b' },
    secret_environment: { PLAIN: 'sealed' },
    verify: false,
  };
  const { project } = await deployed(SHOP, { fields });
  const [first] = project?.functions ?? [];
  assert.deepEqual(
    [first?.time_limit_seconds, first?.environment, first?.secret_environment, project?.verify],
    [2, { NEW: 'b' }, { PASSWORD: 'hunter2', PLAIN: 'sealed' }, false],
  );
});

test('a dry run sends nothing, and shows each function with its own events but no secret', async () => {
  const { steps, stdout } = await deployed(SHOP, { flags: { dryRun: true } });
  assert.deepEqual(steps, []);
  const [, a = '', b = '', c = '', findings = ''] = stdout.split('\n\n');
  for (const fact of [
    /code +src/,
    /alias +live/,
    /handler +app\.handler/,
    /seconds +9/,
    /PLAIN=a/,
    /PASSWORD/,
    /GET \/a \(public, payload 2\.0\)/,
    /shop-a-tick.*UTC, paused/,
  ])
    assert.match(a, fact);
  assert.doesNotMatch(b, /route|schedule|built/);
  assert.match(c, /code +inline/);
  assert.match(findings, /A\.Tracing\n.*X-Ray/);
  const json = (await deployed(SHOP, { flags: { dryRun: true, json: true } })).stdout;
  assert.deepEqual(
    JSON.parse(json).functions.map((each: Record<string, unknown>) => [each.path, each.secret_environment]),
    [
      ['src', ['PASSWORD']],
      ['src', []],
      [null, []],
    ],
  );
  assert.doesNotMatch(stdout + json, /hunter2/);
  const built = { 'template.yaml': sam([], '    Metadata: {BuildMethod: makefile}'), Makefile: '' };
  assert.match(
    (await deployed(built, { flags: { dryRun: true } })).stdout,
    /make build-Fn\n(?!.*equivalent)/s,
  );
  assert.equal(
    JSON.parse((await deployed(built, { flags: { dryRun: true, json: true } })).stdout).functions[0]
      .built_with,
    'make build-Fn',
  );
});

test('a missing value or missing code stops the deploy before any request', async () => {
  const files = {
    'template.yaml': samWith(['A: !Ref Table'], '  Table: {Type: AWS::DynamoDB::Table}'),
    'app.py': '',
  };
  for (const dryRun of [{}, { dryRun: true as const }]) {
    const { steps, error, stderr } = await deployed(files, { flags: { json: true, ...dryRun } });
    assert.deepEqual([steps, error?.exitCode], [[], EXIT.USAGE]);
    assert.match(stderr, /--param Table=VALUE/);
  }
  const { project } = await deployed(files, { flags: { param: ['Table=a=b'] } });
  assert.deepEqual(project?.functions[0]?.environment, { A: 'a=b' });
  const missing = async (path: string) => {
    const { steps, error } = await deployed({
      'template.yaml': sam([`CodeUri: ${path}`]),
      'mySrc/app.py': '',
    });
    assert.deepEqual([steps, error?.exitCode], [[], EXIT.USAGE]);
    return error?.message ?? '';
  };
  assert.match(await missing('MySrc'), /write mySrc$/);
  assert.match(await missing('none/src'), /build it first/);
});

test('a refused plan names its function, and what is kept is reported', async () => {
  const refused = await deployed(SHOP, { plan: [400, { code: 'BAD_REQUEST', error: 'no', message: 'no' }] });
  assert.match(refused.error?.message ?? '', /shop-a/);
  assert.equal(refused.steps.at(-1), PLAN);
  const keeping = await deployed(SHOP, {
    plan: [200, { name: 'f', replaces: 1, dropped: [], kept: ['url'], kept_url: 'public' }],
  });
  assert.match(keeping.stderr, /keeps from f@1: the public URL/);
});

test('a master that keeps nothing gets no deploy that would drop a secret, unless a flag decides', async () => {
  const plan = [200, { name: 'f', replaces: 1, dropped: ['variable KEY'] }] as const;
  assert.equal((await deployed(SHOP, { plan, flags: { yes: true } })).project, undefined);
  assert.notEqual((await deployed(SHOP, { plan, fields: { keep_settings: false } })).project, undefined);
});

test("the request tells the file's settings and secrets from those of flags", async () => {
  const fields = { cpus: 1, environment: { FLAG: '1' }, secret_environment: { KEY: '1' } };
  const { project } = await deployed(SHOP, { fields, level: SUPPORTED_LEVEL });
  const declared = project?.functions[0]?.declared ?? [];
  for (const part of ['time_limit_seconds', 'environment.PLAIN', 'secret_environment.PASSWORD'])
    assert.ok(declared.includes(part), part);
  for (const part of ['cpus', 'environment.FLAG', 'secret_environment.KEY', 'sha256'])
    assert.ok(!declared.includes(part), part);
});

test('an image is sent by its name, and an image archive is uploaded', async () => {
  const image = (id: string) =>
    `  ${id}: {Type: AWS::Serverless::Function, Properties: {PackageType: Image}}`;
  const files = {
    'template.yaml': ['Resources:', ...['A', 'B', 'C'].map(image)].join('\n'),
    'out/app.tar': 'layers',
  };
  const given = (...images: string[]) => ({
    flags: { param: images.map((each, index) => `${'ABC'[index]}.ImageUri=${each}`) },
  });
  const { project, uploads } = await deployed(
    files,
    given('./out/app.tar', 'host.example/b', './out/app.tar'),
  );
  assert.deepEqual(uploads.map(String), ['layers']);
  assert.deepEqual(
    project?.functions.map(({ image, sha256 }) => [image, sha256]),
    [
      ['./app.tar', '0'],
      ['host.example/b', undefined],
      ['./app.tar', '0'],
    ],
  );
  const { steps, error } = await deployed(files, given('./none.tar', 'host.example/b', 'host.example/c'));
  assert.deepEqual([steps, error?.exitCode], [[], EXIT.USAGE]);
});

test('answers come from flags, and a secret from a file without its final line break', async () => {
  using directory = scratch({ secret: 'a b\r\n', empty: '\n' });
  const secretParam = (name: string) => ({ secretParam: [`S=${join(directory.path, name)}`] });
  assert.deepEqual(Object.fromEntries(await answersOf({ param: ['P='], ...secretParam('secret') })), {
    P: { value: '', secret: false },
    S: { value: 'a b', secret: true },
  });
  for (const flags of [{ param: ['P'] }, { param: ['=v'] }, secretParam('empty'), secretParam('none')])
    await assert.rejects(answersOf(flags), { exitCode: EXIT.USAGE });
  assert.match(
    flagFor({ key: "file(a's)", about: '', secret: true }),
    /^--secret-param 'file\(a'\\''s\)=FILE' /,
  );
});

test('a project file that is too large, invalid or without functions is refused', async () => {
  const custom = `Resources:
  Fn: {Type: AWS::Lambda::Function, Properties: {}}
  Seed: {Type: Custom::Seed, Properties: {ServiceToken: !GetAtt Fn.Arn}}`;
  for (const [files, message] of [
    [{ 'a.yaml': '' }, /is empty|neither/],
    [{ 'a.yaml': `#${' '.repeat(2 ** 20)}` }, /cannot read.*1 MiB/],
    [{ 'a.yaml': 'functions: {}' }, /neither/],
    [{ 'a.json': '{}' }, /neither/],
    [{ 'a.json': '{"functions": {}}' }, /no functions to deploy$/],
    [{ 'a.yaml': custom }, /no functions to deploy; Fn .*CloudFormation/],
    [{ 'a.yaml': sam([]).replace('python3.13', 'cobol') }, /no runtime cobol/],
    [{ 'a.yaml': sam(['Timeout: 3s']) }, /Timeout/],
  ] as const) {
    const { error, steps } = await deployed(files);
    assert.deepEqual([error?.exitCode, steps], [EXIT.USAGE, []]);
    assert.match(error?.message ?? '', message);
  }
});

test('triggers are sent, and those that the project loses are named', async () => {
  const triggers = {
    jobs: { sqs: { queue_url: 'http://sqs.test/jobs' } },
    mail: { sqs: { queue_url: 'http://sqs.test/mail' } },
  };
  const files = { 'fsched.json': JSON.stringify({ functions: { work: { triggers } } }), 'app.py': '' };
  const running = ['jobs', 'old'].map((name) => ({ name, tenant: 'acme', project: 'shop' }));
  const current = await deployed(files, {
    triggers: [...running, { name: 'own', tenant: 'acme', project: null }],
  });
  assert.deepEqual(
    current.project?.event_sources?.map(({ name }) => name),
    ['jobs', 'mail'],
  );
  assert.match(current.stderr, /triggers: jobs, mail\n.*removed triggers: old\n/);
});

test('a deploy that forgets the queue of a running trigger uploads nothing', async () => {
  const files = { 'template.yaml': sam(['Events: {In: {Type: SNS, Properties: {}}}']), 'app.py': '' };
  const { error, uploads } = await deployed(files, {
    triggers: [{ name: 'shop-fn-in', tenant: 'acme', project: 'shop' }],
  });
  assert.match(error?.message ?? '', /trigger shop-fn-in would be removed/);
  assert.deepEqual(uploads, []);
});

test('an archive is uploaded as it is, unless it has an excluded file', async () => {
  const template = { 'template.yaml': sam(['CodeUri: a.zip']) };
  const zip = storedZip({ 'app.py': '' });
  const whole = await deployed({ ...template, 'a.zip': zip });
  assert.deepEqual(whole.uploads, [zip]);
  assert.equal(whole.project?.functions[0]?.file_name, 'a.zip');
  const filtered = await deployed({ ...template, 'a.zip': storedZip({ 'app.py': '', '.env': 'A=1' }) });
  assert.equal(filtered.project?.functions[0]?.file_name, 'a.tar.gz');
  assert.match(filtered.stderr, /warning: left out of a\.zip: \.env/);
});

test('code that needs another member of its workspace is refused, with or without a layer', async () => {
  const layer = '  L: {Type: AWS::Serverless::LayerVersion, Properties: {ContentUri: lib}}';
  for (const layers of ['[]', '[!Ref L]']) {
    const { error } = await deployed({
      'template.yaml': sam(['CodeUri: app', `Layers: ${layers}`], layer),
      'package.json': '{"workspaces": ["app", "lib"]}',
      'app/package.json': '{"name": "app", "dependencies": {"lib": "*"}}',
      'lib/package.json': '{"name": "lib"}',
    });
    assert.match(error?.message ?? '', /workspace/);
  }
});

test('a name that is too long for a host label is cut, and stays unique', () => {
  const nameOf = (id: string) => planOf(sam([]).replace('Fn', id)).functions[0]?.name ?? '';
  const longest = 'a'.repeat(58);
  assert.equal(nameOf(longest), `shop-${longest}`);
  assert.match(nameOf(`${longest}1`), /^shop-a{49}-[\da-f]{8}$/);
  assert.notEqual(nameOf(`${longest}1`), nameOf(`${longest}2`));
});

test('a warning is printed in a deploy and a dry run, and is in the JSON result', async () => {
  const files = { 'template.yaml': sam(['DurableConfig: {ExecutionTimeout: 1}']), 'app.py': '' };
  assert.match((await deployed(files)).stderr, /^[^\n]*warning: Fn\.DurableConfig/);
  assert.match((await deployed(files, { flags: { dryRun: true } })).stdout, /warning: Fn\.DurableConfig/);
  assert.match(
    JSON.parse((await deployed(files, { flags: { json: true } })).stdout).warnings[0],
    /^Fn\.DurableConfig/,
  );
});

test("a plain function that cannot run does not stop SAM's functions, unless it is deployed already", async () => {
  const files = (runtime: string) => ({
    'template.yaml': sam(
      ['InlineCode: pass'],
      `  Plain: {Type: AWS::Lambda::Function, Properties: {Runtime: ${runtime}, Handler: index.a, Code: {ZipFile: a}}}`,
    ),
  });
  const refusing = {
    only: 'shop-plain',
    plan: [422, { code: 'UNPROCESSABLE', message: 'no node' }],
  } as const;
  const failing = (body: object) =>
    deployed(files('python3.12'), { only: 'shop-plain', refusal: [422, { code: 'UNPROCESSABLE', ...body }] });
  for (const { stdout, stderr } of [
    await failing({ message: 'no node', function_name: 'shop-plain' }),
    await deployed(files('nodejs18.x')),
    await deployed(files('python3.12'), refusing),
  ]) {
    assert.equal(stdout, 'shop-fn@7\n');
    assert.match(stderr, /warning: Plain: left out.*(?:nodejs18|no node)/);
  }
  for (const other of [
    { only: 'shop-fn' },
    { triggers: [], stored: ['shop-plain'] },
    { plan: [409, { code: 'CONFLICT', message: 'busy' }] as const },
  ]) {
    const { error, project } = await deployed(files('python3.12'), { ...refusing, ...other });
    assert.ok(error && !project);
  }
});

test('the JSON result names open routes and removed triggers', async () => {
  const flags = { json: true } as const;
  assert.deepEqual(JSON.parse((await deployed(SHOP, { flags })).stdout).open, ['GET /a (public)']);
  const { stdout } = await deployed(SHOP, {
    flags,
    triggers: [{ name: 'old', project: 'shop', tenant: 'acme' }],
  });
  assert.deepEqual(JSON.parse(stdout).warnings, ['removed triggers: old', 'of-project']);
});

test('a function whose condition needs a missing value deploys only if it is deployed already', async () => {
  const rest = 'resources: {Parameters: {P: {Type: String}}, Conditions: {C: !Equals [!Ref P, a]}}';
  const files = { 'serverless.yml': serverless(['condition: C'], [], rest), 'app.py': '' };
  const existing = { triggers: [], stored: ['shop-fn'] };
  const { stdout, stderr } = await deployed(files, existing);
  assert.equal(stdout, 'shop-fn@7\n');
  assert.match(stderr, /warning: functions\.fn\.condition/);
  for (const options of [
    {},
    { ...existing, stored: ['other'] },
    { ...existing, flags: { dryRun: true } },
  ] as const)
    assert.match((await deployed(files, options)).stderr, /missing: --param P/);
  assert.match(
    String((await deployed(files, { ...existing, flags: { param: ['P=b'] } })).error),
    /C is false/,
  );
});

const EXISTING = { triggers: [], stored: ['shop-fn'] };
const UNDECIDED = ['Parameters: {P: {Type: String}}', 'Conditions: {C: !Equals [!Ref P, a]}'];

test('a schedule, URL, API or layer whose condition needs a missing value stays, but is not created', async () => {
  const service = (line: string, id: string) => ({
    'serverless.yml': serverless(
      [line],
      [],
      `resources: {${UNDECIDED}, extensions: {${id}: {Condition: C}}}`,
    ),
  });
  const template = (line: string, type: string) => ({
    'template.yaml': sam(
      [line],
      [`  R: {Condition: C, Type: AWS::Serverless::${type}}`, ...UNDECIDED].join('\n'),
    ),
  });
  for (const [file, present, absent] of [
    [
      service('events: [schedule: rate(1 day), schedule: rate(2 days)]', 'FnEventsRuleSchedule2'),
      { schedules: ['shop-fn-2'] },
      { schedules: ['shop-fn-1'] },
    ],
    [service('url: true', 'FnLambdaFunctionUrl'), { task: { settings: { url: 'public' } } }, {}],
    [
      template('Events: {E: {Type: HttpApi, Properties: {ApiId: !Ref R, Path: /a, Method: get}}}', 'HttpApi'),
      { routes: [{ method: 'GET', path: '/a' }] },
      {
        routes: [
          { method: 'PUT', path: '/a' },
          { method: 'GET', path: '/b' },
        ],
      },
    ],
    [template('Layers: [!Ref R]', 'LayerVersion, Properties: {ContentUri: .}'), {}, { stored: [] }],
  ] as const) {
    const files = { ...file, 'app.py': '' };
    const { project, stderr } = await deployed(files, { ...EXISTING, ...present });
    assert.match(stderr, /warning: \S+Condition: /);
    assert.deepEqual(project, (await deployed(files, { flags: { param: ['P=a'] } })).project);
    assert.match((await deployed(files, { ...EXISTING, ...absent })).stderr, /missing: --param P/);
  }
});

test('a choice of layers needs its value only if it can select a local layer or the web adapter', () => {
  const questions = (layer: string, rest = '') =>
    read(serverless([`layers: [!If [C, ${layer}, other]]`], [], `resources: {${UNDECIDED}}\n${rest}`))
      .questions.length;
  assert.equal(questions('arn'), 0);
  assert.equal(questions('!Ref OwnLambdaLayer', 'layers: {own: {path: own}}'), 1);
  const adapter = 'custom: {adapter: "arn:aws:lambda:us-east-1:1:layer:LambdaAdapterLayerX86:1"}';
  assert.equal(questions(`"\${self:custom.adapter}"`, adapter), 1);
});

test('a missing value is named before any code is looked for, also if there is no plan without it', async () => {
  for (const text of [
    serverless(['package: {artifact: absent.zip}', 'environment:', `  A: \${param:a}`]),
    `service: shop\nprovider: \${ssm:/a}`,
  ]) {
    const { error } = await deployed({ 'serverless.yml': text }, { flags: { dryRun: true } });
    assert.match(String(error), /needs 1 more value/);
  }
});

test('a repeated deploy does not list the open routes again', async () => {
  assert.doesNotMatch((await deployed(SHOP, EXISTING)).stderr, /open without/);
  assert.equal(
    JSON.parse((await deployed(SHOP, { ...EXISTING, flags: { json: true } })).stdout).open,
    undefined,
  );
});

test('a variable of fsched.json that the command line seals is not also sent as plain text', async () => {
  const files = {
    'fsched.json': '{"environment": {"A": "a", "B": "b"}, "functions": {"f": {}}}',
    'app.py': '',
  };
  const { project } = await deployed(files, { fields: { secret_environment: { A: 'sealed' } } });
  assert.deepEqual(project?.functions[0]?.environment, { B: 'b' });
});

test("the cluster's refusal keeps its code, names its function and is not retried", async () => {
  const { error, steps } = await deployed(SHOP, {
    ...EXISTING,
    plan: [409, { code: 'CONFLICT', message: 'busy' }],
  });
  assert.partialDeepStrictEqual({ ...error }, { code: 'CONFLICT', functionName: 'shop-a' });
  assert.deepEqual(steps.slice(steps.indexOf(PLAN)), [PLAN]);
});

test('of two plain functions, only the refused one is left out', async () => {
  const plain = (id: string) =>
    `  ${id}: {Type: AWS::Lambda::Function, Properties: {Runtime: python3.13, Handler: index.a, Code: {ZipFile: a}}}\n`;
  const files = { 'template.yaml': sam(['InlineCode: pass'], plain('A') + plain('B')) };
  const refusing = {
    only: 'shop-b',
    plan: [400, { code: 'BAD_REQUEST', message: 'no' }],
    triggers: [],
  } as const;
  assert.equal((await deployed(files, refusing)).stdout, 'shop-fn@7\nshop-a@7\n');
});
