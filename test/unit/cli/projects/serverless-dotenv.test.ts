// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the variables of serverless.yml look like templates
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { scratch } from '../../../support/builders/directories.ts';
import { loadService } from './on-disk.ts';
import { planOf, read, refusal, serverless, variablesOf } from './read.ts';

const withVariables = (rest: string, provider: string[] = []): string =>
  serverless(
    ['environment:', ...['A', 'B', 'C'].map((name) => `  ${name}: \${env:${name}, 'none'}`)],
    provider,
    rest,
  );

function valuesOf(...given: Parameters<typeof variablesOf>): unknown[] {
  const { A, B, C } = variablesOf(...given) ?? {};
  return [A, B, C];
}

const files = {
  '.env': 'A=base\nB=${A:-default}/$HOST\nC=\\$A',
  '.env.live': 'A=live',
  'up/.env': 'A=up\nC=up',
};

test('version 3 loads one .env file and expands it, and the shell takes precedence', () => {
  const text = withVariables('useDotenv: true');
  const before = process.env;
  assert.deepEqual(valuesOf(text, { files, environment: { HOST: 'h' } }), ['base', 'base/h', '$A']);
  assert.deepEqual(valuesOf(text, { files, environment: { A: 'shell' } }), ['shell', 'shell/', '$A']);
  assert.deepEqual(valuesOf(text, { files, stage: 'live' }), ['live', 'none', 'none']);
  assert.throws(() => planOf(text, { files: { '.env': 'A=x$A' } }), refusal(/\.env form a cycle/));
  assert.equal(process.env, before);
  assert.equal(process.env.B, undefined);
});

test('version 4 loads both files without useDotenv, then further paths, and expands nothing', () => {
  const loaded = ['live', '${A:-default}/$HOST', '\\$A'];
  const options = { files, stage: 'live' };
  for (const rest of [
    "frameworkVersion: '4'",
    'frameworkVersion: 4',
    'frameworkVersion: ^4.1.0',
    'stages: {a: {}}',
  ])
    assert.deepEqual(valuesOf(withVariables(rest), options), loaded, rest);
  const installed = { ...files, 'package.json': '{"devDependencies": {"serverless": "^4.4.0"}}' };
  assert.deepEqual(valuesOf(withVariables(''), { ...options, files: installed }), loaded);
  const none = ['none', 'none', 'none'];
  assert.deepEqual(valuesOf(withVariables('frameworkVersion: 4\nuseDotenv: false'), options), none);
  assert.deepEqual(
    valuesOf(withVariables("frameworkVersion: '>=2 <4'"), { ...options, files: installed }),
    none,
  );
  const further = { '.env': 'A=base', 'up/.env': 'A=up\nB=up', 'last.env': 'B=last\nC=last' };
  assert.deepEqual(valuesOf(withVariables('useDotenv: [up, last.env]'), { files: further }), [
    'base',
    'up',
    'last',
  ]);
});

test('version 4 settles the stage before it loads .env, which may be a directory', async () => {
  const provider = ["stage: ${env:STAGE, 'dev'}", 'environment: {S: "${self:provider.stage}"}'];
  const plan = planOf(withVariables('frameworkVersion: 4', provider), { files: { '.env': 'STAGE=live' } });
  assert.deepEqual([plan.name, plan.functions[0]?.config.environment?.S], ['shop-dev', 'dev']);
  using directory = scratch({
    'serverless.yml': withVariables('frameworkVersion: 4'),
    '.env/pyvenv.cfg': '',
  });
  assert.equal((await loadService(directory.path)).plan?.name, 'shop-dev');
});

test('a .env file is listed where another version would load it, or the framework would pack it', () => {
  const listed = (rest: string) => read(withVariables(rest), { files }).findings.map(({ path }) => path);
  assert.deepEqual(listed(''), ['.env (variables)', '.env']);
  assert.deepEqual(listed("frameworkVersion: '3'"), ['.env']);
  assert.deepEqual(listed("frameworkVersion: '3'\npackage: {patterns: [.env]}"), []);
  assert.deepEqual(listed('useDotenv: true'), ['.env (B)']);
});

test("serverless-dotenv-plugin's variables replace the provider's, but not a function's", () => {
  const withPlugin = (settings: string) =>
    serverless(
      ['environment: {C: own}'],
      ['environment: {A: provider}'],
      `plugins: [serverless-dotenv-plugin]\ncustom: {dotenv: {${settings}}}`,
    );
  assert.deepEqual(valuesOf(withPlugin(''), { files, stage: 'live' }), ['live', 'live/', 'own']);
  assert.deepEqual(valuesOf(withPlugin('exclude: [A]'), { files }), ['provider', 'base/', 'own']);
  assert.deepEqual(valuesOf(withPlugin('include: [A]'), { files }), ['base', undefined, 'own']);
  assert.deepEqual(valuesOf(withPlugin('basePath: up/'), { files }), ['up', undefined, 'own']);
  assert.equal(
    valuesOf(withPlugin('path: .env, variableExpansion: false'), { files })[1],
    '${A:-default}/$HOST',
  );
  assert.throws(() => planOf(withPlugin('required: {env: [A, Z]}'), { files }), refusal(/env: set Z /));
  assert.throws(() => planOf(withPlugin('required: {file: true}')), refusal(/required\.file/));
});

test('an unstated stage or region is the effective one, unless the variable has a fallback', () => {
  const lines = [
    'environment:',
    '  A: ${self:provider.stage}',
    '  B: ${self:provider.region}',
    "  C: ${self:provider.stage, 'x'}",
  ];
  assert.deepEqual(valuesOf(serverless(lines)), ['dev', 'us-east-1', 'x']);
  const flags = { stage: 'live', region: 'eu-west-1' };
  assert.deepEqual(valuesOf(serverless(lines), flags), ['live', 'eu-west-1', 'x']);
  assert.deepEqual(valuesOf(serverless(lines, ['stage: own']), flags), ['own', 'eu-west-1', 'own']);
});

test('#{NAME} is a reference only with a plugin that makes it one', () => {
  const text = serverless(['environment: {A: "in #{AWS::Region}"}']);
  assert.equal(variablesOf(text)?.A, 'in #{AWS::Region}');
  assert.equal(variablesOf(`${text}\nplugins: [serverless-pseudo-parameters]`)?.A, 'in us-east-1');
});
