// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the variables of serverless.yml look like templates
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { planOf, read, refusal, serverless, warningsOf } from './read.ts';

const withEvents = (events: string, provider: string[] = [], rest = ''): string =>
  serverless([`events: [${events}]`], provider, rest);
const routeOf = (...given: Parameters<typeof withEvents>) => planOf(withEvents(...given)).http?.routes[0];

test("a generated schedule's id depends on its method, and counts the function's schedules", () => {
  const paused = (id: string) =>
    planOf(
      withEvents(
        'schedule: rate(1 day), schedule: {rate: rate(2 days), method: scheduler}, schedule: {rate: rate(3 days)}',
        [],
        `resources: {extensions: {${id}: {Properties: {State: DISABLED}}}}`,
      ),
    ).schedules.map((each) => each.paused);
  assert.deepEqual(paused('FnSchedulerSchedule2'), [false, true, false]);
  assert.deepEqual(paused('FnEventsRuleSchedule2'), [false, false, false]);
  assert.deepEqual(paused('FnEventsRuleSchedule3'), [false, false, true]);
});

test("a schedule's body is parsed only in the structured input of a schedule event", () => {
  const eventOf = (event: string) => planOf(withEvents(event)).schedules[0]?.event;
  assert.deepEqual(eventOf('eventBridge: {schedule: rate(1 day), input: {body: "1"}}'), { body: '1' });
  assert.deepEqual(eventOf(`schedule: {rate: rate(1 day), input: '{"body": "1"}'}`), { body: '1' });
  assert.deepEqual(eventOf('schedule: {rate: rate(1 day), input: {body: text}}'), { body: 'text' });
  assert.deepEqual(eventOf('schedule: {rate: rate(1 day), input: {body: [1]}}'), { body: [1] });
});

test('an empty event is skipped, one that is only a name is listed, and one with two keys is refused', () => {
  assert.deepEqual(
    read(withEvents('{}, alexaSkill')).findings.map(({ path }) => path),
    ['functions.fn.events[1]'],
  );
  assert.throws(() => planOf(withEvents('{http: GET /a, cors: true}')), refusal(/indent cors under http/));
});

test('a URL is public unless it has an authorizer', () => {
  const urlOf = (value: string) => planOf(serverless([`url: ${value}`])).functions[0]?.config.url;
  assert.deepEqual(['true', '{cors: true}', '{authorizer: aws_iam}', 'false'].map(urlOf), [
    'public',
    'public',
    'token',
    undefined,
  ]);
});

test('only a resource or a setting that can restrict the API makes its routes need a token', () => {
  const accessWith = (rest: string) =>
    routeOf('http: {method: get, path: a, private: false}', [], rest)?.access;
  for (const [rest, expected] of [
    ['resources: {Resources: {Table: {Type: AWS::DynamoDB::Table}}, extensions: {FnLogGroup: {}}}', 'public'],
    ['plugins: [serverless-offline]', 'public'],
    ['plugins: [serverless-associate-waf]', 'token'],
    ['plugins: [serverless-resource-policy]', 'token'],
    ['resources: {Resources: {Wall: {Type: AWS::WAFv2::WebACLAssociation}}}', 'token'],
    ['resources: {Resources: {ApiGatewayMethodAGet: {Properties: {ApiKeyRequired: true}}}}', 'token'],
    ['resources: {extensions: {ApiGatewayRestApi: {Properties: {Policy: {}}}}}', 'token'],
  ] as const)
    assert.equal(accessWith(rest), expected, rest);
  const endpoint = (type: string) => routeOf('http: GET /a', [`endpointType: ${type}`])?.access;
  assert.deepEqual(['regional', 'private'].map(endpoint), ['public', 'token']);
});

test("a resource that is not created is listed with its type, and only another provider's file is refused", () => {
  const text = serverless([], [], 'resources: {extensions: {Table: {Type: AWS::DynamoDB::Table}}}');
  assert.match(read(text).findings[0]?.effect ?? '', /AWS::DynamoDB::Table/);
  assert.throws(
    () => planOf(serverless([]).replace('aws', 'azure')),
    refusal(/provider\.name: .*port the handlers/),
  );
});

test("webpack's configuration is found by either form of its setting, and a missing script of esbuild gets a warning", () => {
  const files = { 'own.js': 'new webpack.DefinePlugin({A: 1})' };
  const using = (plugin: string, custom: string) =>
    warningsOf(serverless([], [], `plugins: [serverless-${plugin}]\ncustom: {${plugin}: ${custom}}`), {
      files,
    });
  for (const custom of ['own.js', '{webpackConfig: own.js}'])
    assert.match(using('webpack', custom), /own\.js uses DefinePlugin/);
  assert.equal(using('webpack', '{includeModules: true}'), '');
  assert.match(using('esbuild', '{plugins: none.js}'), /esbuild\.plugins/);
});

test('either of two plugins makes #{NAME} a reference', () => {
  for (const plugin of ['serverless-pseudo-parameters', 'serverless-cf-vars']) {
    const text = serverless(['environment: {A: "in #{AWS::Region}"}'], [], `plugins: [${plugin}]`);
    assert.equal(planOf(text).functions[0]?.config.environment?.A, 'in us-east-1');
  }
});

test("the requirements are replaced in the nearest directory above a Python handler's module", () => {
  const text = serverless([], ['runtime: python3.13'], 'plugins: [serverless-python-requirements]');
  const replaced = (handler: string, near: string) => {
    const files = { 'requirements.txt': 'a', [`${near}/requirements.txt`]: 'b' };
    const code = planOf(text.replace('app.handler', handler), { files }).functions[0]?.code;
    return code?.type === 'path' && Object.keys(code.generated ?? {});
  };
  assert.deepEqual(replaced('a.b.c.app.handler', 'a/b/c'), ['a/b/c/requirements.txt']);
  assert.deepEqual(replaced('app.handler', 'app'), []);
});

test('a route has the defaults of its short form, and the CORS settings that it states', () => {
  const keyOf = (event: string) => `${routeOf(event)?.method} ${routeOf(event)?.path}`;
  assert.deepEqual(
    ['httpApi: "*"', 'httpApi: GET', 'httpApi: {path: /a}', 'http: {method: get}'].map(keyOf),
    ['ANY $default', 'GET /', 'ANY /a', 'GET /'],
  );
  const corsOf = (cors: string, method = 'get') =>
    routeOf(`http: {method: ${method}, path: a, cors: ${cors}}`)?.preflight;
  assert.equal(corsOf('false'), undefined);
  assert.deepEqual(corsOf('{origin: "http://a, http://b"}')?.allowOrigins, ['http://a', 'http://b']);
  assert.deepEqual(corsOf('{methods: [PUT]}', 'any')?.allowMethods, ['PUT', 'OPTIONS', '*']);
  assert.equal(planOf(withEvents('httpApi: GET /a', ['httpApi: {cors: false}'])).http?.cors, undefined);
  assert.equal(
    planOf(
      withEvents(
        'http: {method: get, path: a, async: true}, http: {method: get, path: b, integration: lambda}',
      ),
    ).http,
    null,
  );
});

test('a variable may be a quoted text, a number, a list item, a text file or a boolean', () => {
  const files = { 'note.txt': 'text', 'list.json': '{"a": ["x", "y"]}' };
  const expanded = (text: string) =>
    planOf(serverless([`environment: {A: ${JSON.stringify(text)}}`]), { files, environment: { EMPTY: '' } })
      .functions[0]?.config.environment?.A;
  for (const [text, expected] of [
    ["${env:NONE, 'a, }b'}", 'a, }b'],
    ['${env:NONE, 007}', '7'],
    ["<${env:EMPTY, 'fallback'}>", '<>'],
    ['${file(list.json):a.1}', 'y'],
    ["${file('note.txt')}", 'text'],
    ["${file(none.txt), 'absent'}", 'absent'],
    ['${strToBool(1)}-${strToBool(FALSE)}', 'true-false'],
    ['\\${env:A}-${aws:region}', '${env:A}-us-east-1'],
  ] as const)
    assert.equal(expanded(text), expected, text);
  for (const text of [
    '${strToBool(yes)}',
    '${env:A',
    '${file(none.yml)}',
    'a${file(list.json)}',
    '${env:NONE, not a source}',
  ])
    assert.throws(() => expanded(text), refusal(/environment\.A/), text);
});
